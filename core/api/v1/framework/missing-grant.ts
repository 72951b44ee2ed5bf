/**
 * Names the grant that a refused request lacks, such as `queues:mail:take`. This only explains a refusal, and never decides one.
 *
 * The grant is derived from the request, not from the check that failed. That check is often a read that precedes the write, and its key
 * may be one that the caller must not learn, such as another key of a lease.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { QuorateError, errPermissionDenied, isReason } from "../../../errors.ts";
import { sourceGrant } from "../../../leader/subscription-state.ts";
import { type Source, rangeOfSource } from "../../../recipes/push/subscription.ts";
import { keysUnder, oneKey } from "../../../recipes/requests.ts";
import { touchTxn } from "../../../store/auth/touched-keys.ts";
import type { KeyRange, TxnRequest } from "../../../store/command.ts";
import { type Entry, accessesOf, commonOf, entryPermits, parseEntry, textsOf } from "../../../tokens/entry.ts";
import { KINDS, type Need } from "../../../tokens/verbs.ts";
import { changesOf } from "../../../access/scoped-changes.ts";
import { type ConditionHeaders, conditionsOf } from "./conditions.ts";
import type { Call, Operation } from "./operation.ts";
import { messageOf } from "./wire.ts";

type RefusedCall = Pick<Call, "caller" | "services" | "params" | "query" | "headers" | "body">;

/** An access that a request needs, with the grant that allows it if the request itself says which. */
type Requirement = readonly [need: Need, range: KeyRange, grant?: Entry];

/** The verbs of routes. All others need the last verb of their kind, which is `manage` or the only one that writes. */
const ROUTE_VERBS: readonly (readonly [route: RegExp, verb: string])[] = [
  [/^GET queues\/target\/(secret|check)$/, "manage"],
  [/^GET /, "read"],
  [/^POST queues(\/batch)?$/, "put"],
  [/^POST (queues\/(take|ack|nack|extend)$|limits)/, "take"],
  [/ config\/rollout/, "acknowledge"],
  [/^POST topics$| config(\/rollback|\/\{key\})?$/, "publish"],
  [/ topics\/cursors/, "consume"],
  [/^PUT tasks$/, "direct"],
  [/ tasks\/workers/, "report"],
  [/^POST semaphores$| semaphores\/\{lease\}/, "acquire"],
  [/^POST elections$| elections\/\{lease\}/, "campaign"],
  [/^PUT barriers/, "close"],
  [/^POST counters/, "add"],
];

/**
 * Adds the first missing grant to a plain "permission denied", in its message and as `grant`.
 * @returns the same error if it is another one, or if no grant explains it
 */
export function withMissingGrant(error: unknown, call: RefusedCall, refused: Operation | TxnRequest): unknown {
  const { auth } = call.services.member.store;
  const { user, scope } = call.caller;
  if (!isReason(error, "permissionDenied") || error.message !== errPermissionDenied().message || !user) return error;
  try {
    const own = "path" in refused ? routeRequirements(refused, call) : txnRequirements(refused);
    const all = [...own, ...headerRequirements(call)];
    // Writes come first, because a recipe's verb also allows its reads.
    for (const [need, range, entry] of [...all.filter(([one]) => one !== "read"), ...all.filter(([one]) => one === "read")]) {
      const isInRoles = auth.permits(user, need, range);
      if (isInRoles && scope?.permits(need, range) !== false) continue;
      const grant = textsOf(entry ?? findGrant(need, range))[0]!;
      const who = isInRoles ? "the token lacks" : `the roles of the user ${JSON.stringify(user)} lack`;
      return new QuorateError(error.code, error.reason, `${error.message}: ${who} the grant ${grant}`, { ...error.details, grant });
    }
  } catch (cause) {
    if (!isReason(cause, "badField")) throw cause; // a malformed name or header has no grant, and the refusal stands
  }
  return error;
}

function routeRequirements({ method, path }: Operation, { params, query, body }: RefusedCall): Requirement[] {
  const [, , kind = "", , ...rest] = path.split("/");
  const [name] = Object.values(params as Record<string, string>);
  if (name === undefined) return [];
  if (path.endsWith("/{key*}")) {
    const isPrefix = method === "POST" || (query as { readonly prefix?: boolean }).prefix === true;
    const need = method === "GET" ? "read" : method === "DELETE" ? "delete" : method === "POST" ? "append" : "put";
    return [[need, (isPrefix ? keysUnder : oneKey)(name as Bytes)]];
  }
  if (kind === "registrations") {
    const registry = (body ?? query) as { readonly kind: string; readonly name: string };
    return verbRequirements(registry.kind, registry.name, lastVerbOf(registry.kind));
  }
  if (kind.endsWith("-services")) return verbRequirements("services", name, "register");
  if (KINDS[kind] === undefined) return [];
  const route = `${method} ${[kind, ...rest].join("/")}`;
  const verb = ROUTE_VERBS.find(([pattern]) => pattern.test(route))?.[1] ?? lastVerbOf(kind);
  const isDeclaration = /^PUT (schedules|subscriptions|queues\/target)$/.test(route);
  return [...verbRequirements(kind, name, verb), ...(isDeclaration ? declarationRequirements(kind, name, body as Declaration) : [])];
}

/** The body of a request that declares a schedule, a subscription or a push target. */
interface Declaration {
  readonly queue?: string;
  readonly source?: Source;
  readonly target?: { readonly service?: string };
  readonly service?: string;
}

/** A declaration also needs the permissions that it will run with. */
function declarationRequirements(kind: string, name: string, body: Declaration): Requirement[] {
  const { queue = name, source } = body;
  const target = kind === "queues" ? body : body.target;
  const found = verbRequirements("queues", queue, target === undefined ? "put" : "manage");
  if (target?.service !== undefined) found.push(...verbRequirements("services", target.service, "read"));
  if (source !== undefined) found.push(["read", rangeOfSource(source), parseEntry(sourceGrant(source))]);
  return found;
}

const lastVerbOf = (kind: string): string => Object.keys(KINDS[kind]!.verbs).at(-1)!;

function verbRequirements(kind: string, name: string, verb: string): Requirement[] {
  const entry = recipeEntry(kind, encodeURIComponent(name), verb);
  return accessesOf(entry).map(([need, range]) => [need, range, entry]);
}

function txnRequirements(txn: TxnRequest): Requirement[] {
  const queues = new Set(txn.success.flatMap((one) => messageOf(one)?.queue ?? []));
  const found = [...queues].flatMap((queue) => verbRequirements("queues", queue, "put"));
  touchTxn({ ...txn, success: txn.success.filter((one) => !messageOf(one)) }, (need, range, by, compare) => {
    if (range.key.startsWith("/quorate/dedup/")) return; // allowed by the grant of the recipe
    for (const one of need === "read" ? [need] : changesOf(by, compare)) found.push([one, range]);
  });
  return found;
}

/** What `Quorate-Ack`, `Quorate-Guard` and `If-Match` add to a write. */
function headerRequirements({ headers, params, services }: RefusedCall): Requirement[] {
  const { key = EMPTY, ...others } = params as { readonly key?: Bytes };
  if (Object.keys(others).length > 0) return []; // the conditions of a recipe are on its own keys
  const { compares, beside } = conditionsOf({ ...(headers as ConditionHeaders), "if-none-match": undefined }, key, services.host.clockMs);
  return txnRequirements({ compare: compares, success: beside, failure: [] });
}

/** The weakest verb of the recipe that owns the keys, or else a grant for the keys themselves. */
function findGrant(need: Need, range: KeyRange): Entry {
  const common = commonOf(range);
  const [, folder, segment] = /^\/quorate\/([^/]+)\/([^/]*)/.exec(common.text) ?? [];
  const entries = Object.entries(KINDS)
    .filter(([, { at, also = at }]) => folder === at || folder === also)
    .flatMap(([kind, { verbs }]) => Object.keys(verbs).map((verb) => recipeEntry(kind, segment!, verb)));
  const forKeys = { kind: "kv", name: common.text, isWild: !common.isKey, verbs: [need === "read" ? "read" : "write"] };
  return entries.find((entry) => entryPermits(entry, need, common)) ?? forKeys;
}

/** @param segment the percent-encoded name; empty for all names */
function recipeEntry(kind: string, segment: string, verb: string): Entry {
  return parseEntry(`${kind}:${segment.replaceAll("*", "%2A") || "*"}:${verb}`);
}
