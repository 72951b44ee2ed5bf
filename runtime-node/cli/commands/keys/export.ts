/** `quorate export`: prints keys and values of one revision as JSON lines, which `quorate import` reads. */
import { once } from "node:events";
import { type Command, Option } from "commander";
import { forEachConcurrently } from "../../concurrently.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { rangeOf } from "./key-range.ts";
import type { KeyValue, RangeReply } from "../../connection/messages.ts";
import { Progress } from "../../output/progress.ts";
import { requireOneStore } from "../../whole-cluster.ts";

const PAGE = 1_000;

export function command(): Command {
  const command = newCommand("export", "print all keys and values of one revision as JSON lines, for quorate import", [
    "export > keys.jsonl",
    "export --prefix config/ | quorate import --endpoints other:2379",
    "export --endpoints etcd:2379 | quorate import      # from etcd",
  ]);
  command.addOption(new Option("--prefix <TEXT>", "only keys that start with this text").default("", "all keys"));
  command.withNotes(
    'Each line is {"key":"…","value":"…"} with both in base64. Keys with a lease also have "lease", its ID, and "ttl", its full time to live in seconds. ' +
      "Content types are not exported: quorate snapshot save keeps them. " +
      "If the cluster has namespaces, select one store with the path of --endpoints: /ns/NAME or /ns/default.",
  );
  return onCluster<{ prefix: string }>(command, async ({ cluster }, _, { prefix }) => {
    if (prefix === "") await requireOneStore(cluster, "export", "For all of them in one file, use quorate snapshot save");
    const progress = new Progress("keys");
    const { key: first, range_end } = rangeOf(prefix, undefined, { prefix: true });
    const terms = new Map<string, number | undefined>();
    let [key, revision, more] = [first, "0", true];
    while (more) {
      const page = { key, range_end, limit: PAGE, revision, sort_order: "ASCEND", sort_target: "KEY" };
      const reply = await cluster.call<RangeReply>("kv/range", page, { repeatable: true });
      if (revision === "0") revision = reply.header?.revision ?? "0";
      progress.total ??= Number(reply.count ?? 0);
      const kvs = reply.kvs ?? [];
      const leases = new Set(kvs.flatMap(({ lease }) => (lease === undefined || terms.has(lease) ? [] : lease)));
      await forEachConcurrently([...leases], async (lease) => void terms.set(lease, await grantedTtl(cluster, lease)));
      const lines = kvs.map((kv) => `${JSON.stringify(lineOf(kv, terms))}\n`).join("");
      if (lines !== "" && !(await writeLines(lines))) return;
      progress.add(kvs.length);
      more = reply.more === true;
      const last = kvs.at(-1);
      if (last !== undefined) key = Buffer.concat([Buffer.from(last.key!, "base64"), Buffer.of(0)]).toString("base64");
    }
    console.error(`${progress.end()} keys at revision ${revision}`);
  });
}

/** Prints lines, and waits while the reader is slow. @returns false if the reader has closed the pipe, like `| head` */
async function writeLines(lines: string): Promise<boolean> {
  try {
    if (!process.stdout.write(lines) && process.stdout.writable) await once(process.stdout, "drain");
    return process.stdout.writable;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
    return false;
  }
}

const lineOf = ({ key, value = "", lease }: KeyValue, terms: ReadonlyMap<string, number | undefined>): object =>
  lease === undefined ? { key, value } : { key, value, lease, ttl: terms.get(lease) };

/** @returns the TTL in seconds; undefined if the lease no longer exists */
async function grantedTtl(cluster: Cluster, ID: string): Promise<number | undefined> {
  const { grantedTTL } = await cluster.call<{ grantedTTL?: string }>("lease/timetolive", { ID }, { repeatable: true });
  return Number(grantedTTL ?? 0) || undefined;
}
