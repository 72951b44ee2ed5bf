/**
 * Environment variables of the Worker (`[vars]` in wrangler.toml, secrets with `wrangler secret put`). If a value is invalid, requests fail
 * with an error that names the variable.
 */
import type { Bucket } from "./bucket.ts";
import { ROW_BYTES_MAX } from "../adapters/durable-object-storage/sql-database.ts";
import { trustedIssuers } from "../adapters/jwt/issuer-schema.ts";
import type { TrustedIssuer } from "../adapters/jwt/platform-tokens.ts";
import { HOST_PATTERNS, isHostPattern } from "../adapters/outbound/host-guard.ts";
import { JURISDICTIONS, LOCATION_HINTS } from "../client/transport/binding.ts";
import { parseDuration } from "../core/recipes/durations.ts";

/** Secrets are text. Wrangler passes a variable with the type that it has in the file: `OPEN = true` is a boolean. */
type Variable = string | number | boolean | readonly (string | number)[] | null;

/** Variables and bindings as the platform provides them. */
export interface Env {
  readonly NAMESPACES: DurableObjectNamespace;
  readonly DIRECTORY: DurableObjectNamespace;
  /** The files of the web console. */
  readonly CONSOLE?: StaticAssets;
  /** Where backups are stored. */
  readonly BACKUPS?: Bucket;
  readonly NAMESPACE_NAMES?: Variable;
  readonly HOST_SUFFIX?: Variable;
  readonly ADMIN_TOKEN?: Variable;
  readonly OPEN?: Variable;
  readonly JURISDICTION?: Variable;
  readonly LOCATION_HINT?: Variable;
  readonly QUOTA_BYTES?: Variable;
  readonly MAX_REQUEST_BYTES?: Variable;
  readonly MAX_TXN_OPS?: Variable;
  readonly AUTO_COMPACTION_REVISIONS?: Variable;
  readonly AUTH_TOKEN_TTL?: Variable;
  readonly UPGRADE_HOLD?: Variable;
  readonly ENABLE_V2?: Variable;
  readonly CORS?: Variable;
  readonly AUDIT_LOG?: Variable;
  readonly BACKUP_EVERY?: Variable;
  readonly BACKUPS_KEPT?: Variable;
  readonly PUSH_HOSTS?: Variable;
  readonly PUSH_BINDINGS?: Variable;
  readonly SERVICE_CHECK_HOSTS?: Variable;
  /** A list of tables, or its JSON. */
  readonly TRUSTED_ISSUERS?: string | readonly unknown[];
}

/** A binding to another Worker. */
export interface ServiceBinding {
  fetch(request: Request): Promise<Response>;
}

export interface Settings {
  /** Allowed namespaces. null: any, created by the first request. */
  readonly names: ReadonlySet<string> | null;
  /** Suffix with a leading dot. null: host names do not select a namespace. */
  readonly hostSuffix: string | null;
  /** null: administration over HTTP is disabled. */
  readonly adminToken: string | null;
  /** Whether a store without users allows anonymous access. */
  readonly isOpen: boolean;
  readonly jurisdiction: string | null;
  readonly locationHint: string | null;
  /** Default quota of a namespace. */
  readonly quotaBytes: number;
  readonly maxRequestBytes: number;
  readonly maxTxnOps: number;
  /** 0 disables automatic compaction. */
  readonly autoCompactionRevisions: number;
  /** No retention is configured, so history is compacted when writes need space. */
  readonly historyGivesWay: boolean;
  readonly authTokenTtlMs: number;
  /** How long a namespace can return to an earlier release after an upgrade. */
  readonly upgradeHoldMs: number;
  readonly enableV2: boolean;
  readonly corsOrigins: readonly string[];
  /** Whether changes that clients request are written to the log. */
  readonly hasAuditLog: boolean;
  /** 0: no backups by schedule. */
  readonly backupEveryMs: number;
  /** Number of backups of a namespace. 0: all. */
  readonly backupsKept: number;
  readonly pushHosts: readonly string[];
  /** The bindings that queues may push to, by name. */
  readonly pushBindings: ReadonlyMap<string, ServiceBinding>;
  readonly serviceCheckHosts: readonly string[];
  readonly trustedIssuers: readonly TrustedIssuer[];
}

/** A Durable Object can store 10 GB. A tenth is reserved for indexes, space not yet freed, and deletions when the quota is reached. */
export const QUOTA_BYTES_MAX = 9_000_000_000;
/** On the free plan, an object refuses even deletions at 1 GB, and rows take up to four times the size of their content. */
const QUOTA_BYTES_DEFAULT = 200_000_000;

/** A variable or binding is invalid. Anybody can get the message, so it never quotes the value, which may be a misplaced secret. */
export class SettingError extends Error {}

/** @throws SettingError that names the variable */
export function settingsOf(env: Env): Settings {
  const names = listOf(env, "NAMESPACE_NAMES");
  return {
    names: names.join() === "*" ? null : new Set(names),
    hostSuffix: suffixOf(readVariable(env, "HOST_SUFFIX")),
    adminToken: adminTokenOf(env),
    isOpen: oneOf(env, "OPEN", ["true", "false"]) === "true",
    jurisdiction: oneOf(env, "JURISDICTION", JURISDICTIONS),
    locationHint: oneOf(env, "LOCATION_HINT", LOCATION_HINTS),
    quotaBytes: whole(env, "QUOTA_BYTES", { from: 1, to: QUOTA_BYTES_MAX, otherwise: QUOTA_BYTES_DEFAULT }),
    // The key and value of a write are stored in one row.
    maxRequestBytes: whole(env, "MAX_REQUEST_BYTES", { from: 1, to: ROW_BYTES_MAX - 100_000, otherwise: 1_572_864 }),
    maxTxnOps: whole(env, "MAX_TXN_OPS", { from: 1, to: 10_000, otherwise: 128 }),
    autoCompactionRevisions: whole(env, "AUTO_COMPACTION_REVISIONS", { from: 0, to: 1e9, otherwise: 10_000 }),
    historyGivesWay: readVariable(env, "AUTO_COMPACTION_REVISIONS") === null,
    authTokenTtlMs: durationMs(env, "AUTH_TOKEN_TTL", { from: 1, to: 31_536_000, otherwise: 300 }),
    upgradeHoldMs: durationMs(env, "UPGRADE_HOLD", { from: 0, to: 1e9, otherwise: 72 * 3_600 }),
    enableV2: oneOf(env, "ENABLE_V2", ["true", "false"]) !== "false",
    corsOrigins: listOf(env, "CORS"),
    hasAuditLog: oneOf(env, "AUDIT_LOG", ["true", "false"]) === "true",
    backupEveryMs: durationMs(env, "BACKUP_EVERY", { from: 0, to: 31_536_000, otherwise: 86_400 }),
    backupsKept: whole(env, "BACKUPS_KEPT", { from: 0, to: 10_000, otherwise: 30 }),
    pushHosts: hostsOf(env, "PUSH_HOSTS"),
    pushBindings: new Map(listOf(env, "PUSH_BINDINGS", "").map((name, index) => [name, bindingOf(env, name, index)])),
    serviceCheckHosts: hostsOf(env, "SERVICE_CHECK_HOSTS"),
    trustedIssuers: issuersOf(env),
  };
}

/** Describes values that can never match. They are not refused, because the rest of such a store works. */
export function warningsOf({ hostSuffix, corsOrigins }: Settings): string[] {
  const warnings: string[] = [];
  if (/[/*\s]/.test(hostSuffix ?? "")) warnings.push("HOST_SUFFIX matches no host; expected a domain such as store.example");
  for (const [index, origin] of corsOrigins.entries()) {
    const canMatch = origin === "*" || origin === "null" || /^[^/]+:\/\/[^/*]+$/.test(origin);
    if (!canMatch) warnings.push(`entry ${index + 1} of CORS matches no page; expected an origin such as https://shop.example`);
  }
  return warnings;
}

/** The origins whose pages may read a `SettingError`: none if `CORS` is itself invalid. */
export function corsOriginsOf(env: Env): readonly string[] {
  try {
    return listOf(env, "CORS");
  } catch {
    return [];
  }
}

/** Returns a binding of the store. It is checked on use, because not every request needs both. @throws SettingError */
export function objectBindingOf(env: Partial<Env>, name: "NAMESPACES" | "DIRECTORY"): DurableObjectNamespace {
  const binding = env[name];
  if (typeof binding?.idFromName === "function") return binding;
  throw new SettingError(`${name} is not a Durable Object binding of this Worker; each Wrangler environment must declare it`);
}

function hostsOf(env: Env, name: "PUSH_HOSTS" | "SERVICE_CHECK_HOSTS"): string[] {
  const hosts = listOf(env, name, "");
  const invalid = hosts.findIndex((host) => !isHostPattern(host));
  const expected = `hosts without a scheme, port or path: ${HOST_PATTERNS}, or *`;
  if (invalid >= 0) throw new SettingError(`entry ${invalid + 1} of ${name} is invalid; expected ${expected}`);
  return hosts;
}

function bindingOf(env: Env, name: string, index: number): ServiceBinding {
  const binding = Reflect.get(env, name) as Partial<ServiceBinding> | null | undefined;
  if (typeof binding?.fetch === "function") return binding as ServiceBinding;
  throw new SettingError(`entry ${index + 1} of PUSH_BINDINGS is not a service binding of this Worker`);
}

function issuersOf({ TRUSTED_ISSUERS: value = "" }: Env): readonly TrustedIssuer[] {
  if (value === "") return [];
  let given: unknown = value;
  try {
    if (typeof value === "string") given = JSON.parse(value);
  } catch {
    throw new SettingError("TRUSTED_ISSUERS is not valid JSON"); // the parser's message quotes the text
  }
  const { data, error } = trustedIssuers.safeParse(given);
  if (error !== undefined) {
    const { path, message } = error.issues[0]!;
    const quotesGrant = path[3] === "allow";
    const problem = quotesGrant ? "must list grants as KIND:NAME:VERBS, such as config:shop:read" : message;
    throw new SettingError(`${["TRUSTED_ISSUERS", ...path].join(".")}: ${problem}`);
  }
  if (data.some(({ keys }) => keys !== undefined && !/^https?:/i.test(keys)))
    throw new SettingError("TRUSTED_ISSUERS: keys must be an https URL, because a Worker has no files");
  return data;
}

/** Returns a variable as text; null if it is not set or empty. */
function readVariable(env: Env, name: keyof Env): string | null {
  const value = env[name] ?? "";
  if (typeof value === "object") throw new SettingError(`${name} is a list or a table; expected a single value`);
  return value === "" ? null : String(value);
}

/** Not converted to text: `ADMIN_TOKEN = false` must not make "false" the token. */
function adminTokenOf(env: Env): string | null {
  if (typeof (env.ADMIN_TOKEN ?? "") !== "string") throw new SettingError("ADMIN_TOKEN is not text; put it in quotes, or remove it");
  return readVariable(env, "ADMIN_TOKEN");
}

/** Reads an array, or text with commas. */
function listOf(env: Env, name: keyof Env, otherwise = "*"): string[] {
  const items = [env[name] ?? otherwise].flat();
  if (items.some((item) => typeof item !== "string" && typeof item !== "number"))
    throw new SettingError(`${name} is invalid; expected a list of names, or text with commas between them`);
  return items
    .flatMap((item) => String(item).split(","))
    .map((one) => one.trim())
    .filter((one) => one !== "");
}

function suffixOf(text: string | null): string | null {
  const suffix = text?.toLowerCase() ?? null;
  return suffix === null || suffix.startsWith(".") ? suffix : `.${suffix}`;
}

function oneOf(env: Env, name: keyof Env, known: readonly string[]): string | null {
  const value = readVariable(env, name);
  if (value !== null && !known.includes(value)) throw new SettingError(`${name} is invalid; expected one of ${known.join(", ")}`);
  return value;
}

interface Limits {
  readonly from: number;
  readonly to: number;
  /** The default. */
  readonly otherwise: number;
}

/** Reads a duration, rounded up to whole seconds. The limits and a number without a unit are in seconds. */
function durationMs(env: Env, name: keyof Env, { from, to, otherwise }: Limits): number {
  const value = readVariable(env, name);
  const seconds = value === null ? otherwise : Math.ceil(Math.round(parseDuration(value, "s") ?? Number.NaN) / 1_000);
  if (seconds >= from && seconds <= to) return seconds * 1_000;
  throw new SettingError(`${name} is invalid; expected from ${from} to ${to} seconds, or a duration such as 1h30m`);
}

function whole(env: Env, name: keyof Env, { from, to, otherwise }: Limits): number {
  const value = readVariable(env, name);
  if (value === null) return otherwise;
  const number = Number(value);
  if (/^\d+$/.test(value) && number >= from && number <= to) return number;
  throw new SettingError(`${name} is invalid; expected a whole number from ${from} to ${to}`);
}
