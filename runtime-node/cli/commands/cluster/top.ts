/** `quorate top`: shows role, write rate and replication lag of each member, updated every second. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, Option } from "commander";
import { humanBytes } from "./snapshot-status.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { type EndpointResult, CLUSTER, callEach, endpointsOf, readableError } from "../../../connection/each-endpoint.ts";
import { shutdownSignal } from "../recipes/hold-command.ts";
import type { Table } from "../../output/printer.ts";
import { tableOf } from "../../output/table.ts";
import type { StatusReply } from "../../../connection/cluster.ts";

const EVERY_MS = 1_000;
const HEADS = ["ENDPOINT", "ROLE", "APPLIED", "LAG", "WRITES/S", "SIZE", "TOOK"];

type Answers = readonly EndpointResult<StatusReply>[];

interface Sample {
  readonly atMs: number;
  readonly answers: Answers;
}

export function command(): Command {
  const command = newCommand("top", "show role, writes per second and replication lag of each member, updated every second", [
    "top --cluster",
    "top --count 1",
  ]);
  command.option("--cluster", CLUSTER);
  command.addOption(new Option("--count <N>", "number of updates to print").default("0", "no limit"));
  command.withNotes("LAG is the number of log entries that a member has yet to apply. Press q or ctrl-C to quit.");
  return onCluster<{ cluster?: boolean; count: string }>(command, async ({ cluster, print }, _, { cluster: all = false, count }) => {
    const tables = wholeOf(count, "--count");
    const endpoints = await endpointsOf(cluster, all);
    const { ended, forget } = untilKey();
    try {
      let before: Sample | undefined;
      for (let n = 1; !ended.aborted; n++) {
        const atMs = performance.now();
        // A slow member does not delay the table.
        const late = AbortSignal.any([ended, AbortSignal.timeout(EVERY_MS)]);
        const sample = { atMs, answers: await callEach<StatusReply>(cluster, endpoints, "maintenance/status", {}, late) };
        if (ended.aborted) return;
        const table = tableFrom(sample, before);
        // On a terminal, each table replaces the previous one.
        if (process.stdout.isTTY) process.stdout.write("\x1b[H\x1b[2J");
        print.show({
          simple: () => Buffer.from(`${summaryOf(sample)}\n${tableOf(table)}\n`).toString("latin1"),
          json: () => table.rows.map((row) => Object.fromEntries(row.map((cell, at) => [table.heads[at]!.toLowerCase(), cell]))),
          table: () => table,
        });
        if (n === tables) return;
        before = sample;
        const remainingMs = Math.max(0, atMs + EVERY_MS - performance.now());
        await sleep(remainingMs, undefined, { signal: ended }).catch(() => {}); // ended by a key or signal
      }
    } finally {
      forget();
    }
  });
}

/** Returns a signal that fires on q, ctrl-C or a signal to the process, and a function that restores the terminal. */
function untilKey(): { readonly ended: AbortSignal; readonly forget: () => void } {
  const shutdown = shutdownSignal();
  const { stdin, stdout } = process;
  if (!stdin.isTTY || !stdout.isTTY) return { ended: shutdown, forget: () => {} };
  const key = new AbortController();
  const typed = (keys: Buffer): void => {
    if (keys.includes("q") || keys.includes("\x03")) key.abort();
  };
  stdin.setRawMode(true).on("data", typed);
  return { ended: AbortSignal.any([key.signal, shutdown]), forget: () => void stdin.off("data", typed).setRawMode(false).pause() };
}

const applied = (one: EndpointResult<StatusReply> | undefined): number | undefined =>
  one !== undefined && "reply" in one ? Number(one.reply.raftAppliedIndex ?? 0) : undefined;

function summaryOf({ answers }: Sample): string {
  const replies = answers.flatMap((one) => ("reply" in one ? [one.reply] : []));
  const newest = (of: (reply: StatusReply) => string | undefined): number => Math.max(0, ...replies.map((reply) => Number(of(reply) ?? 0)));
  const counts = `${replies.length} of ${answers.length} members responded`;
  return replies.length === 0
    ? counts
    : `${counts}, term ${newest(({ raftTerm }) => raftTerm)}, revision ${newest(({ header }) => header?.revision)}`;
}

function tableFrom({ atMs, answers }: Sample, before: Sample | undefined): Table {
  const newest = Math.max(0, ...answers.map((one) => ("reply" in one ? Number(one.reply.raftIndex ?? 0) : 0)));
  const rate = (one: EndpointResult<StatusReply>): string => {
    const [then, now] = [applied(before?.answers.find(({ endpoint }) => endpoint === one.endpoint)), applied(one)];
    return then === undefined || now === undefined ? "-" : (((now - then) * 1_000) / (atMs - before!.atMs)).toFixed(0);
  };
  const rows = answers.map((one) => [...cellsOf(one, newest, rate(one)), wrongWith(one)]);
  // The column of errors is left out if it is empty, to save space.
  if (rows.every((row) => row.at(-1) === "")) return { heads: HEADS, rows: rows.map((row) => row.slice(0, -1)) };
  return { heads: [...HEADS, "ERROR"], rows };
}

function wrongWith(one: EndpointResult<StatusReply>): string {
  if ("reply" in one) return (one.reply.errors ?? []).map(readableError).join(", ");
  return one.tookMs >= EVERY_MS ? `no response within ${EVERY_MS / 1_000} s` : one.error;
}

function cellsOf(one: EndpointResult<StatusReply>, newest: number, rate: string): string[] {
  const took = `${one.tookMs.toFixed(0)} ms`;
  if (!("reply" in one)) return [one.endpoint, "", "", "", "", "", took];
  const { header, leader = "0", isLearner = false, raftAppliedIndex = "0", dbSize = "0" } = one.reply;
  const role = isLearner ? "learner" : leader === "0" ? "no leader" : leader === header?.member_id ? "leader" : "follower";
  const lag = Math.max(0, newest - Number(raftAppliedIndex));
  return [one.endpoint, role, raftAppliedIndex, String(lag), rate, humanBytes(Number(dbSize)), took];
}
