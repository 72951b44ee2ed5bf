/**
 * The requests and replies of `/admin/namespaces`, which are the same on every runtime. Each runtime checks the permission and keeps the
 * namespaces in its own way.
 */
import { QuorateError, errBadField, errMethodNotAllowed } from "../../errors.ts";
import type { Alarm } from "../../store/command.ts";
import { leaseUsage } from "../../store/lease/lease-capacity.ts";
import { LIMIT_NAMES, type LimitName, type NamespaceLimits } from "../../store/namespace-limits.ts";
import type { NamespaceChange } from "../../store/namespace-change.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import type { AuditRecord } from "../../access/audited-member.ts";
import type { Failures } from "../../health/count-failures.ts";

export const NAMESPACES_PATH = "/admin/namespaces";
/** Maximum number of namespaces in a reply. */
const PAGE_MAX = 1_000;
/** Maximum length of the JSON body of a `PUT`. */
const BODY_CHARS_MAX = 1_024;
/** Leaves room for the revisions that follow. */
const REVISION_MAX = 10 ** 15;

/** A namespace and what it uses. */
export interface NamespaceStatus {
  readonly name: string;
  readonly revision: number;
  readonly compactedRevision: number;
  readonly keys: number;
  readonly leases: number;
  /** Those that count against `maxLeases`: not those of revocations, or those that recipes share. */
  readonly countedLeases?: number;
  /** Open watches on the member that replies. */
  readonly watches: number;
  readonly bytes: number;
  readonly bytesInUse: number;
  /** null if the namespace shares its files with others. */
  readonly diskBytes: number | null;
  /** The quota that applies, whether it is set for this namespace or not. */
  readonly quotaBytes: number;
  readonly limits: NamespaceLimits;
  /** Whether the namespace checks the permissions of its own users. */
  readonly authEnabled: boolean;
  /** Whether those users can sign in with their passwords. On members, an app leaves its logins to the default store. */
  readonly ownLogins: boolean;
  readonly appliedIndex: number;
  readonly alarms: readonly Alarm[];
  readonly problems: readonly string[];
}

/** An entry of the list. Workers list only `name` and `since`, because anything else would wake every namespace. */
export interface ListedNamespace extends Partial<NamespaceStatus> {
  readonly name: string;
  /** Time of creation, in ISO 8601. null if it was not recorded. */
  readonly since: string | null;
  /** Only with `?failures`, and from a member that serves namespaces. */
  readonly failures?: Failures;
}

/** The reply to `GET /admin/namespaces`, in the order of the names. */
export interface NamespacePage {
  readonly namespaces: readonly ListedNamespace[];
  readonly more: boolean;
}

/** The reply to `DELETE /admin/namespaces/NAME`. */
export interface DeletedNamespace {
  readonly name: string;
  /** Its last revision. A later namespace of this name begins above it. */
  readonly revision: number;
}

/** Describes a namespace. @param host what the store itself does not know */
export function namespaceStatus(
  store: StateMachine,
  { name, ...host }: Pick<NamespaceStatus, "name" | "ownLogins" | "diskBytes" | "quotaBytes" | "appliedIndex" | "problems">,
): NamespaceStatus {
  return {
    name,
    revision: store.revision,
    compactedRevision: store.compactedRevision,
    keys: store.keyCount(),
    leases: store.leaseCount(),
    countedLeases: leaseUsage([store]).counted,
    watches: store.watchCount.usage.used,
    bytes: store.sizeBytes(),
    bytesInUse: store.sizeInUseBytes(),
    limits: store.limits,
    authEnabled: store.auth.enabled,
    alarms: store.alarms(),
    ...host,
  };
}

/** The parts of a request that are read here. */
export interface AdminRequest {
  readonly method: string;
  /** Without the question mark. */
  readonly query: string;
  readonly body: string;
}

/** Parses a request for the list. @throws QuorateError badField, methodNotAllowed */
export function readListRequest({ method, query }: Omit<AdminRequest, "body">): { readonly after: string; readonly limit: number } {
  if (method !== "GET") throw errNotAllowed(method, "GET");
  const fields = new URLSearchParams(query);
  const limit = fields.get("limit") ?? String(PAGE_MAX);
  if (!/^[1-9]\d{0,3}$/.test(limit) || Number(limit) > PAGE_MAX)
    throw errBadField("limit", `limit: must be a whole number from 1 to ${PAGE_MAX}`);
  return { after: fields.get("after") ?? "", limit: Number(limit) };
}

/**
 * Parses a request for one namespace.
 * @param quotaBytesMax the largest quota that the runtime allows
 * @returns null for a request that only reads
 * @throws QuorateError badField, methodNotAllowed
 */
export function readChange(name: string, { method, query, body }: AdminRequest, quotaBytesMax: number): NamespaceChange | null {
  if (method === "GET") return null;
  if (method === "DELETE") return { op: "delete", name };
  if (method !== "PUT") throw errNotAllowed(method, "GET, PUT, DELETE");
  const only = new URLSearchParams(query).get("only");
  if (only !== null && only !== "create" && only !== "update") throw errBadField("only", 'only: must be "create" or "update"');
  const { minRevision, ...given } = objectIn(body);
  const limits: { [name in LimitName]?: number | null } = {};
  for (const [field, value] of Object.entries(given)) {
    const known = LIMIT_NAMES.find((one) => one === field);
    if (known === undefined) throw errBadField(field, `unknown field ${field}: the limits are ${LIMIT_NAMES.join(", ")}`);
    const min = known === "maxLeases" || known === "maxWatches" ? 0 : 1;
    limits[known] = value === null ? null : wholeOf(field, value, min, known === "quotaBytes" ? quotaBytesMax : Number.MAX_SAFE_INTEGER);
  }
  return {
    op: only ?? "put",
    name,
    limits,
    ...(minRevision === undefined ? {} : { minRevision: wholeOf("minRevision", minRevision, 1, REVISION_MAX) }),
  };
}

/** The part of an audit record that describes a change. */
export function auditedChange(change: NamespaceChange, existed: boolean): Pick<AuditRecord, "operation" | "subject"> {
  if (change.op === "delete") return { operation: "namespaceDelete" };
  const subject = Object.entries({ ...change.limits, minRevision: change.minRevision })
    .filter(([, value]) => value !== undefined)
    .map(([field, value]) => `${field}=${value ?? "none"}`)
    .join(" ");
  const isCreation = change.op === "create" || (change.op === "put" && !existed);
  return { operation: isCreation ? "namespaceCreate" : "namespaceLimits", ...(subject === "" ? {} : { subject }) };
}

/** The header that a refusal of these parsers needs. */
export const headersFor = ({ details: { allow } }: QuorateError): Record<string, string> => (typeof allow === "string" ? { allow } : {});

function errNotAllowed(method: string, allow: string): QuorateError {
  const { code, reason, message } = errMethodNotAllowed(method, allow);
  return new QuorateError(code, reason, message, { allow });
}

function objectIn(body: string): Record<string, unknown> {
  if (body.length > BODY_CHARS_MAX) throw errBadField("body", `the body is longer than ${BODY_CHARS_MAX} characters`);
  let parsed: unknown;
  try {
    parsed = body.trim() === "" ? {} : JSON.parse(body);
  } catch (error) {
    throw errBadField("body", `the body is not valid JSON: ${(error as Error).message}`);
  }
  if (typeof parsed === "object" && parsed !== null && !Array.isArray(parsed)) return parsed as Record<string, unknown>;
  throw errBadField("body", 'the body must be a JSON object, such as {"quotaBytes": 1000000}');
}

function wholeOf(field: string, value: unknown, min: number, max: number): number {
  if (Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max) return Number(value) + 0; // JSON cannot store -0
  throw errBadField(field, `${field}: must be a whole number from ${min} to ${max}`);
}
