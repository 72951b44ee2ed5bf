/**
 * The settings of etcd 3.4 to 3.7 that are not applied here. A value is accepted with a log line if it cannot matter, and refused otherwise,
 * whether it comes from a flag, a variable or a file. Nothing that affects access, the place of the data or the members is accepted.
 */
import type { SettingName } from "./settings.ts";

/** The values of a setting that are accepted. */
interface Accepted {
  readonly pattern: RegExp;
  /** For the manual. Undefined for all values, and for none. */
  readonly text?: string;
}

/** All values: the setting only tunes etcd's internals or logs, or belongs to a feature that is refused. */
const ANY: Accepted = { pattern: /^/ };
const NONE: Accepted = { pattern: /(?!)/ };
const TRUE: Accepted = { pattern: /^(?:1|t|true|y|yes|on)$/i, text: "true" };
const FALSE: Accepted = { pattern: /^(?:0|f|false|n|no|off)$/i, text: "false" };

const oneOf = (...words: string[]): Accepted => ({ pattern: new RegExp(`^(?:${words.join("|")})$`, "i"), text: words.join(" or ") });

/** A list of `GATE=BOOL` whose values make no difference here. */
function gates(): Accepted {
  const harmless = [
    "AllAlpha|AllBeta|CompactHashCheck|InitialCorruptCheck|LeaseCheckpoint|LeaseCheckpointPersist",
    "StopGRPCServiceOnDefrag|TxnModeWriteWithSharedBuffer|FastLeaseKeepAlive|PriorityRequest",
  ].join("|");
  const gate = String.raw`\s*(?:(?:${harmless})\s*=\s*\w+|SetMemberLocalAddr\s*=\s*(?:0|f|false))\s*`;
  return { pattern: new RegExp(`^${gate}(?:,${gate})*,?$`, "i"), text: "gates of etcd other than SetMemberLocalAddr=true" };
}

const PROXY = "members that only forward requests are not available yet";
const DISCOVERY = "discovery services are not available yet; use --initial-cluster";

/** Settings with the same fate. */
export interface EtcdOnlyGroup {
  /** Why they are not applied. Follows "has no effect:" or "is not supported:". */
  readonly reason: string;
  readonly accepted: Accepted;
  readonly names: readonly string[];
}

/** @param lines names, separated by spaces */
const group = (reason: string, accepted: Accepted, ...lines: string[]): EtcdOnlyGroup => ({
  reason,
  accepted,
  names: lines.flatMap((line) => line.split(" ")),
});

/** Accepted with any value. */
export const WITHOUT_EFFECT: readonly EtcdOnlyGroup[] = [
  group("pre-votes are always on", ANY, "pre-vote"),
  group(
    "this implementation of Raft has no such setting",
    ANY,
    "initial-election-tick-advance raft-read-timeout raft-write-timeout",
    "snapshot-catchup-entries experimental-snapshot-catchup-entries experimental-snapshot-catch-up-entries",
  ),
  group(
    "the storage differs from that of etcd and has no such setting",
    ANY,
    "max-snapshots max-wals backend-batch-limit backend-batch-interval backend-bbolt-freelist-type",
    "compaction-batch-limit compaction-sleep-interval bootstrap-defrag-threshold-megabytes",
    "experimental-backend-bbolt-freelist-type experimental-compaction-batch-limit experimental-compaction-sleep-interval",
    "experimental-bootstrap-defrag-threshold-megabytes experimental-txn-mode-write-with-shared-buffer",
  ),
  group("every write is durable before it is acknowledged", ANY, "unsafe-no-fsync"),
  group(
    "members compare their states once a minute",
    ANY,
    "corrupt-check-time compact-hash-check-time experimental-initial-corrupt-check experimental-corrupt-check-time",
    "experimental-compact-hash-check-enabled experimental-compact-hash-check-time",
  ),
  group(
    "a cluster never has members that run etcd",
    ANY,
    "next-cluster-version-compatible downgrade-check-time experimental-downgrade-check-time",
  ),
  group(
    "leases always keep their remaining time",
    ANY,
    "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist",
  ),
  group("defragmentation interrupts no calls", ANY, "experimental-stop-grpc-service-on-defrag"),
  group("v2 is served from the same keys as v3, so there is no separate v2 data to discard; see --enable-v2", ANY, "v2-deprecation"),
  group("a port can be used again as soon as its member has stopped, but not earlier", ANY, "socket-reuse-address socket-reuse-port"),
  group("passwords are hashed with scrypt at a fixed cost", ANY, "bcrypt-cost"),
  group("the JSON gateway makes no connections of its own and needs no certificate", ANY, "client-cert-file client-key-file"),
  group("the address of a client is never compared with its certificate", ANY, "skip-client-san-verification"),
  group(
    "see --log-level, --log-format and --log-outputs",
    ANY,
    "logger debug log-output log-package-levels log-rotation-config-json disable-log-sampling",
  ),
  group("the metrics are always complete", ANY, "metrics"),
  group(
    "metrics and traces report request durations",
    ANY,
    "warning-apply-duration warning-unary-request-duration experimental-warning-apply-duration experimental-warning-unary-request-duration",
  ),
  group("use Node's own --cpu-prof or --inspect instead", ANY, "enable-pprof"),
  group("it is meant for Go programs that embed etcd", ANY, "grpc-additional-server-options"),
  group(
    "it only tunes etcd's proxy",
    ANY,
    "proxy-failure-wait proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout",
  ),
  group(
    "it only applies to a discovery service",
    ANY,
    "discovery-fallback discovery-proxy discovery-srv-name discovery-user discovery-password discovery-cert discovery-key discovery-cacert",
    "discovery-dial-timeout discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify discovery-server-name discovery-max-request-bytes discovery-max-recv-bytes",
  ),
  group(
    "it is obsolete, and etcd ignores it too",
    ANY,
    "cluster-active-size cluster-remove-delay cluster-sync-interval force max-result-buffer max-retry-attempts",
    "peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv",
  ),
];

/** Refused, except for values that describe what the server does anyway. */
export const REFUSED: readonly EtcdOnlyGroup[] = [
  group("the log is always in --data-dir; put that directory on the disk for the log", NONE, "wal-dir"),
  group(DISCOVERY, NONE, "discovery discovery-srv discovery-endpoints discovery-token"),
  group(PROXY, oneOf("off"), "proxy"),
  group("v2 is served from the same keys as v3, without a prefix", NONE, "experimental-enable-v2v3"),
  group("the JSON gateway is always on", TRUE, "enable-grpc-gateway"),
  group(
    "the address of a connecting member is never compared with its certificate; see --peer-cert-allowed-hostname",
    TRUE,
    "peer-skip-client-san-verification experimental-peer-skip-client-san-verification",
  ),
  group("connections to other members leave from the address that the system chooses", FALSE, "experimental-set-member-localaddr"),
  group("there are no feature gates, and the system chooses the address from which a member connects", gates(), "feature-gates"),
  group("memory is not locked; turn swap off instead", FALSE, "memory-mlock experimental-memory-mlock"),
  group("log files are not rotated; let logrotate move them", FALSE, "enable-log-rotation"),
  group("clients cannot be restricted by their common name; use users and roles, or --client-cert-allowed-hostname", NONE, "allowed-cn"),
  group("etcd has removed it; use --trusted-ca-file and --peer-trusted-ca-file", NONE, "ca-file peer-ca-file"),
  group("etcd has removed it; use --config-file", NONE, "config"),
];

const GROUP_OF: ReadonlyMap<string, EtcdOnlyGroup> = new Map(
  [...WITHOUT_EFFECT, ...REFUSED].flatMap((one) => one.names.map((name) => [name, one] as const)),
);

/** The names of all settings in this file. */
export const ETCD_ONLY_FLAGS: readonly string[] = [...GROUP_OF.keys()];

/** Whether etcd has a setting of this name that is not applied here. */
export const isEtcdOnly = (name: string): boolean => GROUP_OF.has(name);

/** Boolean flags, and those that etcd ignores. */
const SWITCHES: ReadonlySet<string> = new Set(
  [
    "pre-vote initial-election-tick-advance unsafe-no-fsync debug enable-log-rotation disable-log-sampling enable-pprof enable-grpc-gateway",
    "socket-reuse-port socket-reuse-address memory-mlock peer-skip-client-san-verification discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify experimental-memory-mlock experimental-peer-skip-client-san-verification",
    "experimental-initial-corrupt-check experimental-compact-hash-check-enabled experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist experimental-set-member-localaddr experimental-stop-grpc-service-on-defrag",
    "experimental-txn-mode-write-with-shared-buffer next-cluster-version-compatible skip-client-san-verification",
    "cluster-active-size cluster-remove-delay cluster-sync-interval force max-result-buffer max-retry-attempts",
    "peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv",
  ].flatMap((names) => names.split(" ")),
);

/** Whether a flag of this file needs no value. */
export const isSwitch = (name: string): boolean => SWITCHES.has(name);

/** What happens to a value that is not applied. */
export interface Fate {
  readonly isRefused: boolean;
  /** Completes a sentence that begins with the flag, variable or line. It never has the value, which may be a password. */
  readonly text: string;
}

/** @param name one of `ETCD_ONLY_FLAGS` @returns undefined for an empty value, which counts as unset */
export function fateOf(name: string, value: string): Fate | undefined {
  const plain = value.trim();
  if (plain === "") return undefined;
  const { reason, accepted } = GROUP_OF.get(name)!;
  const isRefused = !accepted.pattern.test(plain);
  return { isRefused, text: `${isRefused ? "is not supported" : "has no effect"}: ${reason}` };
}

const EXPERIMENTAL = "experimental-";
/** Settings that have been experimental in a release of etcd. */
const ONCE_EXPERIMENTAL = /^(?:max-learners|watch-progress-notify-interval|enable-distributed-tracing|distributed-tracing-.*)$/;

/** The name of a setting without the prefix that it had in earlier releases of etcd. Other names are returned unchanged. */
export function presentName(name: string): string {
  const rest = name.startsWith(EXPERIMENTAL) ? name.slice(EXPERIMENTAL.length) : "";
  return ONCE_EXPERIMENTAL.test(rest) ? rest : name;
}

/** The prefixed name of a setting that had one; undefined for the others. */
export function formerName(name: SettingName): string | undefined {
  return ONCE_EXPERIMENTAL.test(name) ? EXPERIMENTAL + name : undefined;
}
