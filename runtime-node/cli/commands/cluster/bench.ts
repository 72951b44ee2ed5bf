/** `quorate bench`: measures throughput and latency of puts or gets from this machine. It deletes its keys afterwards. */
import type { Command } from "commander";
import { durationOf, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { rangeOf } from "../keys/key-range.ts";
import { base64Of } from "../../output/printer.ts";
import { Progress } from "../../output/progress.ts";

interface BenchFlags {
  readonly clients: string;
  readonly for: string;
  readonly size: string;
  readonly get?: boolean;
}

export function command(): Command {
  const command = newCommand("bench", "measure throughput and latency with a simple load of puts or gets", [
    "bench",
    "bench --clients 64 --for 10s --size 1024",
    "bench --get",
  ]);
  command.option("--clients <N>", "concurrent requests", "16").option("--for <DURATION>", "duration of the test", "5s");
  command.option("--size <BYTES>", "bytes of each value", "256").option("--get", "send linearizable gets instead of puts");
  command.withNotes(
    "The keys start with quorate-bench/ and are deleted at the end. One process sends all requests; above about 10,000 per second, it is the bottleneck and not the cluster.",
  );
  return onCluster<BenchFlags>(command, async ({ cluster, print }, _, flags) => {
    const [clients, size] = [wholeOf(flags.clients, "--clients"), wholeOf(flags.size, "--size")];
    const forMs = durationOf(flags.for, "--for");
    if (clients < 1 || size < 0) throw new CommandError("--clients must be at least 1, and --size at least 0", EXIT.usage);
    const value = Buffer.alloc(size, "x").toString("base64");
    const name = (n: number): string => base64Of(`quorate-bench/${n}`);
    const took: number[] = [];
    const progress = new Progress("seconds", { show: (ms) => String(Math.floor(ms / 1_000)) });
    progress.total = forMs;
    const startMs = performance.now();
    let [shownMs, failed] = [startMs, false];
    const load = async (n: number): Promise<void> => {
      while (!failed && performance.now() - startMs < forMs) {
        const sentMs = performance.now();
        if (flags.get === true) await cluster.call("kv/range", { key: name(0) });
        else await cluster.call("kv/put", { key: name(n), value });
        const nowMs = performance.now();
        took.push(nowMs - sentMs);
        progress.add(nowMs - shownMs);
        shownMs = nowMs;
      }
    };
    try {
      await cluster.call("kv/put", { key: name(0), value });
      const stopping = (error: unknown): never => {
        failed = true;
        throw error;
      };
      const ended = await Promise.allSettled(Array.from({ length: clients }, (_unused, n) => load(n).catch(stopping)));
      // All requests have ended, so none can write a key after the deletion.
      for (const one of ended) if (one.status === "rejected") throw one.reason as Error;
    } finally {
      progress.end();
      await cluster.call("kv/deleterange", rangeOf("quorate-bench/", undefined, { prefix: true }), { repeatable: true });
    }
    const seconds = (performance.now() - startMs) / 1_000;
    took.sort((a, b) => a - b);
    const at = (part: number): string => (took[Math.min(took.length - 1, Math.floor(took.length * part))] ?? 0).toFixed(2);
    const found = { calls: took.length, perSecond: Math.round(took.length / seconds), p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) };
    print.show({
      simple: () =>
        `${found.calls} requests, ${found.perSecond} per second; latency p50 ${found.p50Ms} ms, p99 ${found.p99Ms} ms, max ${found.maxMs} ms\n`,
      json: () => ({ ...found, p50Ms: Number(found.p50Ms), p99Ms: Number(found.p99Ms), maxMs: Number(found.maxMs) }),
    });
  });
}
