/**
 * Flags of etcd 3.4 to 3.7 that are not settings here, because the feature does not exist or does not apply. A value that matches the
 * server's fixed behaviour is accepted. Others are refused with the reason, so that no setting is silently ignored. Source of the names:
 * https://etcd.io/docs/v3.4/op-guide/configuration/ and `etcd --help` of the later releases
 */
import type { SettingName } from "./settings.ts";

/** Any value is accepted: the flag only tunes etcd's internals, and affects neither durability nor clients. */
const ANY = /^/;
const TRUE = /^(?:1|t|true)$/i;
const FALSE = /^(?:0|f|false)$/i;
/** No value is accepted. */
const NONE = /(?!)/;

const CLUSTER = "this implementation of Raft has no such setting (pre-votes are always on)";
const CHECKS = "members compare their states once a minute";
const PROXY = "members that only forward requests are not available yet";
const DISCOVERY = "discovery services are not available yet; use --initial-cluster";
const STORAGE = "the storage differs from that of etcd and has no such setting";
const LOGGING = "see --log-level, --log-format and --log-outputs";
const SAN = "the address of a connecting member is never compared with its certificate";
const NOT_LOCKED = "memory is not locked; turn swap off instead";

/** Why flags are refused, the values that are accepted all the same, and the flags. */
const ROWS: readonly (readonly [reason: string, met: RegExp, names: string])[] = [
  ["etcd has removed it; use --trusted-ca-file and --peer-trusted-ca-file", NONE, "ca-file peer-ca-file"],
  [SAN, TRUE, "peer-skip-client-san-verification experimental-peer-skip-client-san-verification"],
  ["the JSON gateway makes no connections of its own and needs no certificate", ANY, "client-cert-file client-key-file"],
  [CLUSTER, ANY, "pre-vote initial-election-tick-advance max-snapshots max-wals raft-read-timeout raft-write-timeout"],
  [CLUSTER, ANY, "snapshot-catchup-entries experimental-snapshot-catchup-entries"],
  ["connections to other members leave from the address that the system chooses", FALSE, "experimental-set-member-localaddr"],
  [CHECKS, ANY, "experimental-initial-corrupt-check corrupt-check-time experimental-corrupt-check-time compact-hash-check-time"],
  [CHECKS, ANY, "experimental-compact-hash-check-enabled experimental-compact-hash-check-time"],
  [PROXY, /^off$/i, "proxy"],
  [PROXY, ANY, "proxy-failure-wait proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout"],
  [DISCOVERY, NONE, "discovery discovery-srv discovery-srv-name discovery-proxy discovery-endpoints discovery-token discovery-user"],
  [DISCOVERY, NONE, "discovery-password discovery-cert discovery-key discovery-cacert"],
  [DISCOVERY, ANY, "discovery-fallback discovery-dial-timeout discovery-request-timeout discovery-keepalive-time"],
  [DISCOVERY, ANY, "discovery-keepalive-timeout discovery-insecure-transport discovery-insecure-skip-tls-verify"],
  ["passwords are hashed with scrypt at a fixed cost", ANY, "bcrypt-cost"],
  [STORAGE, NONE, "wal-dir experimental-enable-v2v3"],
  ["every write is durable before it is acknowledged", ANY, "unsafe-no-fsync"],
  [STORAGE, ANY, "backend-batch-limit backend-batch-interval backend-bbolt-freelist-type experimental-backend-bbolt-freelist-type"],
  [STORAGE, ANY, "compaction-batch-limit compaction-sleep-interval bootstrap-defrag-threshold-megabytes downgrade-check-time"],
  [STORAGE, ANY, "experimental-compaction-batch-limit experimental-compaction-sleep-interval experimental-downgrade-check-time"],
  [STORAGE, ANY, "experimental-bootstrap-defrag-threshold-megabytes experimental-txn-mode-write-with-shared-buffer"],
  ["leases always keep their remaining time", ANY, "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist"],
  ["defragmentation interrupts no calls", ANY, "experimental-stop-grpc-service-on-defrag"],
  [NOT_LOCKED, FALSE, "memory-mlock experimental-memory-mlock"],
  ["v2 is served from the same keys as v3, so there is no separate v2 data to discard: see --enable-v2", ANY, "v2-deprecation"],
  ["two processes cannot share a port", FALSE, "socket-reuse-port"],
  ["a port can always be used again at once", ANY, "socket-reuse-address"],
  [LOGGING, /^(?:zap|capnslog)$/i, "logger"],
  ["use --log-outputs", /^(?:default|stderr)$/i, "log-output"],
  ["use --log-level", FALSE, "debug"],
  ["let logrotate move the file: a new one is opened then", FALSE, "enable-log-rotation"],
  [LOGGING, ANY, "log-package-levels log-rotation-config-json disable-log-sampling"],
  ["metrics and traces report request durations", ANY, "warning-apply-duration warning-unary-request-duration"],
  ["metrics and traces report request durations", ANY, "experimental-warning-apply-duration experimental-warning-unary-request-duration"],
  ["use Node's own --cpu-prof or --inspect instead", ANY, "enable-pprof"],
  ["the JSON gateway is always on", TRUE, "enable-grpc-gateway"],
  ["the metrics are always complete", /^(?:basic|extensive)$/i, "metrics"],
  ["only gates for what the server does anyway are accepted", gates(), "feature-gates"],
];

/** A list of `GATE=BOOL` whose value makes no difference here. */
function gates(): RegExp {
  const any = "AllAlpha|AllBeta|CompactHashCheck|InitialCorruptCheck|LeaseCheckpoint|LeaseCheckpointPersist";
  const gate = `(?:(?:${any}|StopGRPCServiceOnDefrag|TxnModeWriteWithSharedBuffer|FastLeaseKeepAlive|PriorityRequest)=\\w+|SetMemberLocalAddr=false)`;
  return new RegExp(`^${gate}(?:,${gate})*$`, "i");
}

const FLAGS: ReadonlyMap<string, { readonly reason: string; readonly met: RegExp }> = new Map(
  ROWS.flatMap(([reason, met, names]) => names.split(" ").map((name) => [name, { reason, met }] as const)),
);

/** The flags that are accepted with some value, if only an empty one. */
export const ETCD_ONLY_FLAGS: readonly string[] = [...FLAGS.keys()];

/** Boolean flags. As in Go, they take a value only after `=`. */
const SWITCHES: ReadonlySet<string> = new Set(
  [
    "pre-vote initial-election-tick-advance unsafe-no-fsync debug enable-log-rotation disable-log-sampling enable-pprof enable-grpc-gateway",
    "socket-reuse-port socket-reuse-address memory-mlock peer-skip-client-san-verification discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify experimental-memory-mlock experimental-peer-skip-client-san-verification",
    "experimental-initial-corrupt-check experimental-compact-hash-check-enabled experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist experimental-set-member-localaddr experimental-stop-grpc-service-on-defrag",
    "experimental-txn-mode-write-with-shared-buffer",
  ].flatMap((names) => names.split(" ")),
);

/** Why a flag of etcd is not supported; undefined for other names. @param name without dashes */
export function whyUnsupported(name: string): string | undefined {
  return FLAGS.get(name)?.reason;
}

/** Whether the server's behaviour already satisfies this flag. Always true for an empty value. @param name without dashes */
export function isSatisfied(name: string, value: string): boolean {
  const plain = value.trim();
  const flag = FLAGS.get(name);
  return flag !== undefined && (plain === "" || flag.met.test(plain));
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

/**
 * Removes flags that the server already satisfies, and maps former flag names to current ones.
 * @param refuse called for an unsupported flag
 */
export function withoutSatisfiedFlags(args: readonly string[], refuse: (name: string, reason: string) => never): string[] {
  const left: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const [, dashes = "", name = "", after] = /^(--?)([a-z][a-z0-9-]*)(?:=([^]*))?$/.exec(args[at]!) ?? [];
    const reason = whyUnsupported(name);
    if (reason === undefined) {
      const present = presentName(name);
      left.push(present === name ? args[at]! : `${dashes}${present}${after === undefined ? "" : `=${after}`}`);
      continue;
    }
    const value = after ?? (SWITCHES.has(name) ? "true" : (args[++at] ?? ""));
    if (!isSatisfied(name, value)) refuse(name, reason);
  }
  return left;
}
