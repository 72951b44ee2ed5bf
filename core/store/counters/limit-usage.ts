/**
 * What a subject of a rate limit has in use, and the decision about its next request. Since state-machine version 9, this is replicated
 * behaviour.
 *
 * A subject has one usage for each period, so that a limit per second does not refill a limit per day of the same name. The usage of the
 * stored rule follows that rule to a new period.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errConflict, errPermissionDenied, isQuorateError } from "../../errors.ts";
import type { KeyValue, TakeCommand } from "../command.ts";
import { errForeignValue } from "./foreign-value.ts";
import { type Arrival, type Rate, type RateResult, checkRate, rescale, take } from "./gcra.ts";

/** The tokens that a subject has in use under one rule. */
export interface Usage extends Arrival {
  /** When it was written, and under which rule. Keys of releases before 0.3 lack it. */
  readonly under?: readonly [atMs: number, limit: number, perMs: number] | undefined;
  /** Set if that rule came with the request, and no stored rule had its period. */
  readonly isOwn?: true | undefined;
}

/** The decision about a request. */
export interface Verdict extends RateResult {
  /** `limit` of the rule that was applied. */
  limit: number;
}

/** A verdict, and its effect. */
export interface TakePlan {
  readonly verdict: Verdict;
  readonly rate: Rate;
  /** All usages of the subject afterwards, beginning with that of `rate`; null if nothing changes. */
  readonly next: readonly Usage[] | null;
}

/** A usage that was written further in the future than this has a wrong clock as its source, and is not waited for. */
const SKEW_MS_MAX = 1_000;
/** Number of periods of one subject. A program that computes its period for each request would otherwise add one every time. */
const USAGES_MAX = 16;

/** The key of the rule that belongs to a subject. */
export const ruleKeyOf = (subjectKey: Bytes): Bytes => `${subjectKey.slice(0, subjectKey.lastIndexOf("/"))}/.rule` as Bytes;

/**
 * Decides a request by the current rule, whichever rule and clock the usages were written with.
 * @param rule the key of the stored rule
 * @throws QuorateError `conflict` if there is no rule; `permissionDenied` for a rule that may not override it; `badField`
 */
export function decideTake(command: TakeCommand, usages: readonly Usage[], rule: KeyValue | undefined, now: number): TakePlan {
  const rate = command.rate ?? rateIn(rule);
  const stored = command.rate === null ? rate : validRateIn(rule);
  const isStoredPeriod = stored?.perMs === rate.perMs;
  const isOverride = rule !== undefined && !(isStoredPeriod && stored.limit === rate.limit && stored.burst === rate.burst);
  if (isOverride && !command.mayOverride) throw errPermissionDenied();

  const counts = (usage: Usage): boolean => countsUnder(usage, rate, isStoredPeriod);
  const { arrival, atMs, isCapped } = arrivalUnder(usages.filter(counts), rate, now);
  const { ok, taken, remaining, retryAfterMs, resetMs, next } = take(rate, arrival, atMs, command.n, command.reserve);
  const verdict = { ok, taken, remaining, retryAfterMs: ok ? 0 : retryAfterMs + atMs - now, resetMs, limit: rate.limit };
  // A capped arrival time must be stored. Otherwise the retry would be capped again, and refused with the same `retryAfterMs`.
  const changed = next ?? (isCapped ? arrival : undefined);
  if (changed === undefined) return { verdict, rate, next: null };

  const under = [atMs, rate.limit, rate.perMs] as const;
  const written: Usage = { tat: changed.tat, part: changed.part, under, isOwn: isStoredPeriod ? undefined : true };
  const others = usages.filter((usage) => !counts(usage) && (usage.isOwn !== true || usage.tat >= now));
  return { verdict, rate, next: [written, ...others.sort((a, b) => b.tat - a.tat).slice(0, USAGES_MAX - 1)] };
}

function countsUnder({ under, isOwn }: Usage, rate: Rate, isStoredPeriod: boolean): boolean {
  return under === undefined || under[2] === rate.perMs || (isStoredPeriod && isOwn !== true);
}

/** The latest arrival time of some usages under a rule, and the time at which to decide, which is not before any of them. */
function arrivalUnder(
  usages: readonly Usage[],
  rate: Rate,
  now: number,
): { readonly arrival: Arrival | undefined; readonly atMs: number; readonly isCapped: boolean } {
  let arrival: Arrival | undefined;
  let [atMs, isCapped] = [now, false];
  for (const usage of usages) {
    const known = usage.under !== undefined && usage.under[0] <= now + SKEW_MS_MAX ? usage.under : undefined;
    const [writtenMs, limit, perMs] = known ?? [now, rate.limit, rate.perMs];
    const one = rescale(usage, writtenMs, { limit, perMs }, rate);
    if (arrival === undefined || (one.tat - arrival.tat || one.part - arrival.part) > 0) arrival = one;
    atMs = Math.max(atMs, writtenMs);
    isCapped ||= known === undefined && one.tat < usage.tat;
  }
  return { arrival, atMs, isCapped };
}

/** When all tokens are back, also by a stored rule that has become slower since they were taken. */
export function refilledAt(usages: readonly Usage[], rule: KeyValue | undefined, now: number): number {
  const stored = validRateIn(rule);
  const counted = stored === undefined ? [] : usages.filter((usage) => countsUnder(usage, stored, true));
  const byStored = (stored && arrivalUnder(counted, stored, now).arrival?.tat) ?? 0;
  return Math.max(byStored, ...usages.map(({ tat }) => tat));
}

/** Encodes usages for the table of subjects: `tat,part,atMs,limit,perMs,isOwn` of each, all separated by commas. */
export function formatUsages(usages: readonly Usage[]): Bytes {
  const numbers: number[] = [];
  for (const { tat, part, under, isOwn } of usages) numbers.push(tat, part, ...under!, isOwn === true ? 1 : 0);
  return numbers.join() as Bytes;
}

/** Reverses `formatUsages`. */
export function parseUsages(text: Bytes): Usage[] {
  const numbers = text.split(",").map(Number);
  const usages: Usage[] = [];
  while (numbers.length > 0) {
    const [tat, part, atMs, limit, perMs, isOwn] = numbers.splice(0, 6) as [number, number, number, number, number, number];
    usages.push({ tat, part, under: [atMs, limit, perMs], isOwn: isOwn === 1 ? true : undefined });
  }
  return usages;
}

/**
 * Reads the key in which state-machine versions before 9 keep a subject: a usage as JSON, with those of other periods in `others`.
 * @throws QuorateError `conflict` if another program wrote it
 */
export function usagesIn(kv: KeyValue | undefined): Usage[] {
  if (kv === undefined) return [];
  const first = fieldsIn(kv);
  const others: unknown[] = Array.isArray(first["others"]) ? first["others"] : [];
  return [first, ...others].map((fields) => {
    const { tat, part, under, isOwn } = checkIntegers(kv, fields, ["tat", "part"]) as Record<"tat" | "part", number> & Fields;
    const isKnown = Array.isArray(under) && under.length === 3 && under.every((one) => Number.isSafeInteger(one) && one > 0);
    return { tat, part, under: isKnown ? (under as unknown as Usage["under"]) : undefined, isOwn: isOwn === true ? true : undefined };
  });
}

/** Parses the key of a rule. @throws QuorateError `conflict` if there is none, or it is malformed; `badField` */
export function rateIn(kv: KeyValue | undefined): Rate {
  if (kv === undefined) throw errConflict("this limit has no rule: set one, or send one with the request");
  const { limit, per, burst } = checkIntegers(kv, fieldsIn(kv), ["limit", "per", "burst"]) as Record<"limit" | "per" | "burst", number>;
  return checkRate({ limit, perMs: per, burst }, per);
}

/** A malformed rule is no error for a request with a rule of its own. */
function validRateIn(kv: KeyValue | undefined): Rate | undefined {
  try {
    return kv && rateIn(kv);
  } catch (error) {
    if (isQuorateError(error)) return undefined;
    throw error;
  }
}

type Fields = Readonly<Record<string, unknown>>;

/** Far more than a rule or all usages need. It bounds the work of a take, and the nesting that a runtime has to parse. */
const VALUE_BYTES_MAX = 4_096;

/** Empty unless the value is a JSON object. */
function fieldsIn({ value }: KeyValue): Fields {
  try {
    return ((value.length <= VALUE_BYTES_MAX ? JSON.parse(value) : null) ?? {}) as Fields;
  } catch {
    return {};
  }
}

function checkIntegers(kv: KeyValue, fields: unknown, names: readonly string[]): Fields {
  if (names.every((name) => Number.isSafeInteger((fields as Fields | null)?.[name]))) return fields as Fields;
  throw errForeignValue(kv, "the data of a limit");
}

/** The note of a verdict. Every member keeps it for repeated requests, so it is short. */
export function formatTaken({ taken, remaining, retryAfterMs, resetMs, limit }: Verdict): Bytes {
  return `${taken},${remaining},${retryAfterMs},${resetMs},${limit}` as Bytes;
}

/** Reverses `formatTaken`. Dedup records of state-machine versions before 9 have the verdict as JSON. */
export function parseTaken(note: Bytes): Verdict {
  if (note.startsWith("{")) return JSON.parse(note) as Verdict;
  const [taken, remaining, retryAfterMs, resetMs, limit] = note.split(",").map(Number) as [number, number, number, number, number];
  return { ok: taken > 0, taken, remaining, retryAfterMs, resetMs, limit };
}
