/**
 * Rate limits: each subject, such as an address, may take a limited number in a period, across all clients. What a subject has taken is one
 * small key, updated by compare-and-swap, which is deleted once it no longer matters.
 *
 *     /quorate/limits/<name>/.rule       {"limit", "per", "burst"}
 *     /quorate/limits/<name>/<subject>   {"tat", "part", "by", "under"}, on a lease that all subjects of the same slice of time share
 *
 * Time is the store's timestamp (../timestamps.ts), as estimated by the client.
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { QuorateError, errBadField, errConflict, errPermissionDenied, isQuorateError, isReason } from "../../errors.ts";
import type { Compare, KeyValue, Operation, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { type DedupParts, deduplicate } from "../dedup.ts";
import { type RateResult, type Arrival, type Rate, type Rule, rateOf, refillMs, rescale, take } from "./gcra.ts";
import { extendSubjects } from "./limit-expiry.ts";
import { prefixOf, segmentOf } from "../names.ts";
import { declareSetting } from "../declare.ts";
import { type RecipeRetryOptions, commit, readKeys } from "../retry.ts";
import { deleteOp, foundAt, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type HostWithLeasePolicy, type SharedLease, isShorterLease, sharedLeaseFor, withSharedLease } from "../session/shared-lease.ts";
import { objectIn, storedIn } from "../stored.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { planWrite } from "../plan-write.ts";
import { storedMs, withUnit } from "../durations.ts";
import { timestampMs } from "../timestamps.ts";

const KIND = "limits";
/** How long a client that runs this recipe itself competes with others, unless it has a deadline. */
const CONTENTION_MS = 5_000;
const CONTENDED_RETRY_MS = 100;
/** A timestamp further in the future than this came from a wrong clock, and is not waited for. */
const SKEW_MS_MAX = 1_000;

export interface TakeOptions extends RecipeRetryOptions, OnceOptions {
  /** Tokens to take. Default 1. */
  n?: number | undefined;
  /** Reserve up to this many tokens, if available. They can be spent without further requests. */
  reserve?: number | undefined;
  /** Rule to apply. Default: the one that was set for the name. */
  rule?: Rule | undefined;
}

/** The result of `takeFromLimit`: whether the request is allowed, and what is left of the limit. */
export interface Taken extends RateResult {
  /** `limit` of the rule that was applied. */
  limit: number;
  /** True if other clients prevented a decision until the deadline. Only with etcd. */
  contended: boolean;
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/**
 * Takes tokens from a subject's rate limit. If too few are left, none is taken, and the result says when to retry.
 *
 * If a response is lost, the request is retried. If other calls came in between, the tokens may then be counted twice, but are never
 * undercounted. With an `idempotencyKey`, they are counted exactly once.
 * @throws QuorateError `conflict` if there is no rule; `badField`
 */
export function takeFromLimit(context: RecipeContext, name: string, subject: string, options: TakeOptions = {}): Promise<Taken> {
  return takeOne(context, name, subject, options, { competeUntil: options.until ?? context.host.monotonicMs() + CONTENTION_MS });
}

/** @internal Like `takeFromLimit`, with the policy of the caller. */
export async function takeOne(
  context: RecipeContext,
  name: string,
  subject: string,
  options: TakeOptions,
  policy: TakePolicy,
): Promise<Taken> {
  const { n = 1, reserve, signal } = options;
  // A client's store would send the key with each transaction, and refuse the second one as a different request.
  const { idempotencyKey: key, ...retryOptions } = options;
  const rate = options.rule === undefined ? undefined : rateOf(options.rule);
  const request = [subject, options.n, reserve, rate];
  subjectKey(name, subject); // refuses a bad name before a lease is granted
  return deduplicate(context, { kind: KIND, name, key, request, signal }, async (parts) => {
    const records = ([one]: readonly Verdict[]) => (isAllowed(one!) ? parts.record(utf8Encode(JSON.stringify(one))) : []);
    const demands = { ...policy, rate, demands: [{ subject, n, reserve }], records, dedup: parts };
    const { verdicts, revision } = await takeAll(context, name, demands, retryOptions);
    const verdict = verdicts[0]!;
    if (verdict instanceof QuorateError) throw verdict;
    return { ...verdict, revision };
  });
}

/** @internal What one request wants to take. See `TakeOptions`. */
export interface Demand {
  readonly subject: string;
  readonly n: number;
  readonly reserve?: number | undefined;
}

/** @internal The decision about a demand, or why it is invalid. */
export type Verdict = Omit<Taken, "revision"> | QuorateError;

/** @internal What differs between a client and a member. */
export interface TakePolicy {
  /** From this time of the monotonic clock on, a lost race gives the result `contended`. Default: never. */
  readonly competeUntil?: number;
  /** Whether the caller may use a rule that differs from the stored one. Default: yes. */
  readonly mayOverride?: (() => Promise<boolean>) | undefined;
}

interface Demands extends TakePolicy {
  /** Default: the stored rule. */
  readonly rate: Rate | undefined;
  readonly demands: readonly Demand[];
  /** Returns what to add to the write. */
  readonly records: (verdicts: readonly Verdict[]) => readonly Operation[];
  /** Only for a single demand. */
  readonly dedup?: DedupParts;
}

/** The stored state of a subject. */
interface Usage extends Arrival {
  /** Random ID of the call that wrote it. */
  readonly by?: string;
  /** When it was written, and under which rule. Releases before 0.3 leave it out. */
  readonly under?: readonly [atMs: number, limit: number, perMs: number] | undefined;
}

/** The new state of a subject. */
interface Change {
  readonly key: Bytes;
  readonly next: Usage;
}

interface Decided extends AsOf {
  readonly verdicts: readonly Verdict[];
  /** The transaction that makes the verdicts valid, if they need one. */
  readonly write?: {
    readonly compare: readonly Compare[];
    readonly records: readonly Operation[];
    /** Empty if all were refused, and only that is recorded. */
    readonly changes: readonly Change[];
    readonly needed: SharedLease;
  };
}

/** The keys that a decision reads. */
interface Keys {
  readonly rule: Bytes;
  /** Each with the positions of its demands. */
  readonly subjects: ReadonlyMap<Bytes, readonly number[]>;
}

/**
 * @internal Decides several demands with at most one write, those of a subject in order.
 * @throws QuorateError as `takeFromLimit`; `permissionDenied`
 */
export async function takeAll(
  context: RecipeContext,
  name: string,
  wanted: Demands,
  options: RecipeRetryOptions = {},
): Promise<AsOf & { readonly verdicts: readonly Verdict[] }> {
  const host: HostWithLeasePolicy = context.host;
  const keys = keysOf(name, wanted.demands);
  const by = [...host.randomBytes(6)].map((byte) => byte.toString(36)).join("");
  const reads = [...[...keys.subjects.keys(), keys.rule].map((key) => rangeOp(oneKey(key))), ...(wanted.dedup?.reads ?? [])];
  const plan = (seen: TxnResult & AsOf): Promise<Decided> => decideFrom(context, keys, seen, wanted);
  let decided = await planWrite(context, { read: txnOf([], reads), plan, writes: ({ write }) => write !== undefined }, options);
  for (let hasLost = false; decided.write !== undefined; hasLost = true) {
    const { verdicts, revision } = decided;
    const { compare, records, changes, needed } = decided.write;
    if (hasLost && host.monotonicMs() >= (wanted.competeUntil ?? Infinity)) return { verdicts: verdicts.map(asContended), revision };
    const send = (puts: Operation[]) => commit(context, txnOf(compare, [...puts, ...records], reads), options);
    const put = (lease: string) => send(changes.map(({ key, next }) => putOp(key, utf8Encode(JSON.stringify({ ...next, by })), lease)));
    let result: TxnResult & AsOf;
    try {
      result = await (changes.length === 0 ? send([]) : withSharedLease(context, host.leasePolicy?.choose(needed) ?? needed, put, options));
    } catch (error) {
      if (changes.length > 0 || !isReason(error, "noSpace")) throw error;
      return takeAll(context, name, { ...wanted, records: () => [] }, options); // a refusal needs no space
    }
    if (result.succeeded) return { verdicts, revision: result.revision };
    for (let at = 0; at < keys.subjects.size; at++) {
      const [kv] = foundAt(result, at);
      // The response of an earlier attempt was lost, and this is its result.
      if (kv !== undefined && objectIn(kv.value)?.["by"] === by) return { verdicts, revision: kv.modRevision };
    }
    decided = await plan(result);
  }
  return decided;
}

function keysOf(name: string, demands: readonly Demand[]): Keys {
  const subjects = new Map<Bytes, number[]>();
  for (const [at, { subject }] of demands.entries()) {
    const key = subjectKey(name, subject);
    if (subjects.get(key)?.push(at) === undefined) subjects.set(key, [at]);
  }
  return { rule: ruleKey(name), subjects };
}

/** @param seen the subjects, the rule and the dedup record */
async function decideFrom(
  { host, store }: RecipeContext,
  keys: Keys,
  seen: TxnResult & AsOf,
  { rate: given, demands, records: recordsFor, dedup, mayOverride }: Demands,
): Promise<Decided> {
  const [ruleKv] = foundAt(seen, keys.subjects.size);
  const recorded = dedup?.recorded(foundAt(seen, keys.subjects.size + 1));
  if (recorded !== undefined) return { verdicts: [JSON.parse(recorded.result) as Verdict], revision: recorded.revision };
  const isOverride = given !== undefined && ruleKv !== undefined && !isStoredAs(given, ruleKv);
  if (isOverride && (await mayOverride?.()) === false) throw errPermissionDenied();
  const rate = given ?? rateIn(ruleKv);
  const needed = sharedLeaseFor(refillMs(rate));
  const now = Math.floor(timestampMs(host));
  const verdicts = Array<Verdict>(demands.length);
  const changes: Change[] = [];
  const compare: Compare[] = [];
  let index = 0;
  for (const [key, positions] of keys.subjects) {
    const [kv] = foundAt(seen, index++);
    const expiresEarly = kv !== undefined && isShorterLease(kv.lease, needed);
    const own = positions.map((at) => demands[at]!);
    const { next, verdicts: decided } = decideEach(rate, arrivalIn(kv), now, own, expiresEarly);
    positions.forEach((at, nth) => (verdicts[at] = decided[nth]!));
    if (next !== null) changes.push({ key, next });
    compare.push(modifiedAt(key, kv?.modRevision ?? 0));
  }
  const { revision } = seen;
  // The API would record each refusal anyway, with a log entry. One transaction records them all, and replaces the linearizable read.
  const records = changes.length > 0 || demands.length > 1 || store.isReplica === true ? recordsFor(verdicts) : [];
  if (changes.length === 0 && records.length === 0) return { verdicts, revision };
  compare.push(...(dedup?.compare ?? []));
  if (given === undefined || mayOverride !== undefined) compare.push(modifiedAt(keys.rule, ruleKv?.modRevision ?? 0));
  return { verdicts, revision, write: { compare, records, changes, needed } };
}

/** A malformed rule is no error here, because a request with a rule of its own does not need it. */
function isStoredAs({ limit, perMs, burst }: Rate, rule: KeyValue): boolean {
  const stored = objectIn(rule.value);
  return stored?.["limit"] === limit && stored["per"] === perMs && stored["burst"] === burst;
}

function isAllowed(verdict: Verdict): boolean {
  return !(verdict instanceof QuorateError) && verdict.ok;
}

function asContended(verdict: Verdict): Verdict {
  return verdict instanceof QuorateError ? verdict : { ...verdict, ok: false, taken: 0, retryAfterMs: CONTENDED_RETRY_MS, contended: true };
}

/** `next` is what to store after all of them, if anything. */
function decideEach(
  rate: Rate,
  last: Usage | undefined,
  now: number,
  demands: readonly Demand[],
  expiresEarly: boolean,
): { readonly verdicts: readonly Verdict[]; readonly next: Usage | null } {
  let next: Usage | null = null;
  const verdicts = demands.map(({ n, reserve = n }): Verdict => {
    try {
      const { next: after, ok, taken, remaining, retryAfterMs, resetMs } = decide(rate, next ?? last, now, { n, reserve }, expiresEarly);
      next = after ?? next;
      return { ok, taken, remaining, retryAfterMs, resetMs, limit: rate.limit, contended: false };
    } catch (error) {
      if (error instanceof QuorateError) return error;
      throw error;
    }
  });
  return { verdicts, next };
}

/**
 * Decides by the current rule, whichever rule and clock the subject was last written with. `next` is what to store, if anything.
 * @param expiresEarly whether the subject's lease is too short for this rule, so that even a refusal must store it again
 */
export function decide(
  rate: Rate,
  last: Usage | undefined,
  now: number,
  { n, reserve }: { readonly n: number; readonly reserve: number },
  expiresEarly = false,
): RateResult & { readonly next: Usage | null } {
  const known = last?.under !== undefined && last.under[0] <= now + SKEW_MS_MAX ? last.under : undefined;
  const [writtenMs, limit, perMs] = known ?? [now, rate.limit, rate.perMs];
  const arrival = last && rescale(last, writtenMs, { limit, perMs }, rate);
  const atMs = Math.max(now, writtenMs);
  const { next, ...answer } = take(rate, arrival, atMs, n, reserve);
  const under = [atMs, rate.limit, rate.perMs] as const;
  if (next !== null) return { ...answer, next: { ...next, under } };
  // A capped arrival time must be stored. Otherwise the retry would be capped again, and refused with the same `retryAfterMs`.
  const isCapped = known === undefined && last !== undefined && arrival !== undefined && arrival.tat < last.tat;
  const mustStore = arrival !== undefined && (isCapped || expiresEarly);
  return { ...answer, retryAfterMs: answer.retryAfterMs + atMs - now, next: mustStore ? { ...arrival, under } : null };
}

/**
 * Sets the rule of a name, at once for all subjects. If it refills more slowly than the previous rule, the state of every subject is kept
 * for longer, which takes one write for each 50 subjects.
 * @returns the revision of its last change
 * @throws QuorateError `badField`
 */
export async function setLimit(context: RecipeContext, name: string, rule: Rule, options: CallOptions = {}): Promise<AsOf> {
  refuseUnknown("limiter.setRule", options, ["signal"]);
  refuseUnknownInRule(rule);
  const rate = rateOf(rule);
  const value = utf8Encode(JSON.stringify({ limit: rate.limit, per: rate.perMs, burst: rate.burst }));
  const needed = sharedLeaseFor(refillMs(rate));
  // Before the rule is stored, so that the retry of an interrupted call continues the work.
  const hasExtended = await extendIfSlower(context, name, needed, options);
  const revision = await declareSetting(context, ruleKey(name), value, options);
  try {
    // Subjects that have taken in the meantime got the lease of the old rule.
    if (hasExtended) await extendSubjects(context, prefixOf(KIND, name), needed, options);
  } catch (error) {
    // The rule is stored, so the call has not failed. The next request of such a subject extends it too.
    if (!isQuorateError(error)) throw error;
  }
  return { revision };
}

/** Extends the subjects, unless the stored rule already keeps them for long enough. Returns whether it did. */
async function extendIfSlower(context: RecipeContext, name: string, needed: SharedLease, options: CallOptions): Promise<boolean> {
  try {
    const stored = await limitRule(context, name, { signal: options.signal });
    if (stored !== null && sharedLeaseFor(refillMs(stored.rate)).keepMs >= needed.keepMs) return false;
    await extendSubjects(context, prefixOf(KIND, name), needed, options);
    return true;
  } catch (error) {
    // A role that may only write the rule can still set it, and a malformed rule can be replaced.
    if (isReason(error, "permissionDenied") || isReason(error, "conflict") || isReason(error, "badField")) return false;
    throw error;
  }
}

/** Reads the rule of a name; null if there is none. `changed` is the revision at which it was set. */
export async function limitRule(
  context: RecipeContext,
  name: string,
  options: ReadOptions = {},
): Promise<(AsOf & { rate: Rate; changed: number }) | null> {
  refuseUnknown("limitRule", options, ["signal", "serializable", "minRevision"]);
  const { kvs, revision } = await readKeys(context, readOf(oneKey(ruleKey(name))), options);
  const [kv] = kvs;
  return kv === undefined ? null : { rate: rateIn(kv), changed: kv.modRevision, revision };
}

/** Makes the whole burst of a subject available again. */
export async function resetLimit(context: RecipeContext, name: string, subject: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("limiter.reset", options, ["signal"]);
  await commit(context, txnOf([], [deleteOp(oneKey(subjectKey(name, subject))), ...recordOps(context)]), options);
}

/** Refuses fields that a rule does not have. @throws QuorateError `badField` */
export function refuseUnknownInRule(rule: Rule | undefined): void {
  refuseUnknown("the rule of a rate limit", rule, ["limit", "per", "burst"]);
}

/** The key of the rule of a name. */
export function ruleKey(name: string): Bytes {
  return ascii(`${prefixOf(KIND, name)}.rule`);
}

/** The key of a subject must differ from that of the rule. */
export function subjectKey(name: string, subject: string): Bytes {
  return ascii(prefixOf(KIND, name) + segmentOf(subject, "subject").replace(/^\./, "%2E"));
}

/** Parses the key of a subject. @throws QuorateError `conflict` if another program wrote it */
export function arrivalIn(kv: KeyValue | undefined): Usage | undefined {
  if (kv === undefined) return undefined;
  const usage = storedIn<Usage>(kv, "the data of a limit", ["tat", "part"]);
  const { under } = usage;
  const isValid = Array.isArray(under) && under.length === 3 && under.every((one) => Number.isSafeInteger(one) && one > 0);
  return isValid ? usage : { ...usage, under: undefined };
}

/** Parses the key of a rule. @throws QuorateError `conflict` if there is none */
export function rateIn(kv: KeyValue | undefined): Rate {
  if (kv === undefined) throw errConflict("this limit has no rule: set one, or send one with the request");
  const { limit, per, burst } = storedIn<{ limit: number; per: number; burst: number }>(kv, "the data of a limit", [
    "limit",
    "per",
    "burst",
  ]);
  return rateOf({ limit, per: withUnit(storedMs(per, "per")), burst });
}

/** @throws QuorateError `badField` unless it is a whole number above 0 */
export function checkCount(count: number, field: string): number {
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw errBadField(field, `${field} must be a whole number above 0; it is ${count}`);
}
