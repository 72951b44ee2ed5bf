/**
 * All settings of the server in one zod schema, from which flags, environment variables, `--help` and docs/reference/configuration.md are
 * derived. Settings that etcd has (https://etcd.io/docs/v3.4/op-guide/configuration/) keep their name and meaning; the others are in `OURS`.
 *
 * A setting accepts text, from a flag or a variable, or the typed value.
 */
import * as z from "zod";
import { HOST_PATTERNS, isHostPattern } from "../../adapters/outbound/host-guard.ts";
import { isNamespaceName } from "../../core/api/http/choose-namespace.ts";
import { LOG_LEVELS } from "../observability/logger.ts";
import {
  type ValueMeta,
  baseUrl,
  domain,
  duration,
  flag,
  clientUrls,
  httpUrls,
  names,
  nested,
  path,
  text,
  texts,
  whole,
  word,
} from "./setting-kinds.ts";
import { isCipherSuite } from "../tls/cipher-suites.ts";
import { trustedIssuers } from "./trusted-issuers.ts";

const BYTES_MAX = Number.MAX_SAFE_INTEGER;

/** By the group in which they are listed. */
const SETTINGS = {
  Member: {
    name: text("NAME", "a name").default("default").describe("Name of the member."),
    "data-dir": path("DIR").default("quorate.data").describe("Directory for the log and the snapshots, created if it does not exist."),
    "snapshot-count": whole(1, BYTES_MAX)
      .default(100_000)
      .describe(
        "Number of writes after which a snapshot replaces older parts of the log. It rises up to fourfold if snapshots of a large, " +
          "busy store would take more than a fifth of the time.",
      ),
    "quota-backend-bytes": whole(-BYTES_MAX, BYTES_MAX, "BYTES")
      .default(0)
      .describe(
        "Bytes for keys, values and history, above which writes are refused. 0 means 2 GiB, or what the memory can hold if that is less; a negative number means no limit.",
      ),
  },
  Cluster: {
    "listen-peer-urls": httpUrls()
      .optional()
      .describe("Addresses on which to listen for other members. Default: http://localhost:2380 if there are any."),
    "initial-advertise-peer-urls": httpUrls()
      .default(["http://localhost:2380"])
      .describe("Addresses at which other members reach this one."),
    join: httpUrls()
      .optional()
      .describe(
        "Client URLs of a cluster to which this member adds itself while it has no data, replacing its former self after a lost disk. " +
          "A member with the data of another cluster refuses to start. " +
          "Credentials and certificates come from the variables of the client commands, or from ETCD_ROOT_PASSWORD.",
      ),
    "initial-cluster": text("MEMBERS", "NAME=URL,NAME=URL… with this member's --name and --initial-advertise-peer-urls among them")
      .optional()
      .describe(
        "All members that found the cluster, or those of the cluster to join. Used only while the member has no data. Default: this member alone.",
      ),
    "initial-cluster-state": word(["new", "existing"], "STATE")
      .default("new")
      .describe("Whether a member without data founds a cluster, or joins one to which it was added."),
    "initial-cluster-token": text("TEXT", "a text").default("etcd-cluster").describe("Distinguishes clusters with the same addresses."),
    "strict-reconfig-check": flag()
      .default(true)
      .describe("Refuse to add or remove a member if the running members would then lack a quorum."),
    "max-learners": whole(0, 1_000).default(1).describe("Largest number of learners. Use the same value on each member. From etcd 3.6."),
    "force-new-cluster": flag()
      .default(false)
      .describe("Only after a permanent loss of quorum: continue as a new cluster of this member and its data. The old data is kept."),
    "upgrade-hold": duration()
      .default("72h")
      .describe(
        "Time after an upgrade of all members during which they can return to the earlier release. Use the same value on each member.",
      ),
    "trust-copied-data": flag()
      .default(false)
      .describe("Only when all members were moved by copying data directories without a clean shutdown: treat this copy as complete."),
    "heartbeat-interval": whole(1, 60_000, "MS").default(100).describe("Milliseconds between two heartbeats of the leader."),
    "election-timeout": whole(10, 50_000, "MS")
      .default(1_000)
      .describe("Milliseconds without a leader after which an election starts. The shortest lease is 1.5 times as long."),
  },
  "Peer TLS": {
    "peer-cert-file": path().optional().describe("Certificate (PEM) for other members, also as client."),
    "peer-key-file": path().optional().describe("Private key (PEM) of --peer-cert-file."),
    "peer-client-cert-file": path()
      .optional()
      .describe("Certificate (PEM) with which this member connects to others. Default: --peer-cert-file."),
    "peer-client-key-file": path().optional().describe("Private key (PEM) of --peer-client-cert-file."),
    "peer-client-cert-auth": flag()
      .default(false)
      .describe("Accept only members with a certificate of --peer-trusted-ca-file, which implies this flag."),
    "peer-trusted-ca-file": path().optional().describe("Certificate authorities (PEM) for members. Default: those of the system."),
    "peer-crl-file": path().optional().describe("Revoked certificates of members (PEM or DER)."),
    "peer-cert-allowed-cn": text("NAMES", "common names, separated by commas")
      .optional()
      .describe("Common names, one of which a member's certificate must have."),
    "peer-cert-allowed-hostname": text("HOSTS", "host names or addresses, separated by commas")
      .optional()
      .describe("Alternative names, one of which a member's certificate must have."),
    "peer-auto-tls": flag()
      .default(false)
      .describe("For experiments: without --peer-cert-file, use self-signed certificates, and accept everyone who reaches the port."),
  },
  Clients: {
    "listen-client-urls": clientUrls()
      .default(["http://127.0.0.1:2379"])
      .describe("Addresses on which to listen for clients, also Unix sockets: unix:///run/quorate.sock."),
    "listen-client-http-urls": clientUrls().optional().describe("Additional addresses that serve everything but gRPC. From etcd 3.5."),
    "advertise-client-urls": clientUrls().optional().describe("Addresses advertised to clients. Default: the listen addresses."),
    "listen-metrics-urls": clientUrls()
      .optional()
      .describe("Additional addresses that serve only /metrics, /health, /livez, /readyz and /version."),
    cors: texts("ORIGINS", "origins separated by commas, or *")
      .default(["*"])
      .describe(
        "Origins whose web pages may read replies. While authentication is off, * does not count, and pages of other sites are refused.",
      ),
    "host-whitelist": texts("HOSTS", "host names separated by commas, or *")
      .default(["*"])
      .describe(
        "Names accepted in the Host header without TLS, against web pages that use DNS rebinding. While authentication is off, * covers only local names and those of the members.",
      ),
    "service-check-hosts": names(isHostPattern, "HOSTS", `${HOST_PATTERNS}, or *`)
      .optional()
      .describe(
        "Addresses that the leader may contact for health checks of services. Clients choose among them, so list only hosts that they may use. Loopback and link-local addresses must be listed themselves. Use the same value on each member.",
      ),
    "push-hosts": names(isHostPattern, "HOSTS", `${HOST_PATTERNS}, or *`)
      .optional()
      .describe(
        "Addresses to which the leader may push the messages of queues. Clients choose among them. Loopback and link-local addresses must be listed themselves: neither * nor a name that resolves to one includes them. Use the same value on each member.",
      ),
    "dns-domain": domain()
      .optional()
      .describe("Domain of services in DNS, which CoreDNS finds with its etcd plugin. Use the same value on each member."),
    "dns-preferred-zone": text("ZONE", "the zone of some instances")
      .optional()
      .describe("SRV records send clients to instances in this zone, as long as there are any."),
    "enable-v2": flag().default(true).describe("Serve the v2 API under /v2. In etcd 3.4 it is off by default."),
    "http-fast-path": flag()
      .default(true)
      .describe("Parse common HTTP/1.1 requests with the built-in parser. If false, node:http parses all of them, which takes more CPU."),
    "gateway-release": word(["3.4", "3.7"], "RELEASE")
      .default("3.4")
      .describe("Release of etcd whose JSON is sent where releases differ. gRPC is always that of 3.7."),
    "watch-progress-notify-interval": duration()
      .default("10m")
      .describe("Interval of progress notifications to idle watches that request them, at least 100ms; 5s for Kubernetes. From etcd 3.6."),
    "grpc-keepalive-min-time": duration().default("5s").describe("Clients that ping more often are disconnected. 0 means five minutes."),
    "grpc-keepalive-interval": duration()
      .default("2h")
      .describe("Time after which the server pings an idle HTTP/2 connection. 0 means two hours."),
    "grpc-keepalive-timeout": duration()
      .default("20s")
      .describe("Time to wait for a ping response before closing the connection. 0 means 20 seconds."),
    "auth-token": text("KIND", "simple, or jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=DURATION")
      .default("simple")
      .describe(
        "Tokens that users get when they sign in. simple: each member remembers its own. jwt: signed with a key that all members share; with only a pub-key, the member issues none. Methods: RS256, RS384, RS512, PS…, ES…, HS…, and EdDSA; the default ttl is 5m.",
      ),
    "auth-token-ttl": whole(1, 31_536_000, "SECONDS").default(300).describe("Seconds after which an unused simple token expires."),
    namespaces: names(
      (name) => name === "*" || isNamespaceName(name),
      "NAMES",
      'names of 1 to 63 characters of a-z, 0-9 and "-", separated by commas, or *',
    )
      .optional()
      .describe(
        "Namespaces under /ns/NAME, each a store of its own. With *, the first write creates one. Use the same value on each member.",
      ),
    "namespace-host-suffix": text("DOMAIN", "a domain").optional().describe("The host name NAME.DOMAIN selects the namespace NAME."),
    "namespace-quota-bytes": whole(0, BYTES_MAX, "BYTES")
      .default(0)
      .describe(
        "Bytes for keys, values and history of each namespace that has no quota of its own (see quorate namespace limit). 0 means as many as --quota-backend-bytes.",
      ),
    "hide-namespace-metrics": flag()
      .default(false)
      .describe(
        "Leave names out of /metrics on client addresses even while authentication is off. --listen-metrics-urls still serves them.",
      ),
    "trusted-issuers": nested(trustedIssuers, "a list of issuers, each with issuer, audience and rules")
      .optional()
      .describe(
        "Platforms whose jobs and functions may sign in with their workload identity, and the permissions that they get. Use the same value on each member.",
      ),
  },
  "Client TLS": {
    "cert-file": path().optional().describe("Certificate (PEM) of the server for https addresses."),
    "key-file": path().optional().describe("Private key (PEM) of --cert-file, without a passphrase."),
    "client-cert-auth": flag()
      .default(false)
      .describe(
        "Accept only clients with a certificate of --trusted-ca-file. With authentication, its common name is the user name for gRPC, v1 and v2.",
      ),
    "trusted-ca-file": path().optional().describe("Certificate authorities (PEM) for clients, which are then asked for a certificate."),
    "client-crl-file": path().optional().describe("Revoked certificates of clients (PEM or DER)."),
    "client-cert-allowed-hostname": text("HOSTS", "host names or addresses, separated by commas")
      .optional()
      .describe("Alternative names, one of which a client's certificate must have."),
    "auto-tls": flag()
      .default(false)
      .describe("For experiments: without --cert-file, use a self-signed certificate, stored in DIR/fixtures/client."),
    "self-signed-cert-validity": whole(1, 100, "YEARS")
      .default(1)
      .describe("Years for which certificates of --auto-tls and --peer-auto-tls are valid."),
    "cipher-suites": names(isCipherSuite, "NAMES", "names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, separated by commas")
      .optional()
      .describe("Cipher suites of TLS 1.2 for clients and members, the preferred one first. Default: those of Node."),
    "tls-min-version": word(["TLS1.2", "TLS1.3"], "VERSION")
      .default("TLS1.2")
      .describe("Lowest TLS version for clients and members. From etcd 3.5."),
    "tls-max-version": word(["TLS1.2", "TLS1.3"], "VERSION")
      .optional()
      .describe("Highest TLS version for clients and members. Default: the newest available. From etcd 3.5."),
  },
  Limits: {
    "max-request-bytes": whole(1, 512 * 1024 * 1024, "BYTES")
      .default(1_572_864)
      .describe("Maximum size of a write request in bytes."),
    "max-txn-ops": whole(1, 1_000_000)
      .default(128)
      .describe("Operations in each branch of a transaction. With nested ones, it may have 80 times as many."),
    "max-concurrent-streams": whole(1, 4_294_967_295)
      .default(100_000)
      .describe("Simultaneous calls on one HTTP/2 connection. Clients delay further ones."),
    "max-leases": whole(1, BYTES_MAX)
      .default(1_000_000)
      .describe(
        "Leases in all namespaces. With little memory, the limit is lower: one for each 4 KiB, and 160,000 with a heap of 128 MiB. Keys with a TTL are refused beyond 90% of it. Token revocations and the leases that recipes share do not count.",
      ),
    "max-watches": whole(1, BYTES_MAX)
      .default(1_000_000)
      .describe(
        "Watches on this member. With little memory, the limit is lower: one for each 4 KiB, or 2 KiB of heap. A watch counts once more for each KiB of its key. Further ones are also refused while more than 70 % of the heap is in use.",
      ),
    "max-connections": whole(0, 1_000_000)
      .default(0)
      .describe(
        "Client connections to each address. Further ones are closed at once. 0 means 20,000, but at most one for each 32 KiB of memory or 16 KiB of heap, and for each 160 KiB of memory if an address has TLS. The limit is lower if the system allows fewer open files (`ulimit -n`).",
      ),
  },
  Compaction: {
    "auto-compaction-mode": word(["periodic", "revision"], "MODE")
      .default("periodic")
      .describe("Whether --auto-compaction-retention is a time or a number of revisions."),
    "auto-compaction-retention": text(
      "AMOUNT",
      "hours (1), a duration (30m, 1h30m), or in revision mode a number of revisions; 0 for never; or auto",
    )
      .optional()
      .describe(
        "How much history to keep; older history is deleted. auto keeps 64 MiB, twice the live data or the last hour, whichever is most, unless writes need the space. Default: auto.",
      ),
  },
  Backups: {
    "backup-to": text("TARGET", "a directory, or s3://BUCKET/PREFIX")
      .optional()
      .describe(
        "Directory or s3://BUCKET/PREFIX to which the leader writes scheduled backups. The credentials for S3 come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or else from AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN. Use the same values for this group on each member.",
      ),
    "backup-every": duration().default("1h").describe("Time between two backups, at least 1s."),
    "backups-kept": whole(0, 1_000_000)
      .default(24)
      .describe("Number of this cluster's backups to keep. Older ones are deleted after a new one has been verified. 0 keeps all."),
    "backup-recipient": texts("KEYS", "public keys of age (age1…), separated by commas")
      .optional()
      .describe("Public keys (age1…) to which backups are encrypted. Each of their private keys can decrypt them. Default: no encryption."),
    "backup-s3-endpoint": baseUrl("http://HOST:PORT or https://HOST of an S3-compatible service")
      .optional()
      .describe("Address of an S3-compatible service, without the bucket. Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3."),
    "backup-s3-region": text("REGION", "a region such as eu-west-1")
      .optional()
      .describe("Region of the bucket. Default: AWS_REGION, or us-east-1."),
  },
  Logging: {
    "audit-log": path().optional().describe("File that records every change that this member makes for a client."),
    "log-level": word(Object.keys(LOG_LEVELS) as (keyof typeof LOG_LEVELS)[], "LEVEL")
      .default("info")
      .describe("Lowest level that is logged."),
    "log-format": word(["auto", "json", "plain", "console"], "FORMAT")
      .default("auto")
      .describe("One JSON object per line, or plain text. auto: plain text on a terminal."),
    "log-outputs": texts("OUTPUTS", "stdout, stderr or files, separated by commas")
      .default(["default"])
      .describe("Where logs go. default: standard error. A file is opened again after it was moved."),
  },
  Tracing: {
    "enable-distributed-tracing": flag()
      .default(false)
      .describe("Send traces to an OpenTelemetry collector. The flags of this group are from later etcd releases."),
    "distributed-tracing-address": baseUrl("http://HOST:PORT or https://HOST:PORT, accepting OTLP over HTTP: usually port 4318, not 4317")
      .optional()
      .describe("Address of the collector, without /v1/traces. Default: OTEL_EXPORTER_OTLP_ENDPOINT, or http://localhost:4318."),
    "distributed-tracing-service-name": text("NAME", "a name")
      .optional()
      .describe("Service name in traces. Default: OTEL_SERVICE_NAME, or quorate."),
    "distributed-tracing-instance-id": text("ID", "a text")
      .optional()
      .describe("Name of this member in traces. Default: OTEL_RESOURCE_ATTRIBUTES, or --name."),
    "distributed-tracing-sampling-rate": whole(0, 1_000_000)
      .default(10_000)
      .describe("Traces started per million requests that carry no trace context. The default in etcd is 0."),
  },
};

/** Settings that etcd does not have. */
const OURS: ReadonlySet<string> = new Set([
  "join",
  "upgrade-hold",
  "trust-copied-data",
  "service-check-hosts",
  "push-hosts",
  "dns-domain",
  "dns-preferred-zone",
  "namespaces",
  "namespace-host-suffix",
  "namespace-quota-bytes",
  "hide-namespace-metrics",
  "trusted-issuers",
  "max-leases",
  "max-watches",
  "max-connections",
  "audit-log",
  "gateway-release",
  "http-fast-path",
  ...Object.keys(SETTINGS.Backups),
]);

type Group = keyof typeof SETTINGS;

export const settingsSchema = z.strictObject({
  ...SETTINGS.Member,
  ...SETTINGS.Cluster,
  ...SETTINGS["Peer TLS"],
  ...SETTINGS.Clients,
  ...SETTINGS["Client TLS"],
  ...SETTINGS.Limits,
  ...SETTINGS.Compaction,
  ...SETTINGS.Backups,
  ...SETTINGS.Logging,
  ...SETTINGS.Tracing,
});

/** Description and expected value of a setting. */
export interface SettingMeta extends ValueMeta {
  readonly group: Group;
  readonly description: string;
  /** Whether etcd lacks the setting. */
  readonly ours: boolean;
}

export type Settings = z.output<typeof settingsSchema>;
export type SettingName = keyof Settings;

/** In the order of the groups. */
export const SETTING_NAMES = Object.keys(settingsSchema.shape) as SettingName[];

/** Describes a setting. */
export function metaOf(name: SettingName): SettingMeta {
  const setting = settingsSchema.shape[name];
  const value = setting.def.innerType.meta() as unknown as ValueMeta;
  const group = (Object.keys(SETTINGS) as Group[]).find((one) => name in SETTINGS[one])!;
  return { ...value, group, description: setting.description!, ours: OURS.has(name) };
}

/** As it is written on a command line; undefined when there is none. */
export function defaultOf(name: SettingName): string | undefined {
  const value: unknown = settingsSchema.shape[name].safeParse(undefined).data;
  return value === undefined ? undefined : Array.isArray(value) ? value.join(",") : String(value);
}

/** `--data-dir` is `QUORATE_DATA_DIR`. */
export function variableOf(name: SettingName): string {
  return "QUORATE_" + name.toUpperCase().replaceAll("-", "_");
}

/** Whether the setting has a structured value. */
export function isNested(name: SettingName): boolean {
  return metaOf(name).placeholder === "JSON";
}

export function isDuration(name: SettingName): boolean {
  return metaOf(name).placeholder === "DURATION";
}

export function isBoolean(name: SettingName): boolean {
  return metaOf(name).placeholder === "BOOL";
}
