/**
 * Names the grants that a refused request lacks, such as `queues:mail:take`. This only explains a refusal, and never decides one.
 *
 * They are derived from the request, not from the check that failed. That check is often a read that precedes the write, and its key
 * may be one that the caller must not learn, such as another key of a lease.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { QuorateError, errPermissionDenied, isReason } from "../../../errors.ts";
import { sourceGrant } from "../../../leader/subscription-state.ts";
import { type Source, rangeOfSource } from "../../../recipes/push/subscription.ts";
import { targetKey } from "../../../recipes/push/target-keys.ts";
import { type Gate, watchedBy } from "../../../recipes/queues/queue-gate.ts";
import { scheduleKey } from "../../../recipes/queues/schedule.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { objectIn } from "../../../recipes/stored.ts";
import { touchTxn } from "../../../store/auth/touched-keys.ts";
import type { KeyRange, TxnRequest } from "../../../store/command.ts";
import { type Entry, accessesOf, commonOf, entryPermits, parseEntry, textsOf } from "../../../tokens/entry.ts";
import { KINDS, type Need } from "../../../tokens/verbs.ts";
import { changesOf } from "../../../access/scoped-changes.ts";
import { type ConditionHeaders, conditionsOf } from "./conditions.ts";
import { GUARD } from "./guarded-store.ts";
import type { Call, Operation } from "./operation.ts";
import { type Keys, eventOf, isAddition, messageOf, rangeIn } from "./wire.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";

type RefusedCall = Pick<Call, "caller" | "services" | "params" | "query" | "headers" | "body" | "request">;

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

/** Routes that select keys by `key`, `prefix` or `from`. */
const KEY_ROUTES = /^\/v1\/(watch|history|deletions|diff|undo)$/;
/** A transaction can have thousands of keys. */
const GRANTS_MAX = 8;

/**
 * Adds the missing grants to the message of a plain "permission denied", and the first of them as `grant`.
 * @returns the same error if it is another one, or if no grant explains it
 */
export function withMissingGrant(error: unknown, call: RefusedCall, given: Operation | TxnRequest): unknown {
  if (!isReason(error, "permissionDenied") || error.message !== errPermissionDenied().message || !call.caller.user) return error;
  try {
    const refused = "path" in given && given.path === "/v1/txn" ? (call.body as TxnRequest) : given;
    const isRoute = "path" in refused;
    const own = isRoute ? routeRequirements(refused, call) : txnRequirements(refused);
    let missing = missingGrants(call, [...own, ...headerRequirements(call)]);
    if (missing.length === 0 && isRoute) missing = missingGrants(call, storedRequirements(refused, call));
    if (missing.length === 0) return error;
    const lacks = Array.from(new Set(missing.map(({ who }) => who)), (who) => {
      const grants = missing.filter((one) => one.who === who).map(({ grant }) => `the grant ${grant}`);
      return `${who} ${grants.join(" and ")}`;
    });
    const details = { ...error.details, grant: missing[0]!.grant };
    return new QuorateError(error.code, error.reason, `${error.message}: ${lacks.join(" and ")}`, details);
  } catch (cause) {
    if (!isReason(cause, "badField")) throw cause;
    return error; // a malformed name or header has no grant, and the refusal stands
  }
}

/** One grant for each key or name, with all verbs that it lacks. Those for writes come first. */
function missingGrants({ caller, services }: RefusedCall, all: readonly Requirement[]): { who: string; grant: string }[] {
  const { user, scope } = caller;
  const found = new Map<string, { who: string; verbs: Set<string> }>();
  for (const [need, range, given] of [...all.filter(([one]) => one !== "read"), ...all.filter(([one]) => one === "read")]) {
    const isInRoles = services.member.store.auth.permits(user ?? "", need, range);
    if (isInRoles && scope?.permits(need, range) !== false) continue;
    const entry = given ?? findGrant(need, range);
    const verb = entry.verbs[0]!;
    const head = textsOf(entry)[0]!.slice(0, -verb.length);
    const known = found.get(head);
    if (known === undefined) {
      if (found.size === GRANTS_MAX) break;
      const who = isInRoles ? "the token lacks" : `the roles of the user ${JSON.stringify(user)} lack`;
      found.set(head, { who, verbs: new Set([verb]) });
    } else if (entry.kind === "kv" || verb !== "read") known.verbs.add(verb); // a recipe's other verbs allow its reads
  }
  return Array.from(found, ([head, { who, verbs }]) => ({ who, grant: head + [...verbs].toSorted().join() }));
}

/** What a request needs because of what is stored. Only for a caller that meets the other requirements, and so may read that. */
function storedRequirements({ method, path }: Operation, { params, query, services }: RefusedCall): Requirement[] {
  const { name } = params as { readonly name: string };
  const stored = (key: Bytes): Record<string, unknown> =>
    objectIn(services.member.store.range(readOf(oneKey(key))).kvs[0]?.value ?? EMPTY) ?? {};
  const named = (kind: string, other: unknown, verb: string): Requirement[] =>
    typeof other === "string" ? verbRequirements(kind, other, verb) : [];
  switch (`${method} ${path}`) {
    case "POST /v1/limits/{name}/{subject}": // it overrides the stored rule
      return (query as { readonly limit?: number }).limit === undefined ? [] : named("limits", name, "manage");
    case "POST /v1/schedules/{name}/run":
      return named("queues", stored(scheduleKey(name))["queue"], "put");
    case "GET /v1/queues/{name}/target/check":
      return named("services", stored(targetKey(name))["service"], "read");
    default:
      return [];
  }
}

function routeRequirements({ method, path }: Operation, { params, query, body }: RefusedCall): Requirement[] {
  const [, , kind = "", , ...rest] = path.split("/");
  const [name] = Object.values(params as Record<string, string>);
  if (KEY_ROUTES.test(path)) {
    const keys = (body ?? query) as Keys;
    if ((keys.key ?? keys.prefix ?? keys.from) === undefined) return []; // a guard can be refused before the keys are checked
    const range = rangeIn(keys);
    return (method === "GET" ? (["read"] as const) : (["put", "delete", "read"] as const)).map((need) => [need, range]);
  }
  if (path === "/v1/services" || path === "/v3/discovery:endpoints") {
    const { resource_names: names = [] } = (body ?? {}) as { readonly resource_names?: readonly string[] };
    return (names.length > 0 ? names : [""]).flatMap((one) => verbRequirements("services", one, "read"));
  }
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
  const reads = ((query as { readonly read?: readonly Bytes[] } | undefined)?.read ?? []).map((key): Requirement => ["read", oneKey(key)]);
  const isDeclaration = /^PUT (schedules|subscriptions|queues\/target)$/.test(route);
  return [
    ...verbRequirements(kind, name, verb),
    ...(isDeclaration ? declarationRequirements(kind, name, body as Declaration) : []),
    ...(route === "PUT queues/condition" ? conditionRequirements(body as Gate) : []),
    ...reads,
  ];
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

function conditionRequirements(gate: Gate): Requirement[] {
  const watched = watchedBy(gate);
  return watched === undefined ? [] : [["read", watched]];
}

const lastVerbOf = (kind: string): string => Object.keys(KINDS[kind]!.verbs).at(-1)!;

function verbRequirements(kind: string, name: string, verb: string): Requirement[] {
  const entry = recipeEntry(kind, encodeURIComponent(name), verb);
  return accessesOf(entry).map(([need, range]) => [need, range, entry]);
}

function txnRequirements(txn: TxnRequest): Requirement[] {
  const queues = new Set(txn.success.flatMap((one) => messageOf(one)?.queue ?? []));
  const found = [...queues].flatMap((queue) => verbRequirements("queues", queue, "put"));
  for (const { topic } of txn.success.flatMap((one) => eventOf(one) ?? [])) found.push(...verbRequirements("topics", topic, "publish"));
  touchTxn({ ...txn, success: txn.success.filter((one) => !isAddition(one)) }, (need, range, by, compare) => {
    if (range.key.startsWith("/quorate/dedup/")) return; // allowed by the grant of the recipe
    for (const one of need === "read" ? [need] : changesOf(by, compare)) found.push([one, range]);
  });
  return found;
}

/** What `Quorate-Ack`, `Quorate-Guard`, `If-Match` and `If-None-Match` add to a write. */
function headerRequirements({ headers, params, request, services }: RefusedCall): Requirement[] {
  if (request.method === "GET" || request.method === "HEAD") return [];
  const { key = EMPTY, ...others } = params as { readonly key?: Bytes };
  const isRecipe = Object.keys(others).length > 0; // its conditions are on its own keys
  const given = { ...(!isRecipe && (headers as ConditionHeaders)), [GUARD]: request.header(GUARD) };
  const { compares, beside } = conditionsOf(given, key, () => timestampMs(services.host));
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
