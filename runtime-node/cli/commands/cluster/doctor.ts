/**
 * `quorate doctor`: checks for the most common problems of members: a slow disk, too few open files, expiring certificates, addresses in
 * use, clocks that differ, members that do not respond, lost quorum, a network partition, full namespaces. Each finding says how to fix
 * it.
 */
import { accessSync, closeSync, constants, existsSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import { errorCode } from "../../../../adapters/file-storage/file-system.ts";
import { ConfigError } from "../../../config/config-error.ts";
import { resolveAll, resolveSettings } from "../../../config/config.ts";
import { configFileOf, inputsOf } from "../../../config/member-settings.ts";
import { readConfigFile } from "../../../config/config-file.ts";
import type { Settings } from "../../../config/settings.ts";
import { type ClientSettings, DEFAULT_ENDPOINT } from "../../../connection/client-settings.ts";
import { isListening, listenAddresses, peerAddresses } from "../../doctor/addresses.ts";
import { judgeBackups } from "../../doctor/backups.ts";
import { clocks } from "../../doctor/clocks.ts";
import { judgeEmptyMember } from "../../doctor/empty-member.ts";
import { judgeExposure } from "../../doctor/exposure.ts";
import type { Finding } from "../../doctor/finding.ts";
import { judgeHistory } from "../../doctor/history.ts";
import { clientUrlsOf, endpointsOfMember, isUnused, withAuthorityOf, withJoinedMembers } from "../../doctor/local-member.ts";
import { metricsAt } from "../../doctor/metrics.ts";
import { endpointFindings, missingReports, viewsOf } from "../../doctor/members.ts";
import { missingNamespaces, namespaceAlarms, namespaceQuotas, surveyNamespaces } from "../../doctor/namespaces.ts";
import { readTlsFiles } from "../../../tls/tls-files.ts";
import { newCommand, onCluster, type Run, settingsOf } from "../../client-command.ts";
import { certificateLines, diagnose, expiryOf, farClockLines, uncheckedLines, withVerdict } from "../../../../diagnosis/diagnosis.ts";
import { incidentLines, lineText } from "../../../../diagnosis/incident.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { CommandError } from "../../../exit-codes.ts";

const SYNCS = 50;
/** etcd's recommended limit for the 99th percentile. Source: https://etcd.io/docs/v3.4/faq/ */
const SYNC_MS_MAX = 10;
const OPEN_FILES_MIN = 4_096;
const CERTIFICATE_SETTINGS = ["cert-file", "trusted-ca-file", "peer-cert-file", "peer-client-cert-file", "peer-trusted-ca-file"] as const;
/** Stands in for the default endpoint, to find out whether that applies. Nothing connects to it. */
const NO_ENDPOINT = "unix://none";

interface DoctorFlags {
  readonly dataDir?: string;
  readonly configFile?: string;
}

export function command(): Command {
  const command = newCommand(
    "doctor",
    "check quorum, members, namespaces, services, jobs, backups, disk, certificates, addresses and clocks",
    [
      "doctor --config-file /etc/quorate.yaml    # on the machine of a member, even before its first start",
      "doctor --data-dir /var/lib/quorate",
      "doctor --endpoints a:2379,b:2379,c:2379",
    ],
  );
  command.option("--config-file <FILE>", "settings file of a member");
  command.option("--data-dir <DIR>", "data directory of a member");
  command.withNotes(`
With --config-file, the default endpoint is that member's, and the authority in the file that issued its certificate is trusted.
Without it and without endpoints, the variables of quorate serve describe the member, if they lead to data that this user can write.
The other members are asked too, at the client URLs that they advertise, to tell a network partition from members that are down.
The exit code is 1 if a check finds a problem that needs action (bad).`);
  const check = async (run: Run, _: readonly string[], flags: DoctorFlags): Promise<void> => {
    const member = memberOf(command);
    const dataDir = flags.dataDir ?? member?.["data-dir"];
    const isNew = member !== undefined && isUnused(dataDir!) && !(await isListening(member));
    const findings = [...(await checkMachine(run, member, dataDir)), ...narrowVerdict(await checkCluster(run, isNew ? member : undefined))];
    run.print.show({
      simple: () => utf8Encode(findings.map((finding) => `${lineText(finding)}\n`).join("")),
      json: () => findings,
      table: () => ({ heads: ["CHECK", "STATE", "FOUND"], rows: findings.map(({ what, state, found }) => [what, state, found]) }),
    });
    if (findings.some(({ state }) => state === "bad")) throw new CommandError("");
  };
  return onCluster<DoctorFlags>(command, check, undefined, connectionOf);
}

/** The settings of the member on this machine, if the command is about one. @throws ConfigError for invalid settings */
function memberOf(command: Command): Settings | undefined {
  const isNamed = command.opts<DoctorFlags>().configFile !== undefined;
  return isNamed ? resolveAll(inputsOf(command, readConfigFile)).settings : memberInVariables(command);
}

/** Variables may be set where the command is only a client: in a container of the image, or in the shell of another user. */
function memberInVariables(command: Command): Settings | undefined {
  const hasDirectory = (): boolean => resolveSettings({ flags: {}, environment: process.env }, ["data-dir"]).sources.has("data-dir");
  try {
    if (configFileOf(command) === undefined && !hasDirectory()) return undefined;
    const hasEndpoints = settingsOf(command, NO_ENDPOINT).endpoints[0] !== NO_ENDPOINT;
    if (hasEndpoints) return undefined;
    const { settings } = resolveAll(inputsOf(command, readConfigFile));
    accessSync(settings["data-dir"], constants.W_OK);
    return isUnused(settings["data-dir"]) ? undefined : settings;
  } catch (error) {
    const isUnusable = error instanceof ConfigError || errorCode(error) !== undefined;
    if (isUnusable) return undefined;
    throw error;
  }
}

/** Whoever names the settings of a member means that member, and not whatever listens on the default endpoint. */
function connectionOf(command: Command): ClientSettings {
  const member = memberOf(command);
  if (member === undefined) return settingsOf(command);
  // A container may advertise a port of its host, which it cannot reach itself.
  const isNamed = command.opts<DoctorFlags>().configFile !== undefined;
  const keepsDefault = !isNamed && endpointsOfMember(settingsOf(command, DEFAULT_ENDPOINT), member).length > 0;
  const connection = settingsOf(command, keepsDefault ? DEFAULT_ENDPOINT : clientUrlsOf(member)[0]);
  return withAuthorityOf(withJoinedMembers(connection, member), member);
}

/** The members' verdict does not cover the other checks, so it must not say that nothing is wrong if one of them disagrees. */
function narrowVerdict(findings: readonly Finding[]): readonly Finding[] {
  if (findings.every(({ state }) => state === "ok")) return findings;
  const found = "It has a leader and quorum, but other checks need attention.";
  return findings.map((one) => (one.what === "cluster" && one.state === "ok" ? { ...one, found } : one));
}

async function checkMachine({ settings }: Run, member: Settings | undefined, directory: string | undefined): Promise<Finding[]> {
  const certificates = [settings.cacert, settings.cert, ...CERTIFICATE_SETTINGS.map((name) => member?.[name])];
  return [
    ...(directory === undefined ? [] : [disk(directory)]),
    openFiles(),
    ...[...new Set(certificates)].flatMap((path) => (path === undefined ? [] : [certificate(path)])),
    ...(member === undefined ? [] : await listenAddresses(member)),
  ];
}

/** @param empty the member on this machine, if it has no data and is not running */
async function checkCluster({ cluster, settings }: Run, empty: Settings | undefined): Promise<Finding[]> {
  const views = await viewsOf(cluster);
  const { unstarted = [], findings = [] } = empty === undefined ? {} : await judgeEmptyMember(empty, settings, views);
  const reports = [...views.reports.values()];
  const diagnosis = reports.length === 0 ? undefined : diagnose(reports);
  const isPartitioned = diagnosis?.isPartitioned === true;
  // Only the reports of --endpoints cover services, locks and consumers.
  const incident =
    diagnosis === undefined
      ? []
      : [
          ...incidentLines(withVerdict({ ...reports[0]!, ...diagnosis }, diagnosis)),
          ...certificateLines(diagnosis),
          ...farClockLines(diagnosis),
          ...uncheckedLines(diagnosis),
        ];
  const found = [
    ...incident,
    ...findings,
    ...(await missingReports(cluster, views)),
    ...endpointFindings(views, { unstarted, isPartitioned }),
  ];
  const answering = views.statuses.flatMap((one) => ("reply" in one ? [one.endpoint] : []));
  if (answering.length === 0) return found;
  const missing = new Set(reports.flatMap(({ members }) => members.flatMap(({ name, reachable }) => (reachable ? [] : [name]))));
  const clock = await clocks(cluster, answering);
  const [survey, metrics, addresses] = await Promise.all([
    surveyNamespaces(cluster, answering[0]!),
    metricsAt(cluster, answering[0]!),
    peerAddresses(views.members, settings.dialTimeoutMs, { missing: [...missing], isPartitioned }),
  ]);
  const reported = diagnosis?.namespaceAlarms?.flatMap(({ namespace }) => namespace ?? []);
  return [
    ...found,
    ...namespaceAlarms(survey, reported),
    ...namespaceQuotas(survey),
    ...missingNamespaces(views),
    ...judgeExposure(reports[0]?.members ?? []),
    ...[judgeHistory(metrics), judgeBackups(metrics, Date.now()), clock].filter((one) => one !== undefined),
    ...addresses,
  ];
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

/** Checks all certificates in a file, which may be a chain or several authorities. */
function certificate(path: string): Finding {
  const { expiresAt } = readTlsFiles({ cert: { flag: "cert", path } }, {}, Date.now()).expiries[0]!;
  const { state, found } = expiryOf(expiresAt, Date.now());
  return { what: `certificate ${path}`, state, found: state === "ok" ? found : `${found}. Renew it` };
}
