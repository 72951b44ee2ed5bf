/**
 * Reads the settings from flags, environment variables and a file. Flags take precedence over variables, variables over the file, and the
 * file over defaults, including those of a deployment. An invalid value is refused with a message that names it and what is expected;
 * nothing is ignored without a log line.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { toDotPath } from "zod/v4/core"; // `z.core` would pull the whole namespace and 50 locales into the bundle
import type { KeepAliveTimes } from "../../adapters/grpc/grpc-connection.ts";
import type { AutoCompactionPolicy } from "../../core/replica/space/auto-compaction.ts";
import { checkBackups } from "../backup/backup-settings.ts";
import { type NamedMember, parseInitialCluster, sameUrls } from "../cluster/initial-cluster.ts";
import { refuseUnusedCertificates } from "./certificate-rules.ts";
import { ConfigError } from "./config-error.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import { defaultVariableOf, isDataInDefault } from "./deployment-defaults.ts";
import { ETCD_ONLY_FLAGS, fateOf, formerName } from "./etcd-flags.ts";
import { hasTypographicQuotes, lookAlikeIn } from "./look-alikes.ts";
import { withoutQuotes } from "./quotes.ts";
import {
  type SettingName,
  SETTING_NAMES,
  type Settings,
  defaultOf,
  isDuration,
  isNested,
  metaOf,
  settingsSchema,
  variableOf,
} from "./settings.ts";
import { sizeAdvice } from "./size.ts";

/** The content of a settings file, with values as on a command line. See config-file.ts. */
export interface FileSettings {
  readonly values: Readonly<Partial<Record<SettingName, string>>>;
  /** File and line of each value, for messages. */
  readonly locations: ReadonlyMap<SettingName, string>;
  /** Problems that are not errors, such as a file in which all lines are comments. */
  readonly warnings?: readonly string[];
  /** A line for each setting of etcd that is accepted without effect. */
  readonly notes?: readonly string[];
  /** True for the file in `ETCD_CONFIG_FILE`, whose authors expect etcd to ignore its other variables. */
  readonly overridesEtcdVariables?: boolean;
}

const NO_FILE: FileSettings = { values: {}, locations: new Map() };

/** Everything that can provide a setting. */
export interface SettingInputs {
  /** Values as given, by name without dashes. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly file?: FileSettings | undefined;
  /** A line for each variable that is ignored. */
  readonly warnings?: readonly string[];
}

/** Settings, and how they came about. */
export interface ResolvedSettings<Name extends SettingName = SettingName> {
  readonly settings: Pick<Settings, Name>;
  /** The flag, variable or line that has provided each setting. Those with a built-in default are missing. */
  readonly sources: ReadonlyMap<SettingName, string>;
  /** What the operator wrote, but does not apply. */
  readonly warnings: readonly string[];
}

/** All settings of a member. */
export interface MemberSettings extends ResolvedSettings {
  /** A line for each setting of etcd that is accepted without effect. */
  readonly notes: readonly string[];
}

/**
 * Reads and checks all settings.
 * @param flags values as given, by name without dashes
 * @throws ConfigError for the first invalid value
 */
export function readSettings(flags: SettingInputs["flags"], environment: SettingInputs["environment"], file = NO_FILE): Settings {
  return resolveAll({ flags, environment, file }).settings;
}

/** Like `readSettings`, with sources and warnings. */
export function resolveAll(inputs: SettingInputs): MemberSettings {
  const notes = [...checkEtcdOnly(inputs), ...(inputs.file?.notes ?? [])];
  const resolved = resolveSettings(inputs, SETTING_NAMES);
  const { settings, sources } = resolved;
  // These depend on several settings, so the schema cannot check them.
  compactionPolicy(settings, sources.get("auto-compaction-retention"));
  initialCluster(settings, sources.get("initial-cluster"));
  checkTiming(settings, sources.get("election-timeout"));
  checkBackups(settings, (name) => sources.get(name) ?? `--${name}`);
  refuseUnusedCertificates(settings, (name) => sources.get(name) ?? `--${name}`);
  return { ...resolved, notes };
}

/** Checks the flags and variables of etcd that are not applied. @returns a line for each accepted one @throws ConfigError for the others */
function checkEtcdOnly({ flags, environment }: SettingInputs): string[] {
  const notes: string[] = [];
  const problems: string[] = [];
  for (const name of ETCD_ONLY_FLAGS) {
    const flag = typeof flags[name] === "string" ? { value: flags[name], source: `--${name}` } : undefined;
    const variables = PREFIXES.map((prefix) => readVariable(environment, prefix + upperName(name)));
    for (const written of [flag, ...variables]) {
      const fate = written && fateOf(name, written.value);
      if (written === undefined || fate === undefined) continue;
      (fate.isRefused ? problems : notes).push(`${written.source} ${fate.text}`);
    }
  }
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
  return notes;
}

export const PREFIXES = ["QUORATE_", "ETCD_"] as const;

/** The name of a variable without its prefix. */
const upperName = (name: string): string => name.toUpperCase().replaceAll("-", "_");

/** Reads some settings and checks each by itself, so that the others cannot stop a command that does not use them. @throws ConfigError */
export function resolveSettings<Name extends SettingName>(inputs: SettingInputs, names: readonly Name[]): ResolvedSettings<Name> {
  const given: Record<string, unknown> = {};
  const sources = new Map<SettingName, string>();
  const warnings = [...(inputs.warnings ?? []), ...(inputs.file?.warnings ?? [])];
  for (const name of names) {
    const chosen = choose(name, inputs, (warning) => warnings.push(warning));
    if (chosen === undefined) continue;
    given[name] = chosen.value;
    sources.set(name, chosen.source);
  }
  return { settings: parseValues(given, sources), sources, warnings };
}

/** A value as it was written, and its flag, variable or line. */
interface Written<Value = string> {
  readonly value: Value;
  readonly source: string;
}

/** Applies the order of precedence to one setting. @returns undefined for the built-in default */
function choose(name: SettingName, inputs: SettingInputs, warn: (warning: string) => void): Written<unknown> | undefined {
  const { flags, environment, file = NO_FILE } = inputs;
  const inFile = file.values[name];
  const line = inFile === undefined ? undefined : { value: inFile, source: file.locations.get(name) ?? name };
  const warnOfOverride = (winner: Written | undefined, loser: Written | undefined): void => {
    if (winner === undefined || loser === undefined || isSameValue(name, winner.value, loser.value)) return;
    warn(`${winner.source} overrides a different value in ${loser.source}`);
  };
  if (flags[name] !== undefined) {
    // etcd would follow the file.
    if (file.overridesEtcdVariables === true) warnOfOverride({ value: String(flags[name]), source: `--${name}` }, line);
    return { value: flags[name], source: `--${name}` };
  }
  const variable = readVariable(environment, variableIn(environment, name));
  const byDefault = readVariable(environment, defaultVariableOf(name));
  const isFileFirst = file.overridesEtcdVariables === true && variable?.source !== variableOf(name);
  const [first, second] = isFileFirst ? [line, variable] : [variable, line];
  warnOfOverride(first, second);
  const chosen = first ?? second;
  if (chosen === undefined || standsForDefault(name, chosen.value)) return byDefault;

  const mayHaveMoved = name === "data-dir" && byDefault !== undefined && chosen.source !== variableOf(name);
  if (mayHaveMoved && isDataInDefault(byDefault.value, chosen.value, chosen.source)) {
    const remedy = "To change that, stop the member and move its files";
    warn(`${chosen.source} is ${chosen.value}, but the member's data is in ${byDefault.value}, which stays in use. ${remedy}`);
    return byDefault;
  }
  if (name === "data-dir" && chosen === variable) checkMoved(chosen.source, environment[chosen.source]!, chosen.value);
  return chosen;
}

/** An empty variable counts as unset. */
export function readVariable(environment: SettingInputs["environment"], variable: string): Written | undefined {
  const value = withoutQuotes(environment[variable] ?? "");
  return value.trim() === "" ? undefined : { value, source: variable };
}

/** Whether two spellings mean the same, such as `yes` and `true`. */
function isSameValue(name: SettingName, one: string, other: string): boolean {
  const parse = (text: string): unknown => (isDuration(name) ? parseDuration(text) : settingsSchema.shape[name].safeParse(text).data);
  return JSON.stringify(parse(one)) === JSON.stringify(parse(other));
}

/** Converts written values to their types, and adds the built-in defaults. @throws ConfigError for the first invalid value */
function parseValues(given: Record<string, unknown>, source: ReadonlyMap<SettingName, string>): Settings {
  for (const [name, location] of source) {
    const value = given[name];
    if (standsForDefault(name, value)) delete given[name];
    if (typeof value === "string" && hasTypographicQuotes(value.trim()))
      throw new ConfigError(`${location} is ${value}, with typographic quotes, which would be a part of it: type " instead`);
    if (typeof value === "string" && /(?![\t\n\r])\p{Cc}/u.test(value))
      throw new ConfigError(`${location} is ${JSON.stringify(value)}, which has a control character: remove it`);
  }
  const parsed = settingsSchema.safeParse(given);
  if (!parsed.success) {
    const { path, code, message } = parsed.error.issues[0]!;
    const name = path[0] as SettingName;
    const location = source.get(name) ?? `--${name}`;
    const isPart = isNested(name) && (path.length > 1 || code !== "invalid_type");
    throw new ConfigError(
      isPart ? `${location}${toDotPath(path.slice(1))}: ${message}` : refusal(location, given[name], metaOf(name).wants),
    );
  }
  return parsed.data;
}

/** Settings that etcd ignores if empty, such as `--cert-file=$CERT` in a systemd unit without TLS. */
const MAY_BE_EMPTY = [
  /-file$|-allowed-(?:cn|hostname)$|^listen-(?:metrics|client-http)-urls$/,
  /^(?:cors|host-whitelist|cipher-suites|tls-m(?:in|ax)-version|auto-compaction-.*|log-format|distributed-tracing-instance-id)$/,
];
const MAY_BE_ZERO = /^(?:snapshot-count|auth-token-ttl|max-concurrent-streams|self-signed-cert-validity)$/;

/** Whether etcd treats this value as unset. */
function standsForDefault(name: SettingName, value: unknown): boolean {
  if (metaOf(name).ours === true) return false;
  return (value === "" && MAY_BE_EMPTY.some((pattern) => pattern.test(name))) || (value === "0" && MAY_BE_ZERO.test(name));
}

/** The variable that provides a setting: ours, or else etcd's. */
function variableIn(environment: Readonly<Record<string, string | undefined>>, name: SettingName): string {
  const names = [variableOf(name), ...etcdVariablesOf(name)];
  return names.find((variable) => (environment[variable] ?? "").trim() !== "") ?? names[0]!;
}

/** `--data-dir` is `ETCD_DATA_DIR`. Settings that were experimental have two. Empty for settings that etcd lacks. */
function etcdVariablesOf(name: SettingName): string[] {
  if (metaOf(name).ours) return [];
  return [name, formerName(name)].flatMap((one) => (one === undefined ? [] : `ETCD_${upperName(one)}`));
}

/** @throws ConfigError if a release before 0.2 has used another directory with the same variables */
function checkMoved(variable: string, written: string, path: string): void {
  const usual = defaultOf("data-dir")!;
  // Releases before 0.2 did not read this variable, and used the usual directory.
  if (variable.startsWith("ETCD_") && existsSync(usual) && resolve(path) !== resolve(usual))
    throw new ConfigError(`${variable} is ${path}, but there is data in ${resolve(usual)}: choose one with --data-dir`);
  // Releases before 0.2 treated quotes around the value as part of the path.
  if (written === path || !existsSync(written)) return;
  throw new ConfigError(`there is a directory ${written}, with quotes in its name, for which ${variable} stood: move it to ${path}`);
}

function refusal(source: string, value: unknown, wants: string): string {
  const advice = typeof value === "string" ? (sizeAdvice(value) ?? lookAlikeIn(value)) : undefined;
  return `${source} is ${JSON.stringify(value)}; expected ${wants}${advice === undefined ? "" : ` (${advice})`}`;
}

/** The members of the new cluster, or of the cluster to join. @throws ConfigError if this member is not one of them */
export function initialCluster(settings: Settings, source = "--initial-cluster"): NamedMember[] {
  const own = { name: settings.name, peerUrls: settings["initial-advertise-peer-urls"].map(withoutSlash) };
  const given = settings["initial-cluster"];
  if (given === undefined) return [own];
  const named = parseInitialCluster(given);
  const self = named?.find(({ name }) => name === own.name);
  if (named === undefined || self === undefined || !sameUrls(self.peerUrls, own.peerUrls)) {
    const wanted = own.peerUrls.map((url) => `${own.name}=${url}`).join(",");
    throw new ConfigError(refusal(source, given, `${metaOf("initial-cluster").wants}: ${wanted}`));
  }
  return named;
}

const withoutSlash = (url: string): string => url.replace(/\/$/, "");

/** Same limit as in etcd. With a shorter timeout, one lost heartbeat would cause an election. */
function checkTiming(settings: Settings, source = "--election-timeout"): void {
  const { "heartbeat-interval": heartbeat, "election-timeout": election } = settings;
  if (election >= 5 * heartbeat) return;
  throw new ConfigError(refusal(source, election, `at least five times --heartbeat-interval, which is ${heartbeat}`));
}

/** The shortest time to live of a lease, in seconds: 1.5 election timeouts, rounded up, as in etcd. */
export function minLeaseTtlSeconds(settings: Settings): number {
  return Math.ceil((1.5 * settings["election-timeout"]) / 1000);
}

/** All variables that configure a member. */
export function settingVariables(): string[] {
  const withBothPrefixes = [...ETCD_ONLY_FLAGS, "config-file"].flatMap((name) => PREFIXES.map((prefix) => prefix + upperName(name)));
  const ofSettings = SETTING_NAMES.flatMap((name) => [variableOf(name), defaultVariableOf(name), ...etcdVariablesOf(name)]);
  return [...ofSettings, ...withBothPrefixes, "ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"];
}

/** Maximum size of keys, values and history, in bytes. @param fitting the default, derived from the available memory */
export function quotaBytes(settings: Settings, fitting: number): number {
  const given = settings["quota-backend-bytes"];
  if (given === 0) return fitting;
  return given < 0 ? Number.MAX_SAFE_INTEGER : given;
}

/** Keepalive times of gRPC connections. Zero means gRPC's own defaults, as in etcd. */
export function keepAliveTimes(settings: Settings): KeepAliveTimes {
  const millis = (name: "grpc-keepalive-min-time" | "grpc-keepalive-interval" | "grpc-keepalive-timeout"): number =>
    parseDuration(settings[name])!;
  const [intervalMs, timeoutMs] = [millis("grpc-keepalive-interval"), millis("grpc-keepalive-timeout")];
  const isConfigured = intervalMs > 0 && timeoutMs > 0;
  return {
    minTimeMs: millis("grpc-keepalive-min-time") || 5 * 60_000,
    intervalMs: isConfigured ? Math.max(intervalMs, PING_INTERVAL_MS_MIN) : 2 * 60 * 60_000,
    timeoutMs: isConfigured ? timeoutMs : 20_000,
  };
}

/** Time between two progress messages of idle watches. Zero means the default, and shorter times are raised, as in etcd. */
export function watchProgressMs(settings: Settings): number {
  const millis = parseDuration(settings["watch-progress-notify-interval"])!;
  return millis === 0 ? 10 * 60_000 : Math.max(millis, 100);
}

/** gRPC in Go raises shorter intervals to this one. */
const PING_INTERVAL_MS_MIN = 1_000;

/** Parses the settings of automatic compaction. @throws ConfigError if the retention does not fit the mode */
export function compactionPolicy(settings: Settings, source = "--auto-compaction-retention"): AutoCompactionPolicy {
  const amount = settings["auto-compaction-retention"];
  if (amount === undefined) return { mode: "off", compactsForSpace: true, budget: "ifNewCluster" };
  if (amount.toLowerCase() === "auto") return { mode: "off", compactsForSpace: true, budget: "always" };
  const fail = (): never => {
    throw new ConfigError(refusal(source, amount, metaOf("auto-compaction-retention").wants));
  };
  if (settings["auto-compaction-mode"] === "revision") {
    if (!/^[0-9]{1,15}$/.test(amount)) return fail();
    return Number(amount) === 0 ? { mode: "off" } : { mode: "revision", retentionRevisions: Number(amount) };
  }
  const retentionMs = /^[0-9]{1,9}$/.test(amount) ? Number(amount) * 3_600_000 : parseDuration(amount);
  if (retentionMs === undefined) return fail();
  return retentionMs === 0 ? { mode: "off" } : { mode: "periodic", retentionMs };
}
