/** `quorate endpoint`: status and health of each member. */
import { setTimeout as pause } from "node:timers/promises";
import { type Command, Option } from "commander";
import { parseDuration } from "../../../../core/recipes/durations.ts";
import { humanBytes } from "./snapshot-status.ts";
import { printError } from "../../../visible-text.ts";
import { hexOf, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import type { Cluster, StatusReply } from "../../../connection/cluster.ts";
import { type EndpointResult, CLUSTER, callEach, endpointsOf, readableError } from "../../../connection/each-endpoint.ts";
import type { Finding } from "../../doctor/finding.ts";
import { type HashReply, namespaceAlarms, namespaceHashes, namespaceQuotas, surveyNamespaces } from "../../doctor/namespaces.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { headerFields } from "../../output/messages.ts";
import { type FieldLine, base64Of } from "../../output/printer.ts";

interface ClusterFlags {
  readonly cluster?: boolean;
}

export function command(): Command {
  const group = newCommand("endpoint", "show the status and health of members", [
    "endpoint status --cluster -w table",
    "endpoint health --endpoints a:2379,b:2379,c:2379",
    "endpoint health --wait 1m            # wait until a started member is healthy",
    "endpoint hashkv --cluster            # equal for members with the same keys",
  ]);
  group.withNotes(`
Standard output describes the store of the endpoints. On standard error, health and status name the namespaces that have an alarm or are
near their quota, and hashkv compares the hashes of each namespace. Only hashes that differ change the exit code.`);
  for (const part of [health(), status(), hashKv()]) group.addCommand(part.option("--cluster", CLUSTER));
  return group;
}

/** Reports endpoints that failed, and sets the exit code 1 if there are any. @returns the others */
function reportFailures<T>(
  results: readonly EndpointResult<T>[],
  what: string,
): readonly { readonly endpoint: string; readonly reply: T }[] {
  const answered = results.flatMap((one) => ("reply" in one ? [one] : []));
  for (const one of results) if ("error" in one) printError(`Failed to get the ${what} of endpoint ${one.endpoint} (${one.error})`);
  if (answered.length < results.length) process.exitCode = 1;
  return answered;
}

/** Findings about namespaces go to standard error, so that standard output stays that of etcdctl. */
function printNotes(findings: readonly Finding[]): void {
  for (const { what, state, found } of findings)
    printError(`${{ ok: "Note", warning: "Warning", bad: "Error" }[state]}: ${what}: ${found}`);
}

/** Warns of namespaces with problems. @param endpoint a member that has responded, if any has */
async function warnOfNamespaces(cluster: Cluster, endpoint: string | undefined): Promise<void> {
  if (endpoint === undefined) return;
  const survey = await surveyNamespaces(cluster, endpoint);
  printNotes([...namespaceAlarms(survey), ...namespaceQuotas(survey)].filter(({ state }) => state !== "ok"));
}

/**
 * Checks each endpoint with a linearizable read. "permission denied" counts as healthy: the member had to reach a majority to decide it.
 */
async function healthOf(cluster: Cluster, everywhere: boolean) {
  const results = await callEach(cluster, await endpointsOf(cluster, everywhere), "kv/range", { key: base64Of("health") });
  return results.map((one) => ({ ...one, why: "error" in one && one.error !== "etcdserver: permission denied" ? one.error : "" }));
}

/** Time between two checks with --wait. */
const POLL_MS = 200;

function health(): Command {
  const command = newCommand("health", "check whether each member can commit writes");
  command.option("--wait <DURATION>", "time to wait until all are healthy", "0s");
  return onCluster<ClusterFlags & { wait: string }>(command, async ({ cluster, print }, _, { cluster: everywhere = false, wait }) => {
    const waitMs = parseDuration(wait);
    if (waitMs === undefined)
      throw new CommandError(`--wait is ${JSON.stringify(wait)}; expected a duration such as 30s or 5m`, EXIT.usage);
    const endMs = performance.now() + waitMs;
    let all = await healthOf(cluster, everywhere);
    while (all.some(({ why }) => why !== "") && performance.now() < endMs) {
      await pause(POLL_MS);
      all = await healthOf(cluster, everywhere);
    }
    const took = (ms: number): string => `${ms.toFixed(3)}ms`;
    const line = ({ endpoint, why, tookMs }: (typeof all)[number]): string =>
      why === ""
        ? `${endpoint} is healthy: successfully committed proposal: took = ${took(tookMs)}\n`
        : `${endpoint} is unhealthy: failed to commit proposal: ${why}\n`;
    print.show({
      simple: () => all.map(line).join(""),
      json: () =>
        all.map(({ endpoint, why, tookMs }) => ({
          endpoint,
          health: why === "",
          took: took(tookMs),
          ...(why === "" ? {} : { error: why }),
        })),
      fields: () =>
        all.flatMap(({ endpoint, why, tookMs }): FieldLine[] => [
          ["Endpoint", JSON.stringify(endpoint)],
          ["Health", String(why === "")],
          ["Took", JSON.stringify(took(tookMs))],
          ["Error", JSON.stringify(why)],
          ["", ""],
        ]),
      table: () => ({
        heads: ["ENDPOINT", "HEALTH", "TOOK", "ERROR"],
        rows: all.map(({ endpoint, why, tookMs }) => [endpoint, String(why === ""), took(tookMs), why]),
      }),
    });
    await warnOfNamespaces(cluster, all.find(({ why }) => why === "")?.endpoint);
    if (all.some(({ why }) => why !== "")) throw new CommandError("unhealthy cluster");
  });
}

/** The columns of `simple` and `table`. */
function rowOf(endpoint: string, one: StatusReply, formatError = (error: string): string => error): string[] {
  return [
    endpoint,
    hexOf(one.header?.member_id),
    one.version ?? "",
    humanBytes(Number(one.dbSize ?? 0)),
    String(one.leader !== undefined && one.leader === one.header?.member_id),
    String(one.isLearner ?? false),
    one.raftTerm ?? "0",
    one.raftIndex ?? "0",
    one.raftAppliedIndex ?? "0",
    (one.errors ?? []).map(formatError).join(", "),
  ];
}

const STATUS_HEADS = "ENDPOINT,ID,VERSION,DB SIZE,IS LEADER,IS LEARNER,RAFT TERM,RAFT INDEX,RAFT APPLIED INDEX,ERRORS".split(",");

function status(): Command {
  return onCluster<ClusterFlags>(
    newCommand("status", "show the version, database size, leader and log position of each member"),
    async ({ cluster, print }, _, flags) => {
      const endpoints = await endpointsOf(cluster, flags.cluster === true);
      const all = reportFailures(await callEach<StatusReply>(cluster, endpoints, "maintenance/status", {}), "status");
      print.show({
        simple: () => all.map(({ endpoint, reply }) => `${rowOf(endpoint, reply).join(", ")}\n`).join(""),
        json: () => all.map(({ endpoint, reply }) => ({ Endpoint: endpoint, Status: reply })),
        fields: () => all.flatMap(({ endpoint, reply }) => statusFields(endpoint, reply)),
        table: () => ({ heads: STATUS_HEADS, rows: all.map(({ endpoint, reply }) => rowOf(endpoint, reply, readableError)) }),
      });
      await warnOfNamespaces(cluster, all[0]?.endpoint);
    },
  );
}

function statusFields(endpoint: string, one: StatusReply): FieldLine[] {
  return [
    ...headerFields(one.header),
    ["Version", JSON.stringify(one.version ?? "")],
    ["DBSize", one.dbSize ?? "0"],
    ["Leader", one.leader ?? "0"],
    ["IsLearner", String(one.isLearner ?? false)],
    ["RaftIndex", one.raftIndex ?? "0"],
    ["RaftTerm", one.raftTerm ?? "0"],
    ["RaftAppliedIndex", one.raftAppliedIndex ?? "0"],
    ["Errors", `[${(one.errors ?? []).join(" ")}]`],
    ["Endpoint", JSON.stringify(endpoint)],
    ["", ""],
  ];
}

function hashKv(): Command {
  const command = newCommand("hashkv", "print a hash of the keys and their history at each member");
  command.addOption(new Option("--rev <N>", "hash the history up to this revision").default("0", "the latest"));
  return onCluster<ClusterFlags & { rev: string }>(command, async ({ cluster, print }, _, { cluster: everywhere = false, rev }) => {
    const endpoints = await endpointsOf(cluster, everywhere);
    const results = await callEach<HashReply>(cluster, endpoints, "maintenance/hashkv", { revision: wholeOf(rev, "--rev") });
    const all = reportFailures(results, "hash");
    print.show({
      simple: () => all.map(({ endpoint, reply }) => `${endpoint}, ${reply.hash ?? 0}\n`).join(""),
      json: () => all.map(({ endpoint, reply }) => ({ Endpoint: endpoint, HashKV: reply })),
      fields: () =>
        all.flatMap(({ endpoint, reply }): FieldLine[] => [
          ...headerFields(reply.header),
          ["Endpoint", JSON.stringify(endpoint)],
          ["Hash", String(reply.hash ?? 0)],
          ["", ""],
        ]),
      table: () => ({ heads: ["ENDPOINT", "HASH"], rows: all.map(({ endpoint, reply }) => [endpoint, String(reply.hash ?? 0)]) }),
    });
    if (all.length === 0) return;
    const answering = all.map(({ endpoint }) => endpoint);
    const findings = await namespaceHashes(cluster, answering, await surveyNamespaces(cluster, answering[0]!));
    printNotes(findings);
    if (findings.some(({ state }) => state === "bad")) throw new CommandError("");
  });
}
