/**
 * `quorate doctor`: checks for the most common problems of members: a slow disk, too few open files, expiring certificates, addresses in
 * use, clocks that differ, members that do not respond. Each finding says how to fix it.
 */
import { closeSync, existsSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import { readSettings } from "../../../config/config.ts";
import { readConfigFile } from "../../../config/config-file.ts";
import { listenAddresses, peerAddresses } from "../../doctor/addresses.ts";
import { clocks } from "../../doctor/clocks.ts";
import type { Finding } from "../../doctor/finding.ts";
import { readTlsFiles } from "../../../tls/tls-files.ts";
import { newCommand, onCluster, type Run } from "../../client-command.ts";
import { type EndpointResult, callEach } from "../../connection/each-endpoint.ts";
import { type Incident, incidentLines, lineText } from "../../../../client/incident.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { CommandError } from "../../exit-codes.ts";
import type { MembersReply, StatusReply } from "./cluster.ts";

const SYNCS = 50;
/** etcd's recommended limit for the 99th percentile. Source: https://etcd.io/docs/v3.4/faq/ */
const SYNC_MS_MAX = 10;
const OPEN_FILES_MIN = 4_096;
const CERTIFICATE_DAYS_MIN = 14;
const DAY_MS = 86_400_000;

interface DoctorFlags {
  readonly dataDir?: string;
  readonly configFile?: string;
}

export function command(): Command {
  const command = newCommand("doctor", "check disk, certificates, addresses, clocks and members for common problems", [
    "doctor --config-file /etc/quorate.yaml    # on the machine of a member, even before its first start",
    "doctor --data-dir /var/lib/quorate",
    "doctor --endpoints a:2379,b:2379,c:2379",
  ]);
  command.option("--config-file <FILE>", "settings file of a member");
  command.option("--data-dir <DIR>", "data directory of a member");
  command.withNotes("The exit code is 1 if a check finds a problem that needs action (bad).");
  return onCluster<DoctorFlags>(command, async (run, _, flags) => {
    const findings = [...(await checkMachine(run, flags)), ...(await checkCluster(run, flags.configFile !== undefined))];
    run.print.show({
      simple: () => utf8Encode(findings.map((finding) => `${lineText(finding)}\n`).join("")),
      json: () => findings,
      table: () => ({ heads: ["CHECK", "STATE", "FOUND"], rows: findings.map(({ what, state, found }) => [what, state, found]) }),
    });
    if (findings.some(({ state }) => state === "bad")) throw new CommandError("");
  });
}

/** @throws ConfigError for an invalid settings file */
async function checkMachine({ settings }: Run, { dataDir, configFile }: DoctorFlags): Promise<Finding[]> {
  const member = configFile === undefined ? undefined : readSettings({}, process.env, readConfigFile(configFile));
  const directory = dataDir ?? member?.["data-dir"];
  const certificates = [settings.cacert, settings.cert, member?.["cert-file"], member?.["peer-cert-file"]];
  return [
    ...(directory === undefined ? [] : [disk(directory)]),
    openFiles(),
    ...[...new Set(certificates)].flatMap((path) => (path === undefined ? [] : [certificate(path)])),
    ...(member === undefined ? [] : await listenAddresses(member)),
  ];
}

/** @param early whether the member on this machine may not have been started yet */
async function checkCluster({ cluster, settings }: Run, early: boolean): Promise<Finding[]> {
  const { endpoints } = settings;
  const [results, reports] = await Promise.all([
    callEach<StatusReply>(cluster, endpoints, "maintenance/status", {}),
    reportsOf(cluster, endpoints),
  ]);
  // Members without a leader cannot list the cluster.
  const answering = results.flatMap((one) => ("reply" in one && (one.reply.leader ?? "0") !== "0" ? [one.endpoint] : []));
  const incident = worstOf([...reports.values()]);
  const found = members(results, reports, early);
  if (answering.length === 0) return [...incident, ...found];
  const { members: all = [] } = await cluster.callAt<MembersReply>(answering[0]!, "cluster/member/list", {}, { repeatable: true });
  const clock = await clocks(cluster, answering);
  return [...incident, ...found, ...(clock === undefined ? [] : [clock]), ...(await peerAddresses(all, settings.commandTimeoutMs))];
}

/** The members' incident reports, by endpoint. etcd has none. */
async function reportsOf(cluster: Run["cluster"], endpoints: readonly string[]): Promise<ReadonlyMap<string, Incident>> {
  const results = endpoints.map(async (endpoint) => [endpoint, await cluster.v1At<Incident>(endpoint, "/v1/incident")] as const);
  return new Map((await Promise.allSettled(results)).flatMap((one) => (one.status === "fulfilled" ? [one.value] : [])));
}

/** The worst of the reports. */
function worstOf(found: readonly Incident[]): readonly Finding[] {
  const worst = (["bad", "warning", "ok"] as const).flatMap((state) => found.find((one) => one.state === state) ?? [])[0];
  return worst === undefined ? [] : incidentLines(worst);
}

/** Measures how long it takes to write and sync a small block, which every write of a member waits for. */
function disk(dataDir: string): Finding {
  let existing = resolve(dataDir);
  while (!existsSync(existing)) existing = dirname(existing); // the member creates the directory when it starts
  const folder = mkdtempSync(join(existing, "doctor-"));
  const took: number[] = [];
  try {
    const file = openSync(join(folder, "sync"), "w");
    for (let n = 0; n < SYNCS; n++) {
      const startMs = performance.now();
      writeSync(file, Buffer.alloc(4_096, n));
      fdatasyncSync(file);
      took.push(performance.now() - startMs);
    }
    closeSync(file);
  } finally {
    rmSync(folder, { recursive: true });
  }
  took.sort((a, b) => a - b);
  const [half, slowest] = [took[SYNCS / 2]!, took.at(-1)!];
  const found = `a write is synced to disk in ${half.toFixed(1)} ms (median), ${slowest.toFixed(1)} ms at worst`;
  if (half > SYNC_MS_MAX) return { what: "disk", state: "bad", found: `${found}. Use a faster disk, such as a dedicated SSD` };
  return { what: "disk", state: slowest > SYNC_MS_MAX ? "warning" : "ok", found };
}

/** Checks the limit of the current user. A service manager may set another one for the member. */
function openFiles(): Finding {
  const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: number | string } } };
  const soft = report.userLimits?.open_files?.soft ?? "unknown";
  const few = typeof soft === "number" && soft < OPEN_FILES_MIN;
  const advice = few ? `. Set ulimit -n, or LimitNOFILE of the service, to at least ${OPEN_FILES_MIN}` : "";
  return { what: "open files", state: few ? "warning" : "ok", found: `limit is ${soft}${advice}` };
}

function certificate(path: string): Finding {
  const { validTo } = readTlsFiles({ cert: { flag: "cert", path } }, {}, Date.now()).certificate!;
  const days = Math.floor((Date.parse(validTo) - Date.now()) / DAY_MS);
  const state = days < 0 ? "bad" : days < CERTIFICATE_DAYS_MIN ? "warning" : "ok";
  return {
    what: `certificate ${path}`,
    state,
    found: days < 0 ? `expired on ${validTo}. Renew it` : `valid for ${days} more days, until ${validTo}`,
  };
}

const LEADERLESS = "has no leader. Check that a majority of the members is running and can reach each other";

function members(results: readonly EndpointResult<StatusReply>[], reports: ReadonlyMap<string, Incident>, early: boolean): Finding[] {
  const leaders = new Set(results.flatMap((one) => ("reply" in one ? [one.reply.leader ?? "0"] : [])));
  const each = results.map((one): Finding => {
    const what = `member ${one.endpoint}`;
    if (!("reply" in one)) {
      // With a user, the status needs a token, which only a leader can issue.
      if (reports.has(one.endpoint)) return { what, state: "bad", found: LEADERLESS };
      return early
        ? { what, state: "warning", found: `no response, which is expected before its first start: ${one.error}` }
        : { what, state: "bad", found: `no response: ${one.error}. Check that the member is running and that --endpoints has its address` };
    }
    const { leader = "0", errors = [] } = one.reply;
    if (leader === "0") return { what, state: "bad", found: LEADERLESS };
    if (errors.length > 0) return { what, state: "bad", found: errors.join(", ") };
    return { what, state: "ok", found: `responded in ${one.tookMs.toFixed(1)} ms` };
  });
  if (leaders.size <= 1) return each;
  return [
    ...each,
    {
      what: "leader",
      state: "warning",
      found: "members report different leaders: an election is in progress, or they belong to different clusters",
    },
  ];
}
