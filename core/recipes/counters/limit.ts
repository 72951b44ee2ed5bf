/**
 * Rate limits: each subject, such as an address, may take a limited number in a period, across all clients. The state machine decides the
 * takes, and keeps the subjects in a table: see core/store/counters/counters.ts. This file has the stored rules.
 *
 *     /quorate/limits/<name>/.rule       {"limit", "per", "burst"}
 *     /quorate/limits/<name>/<subject>   stands for the subject in permissions and deletions; a key only before state-machine version 9
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errBadField, isQuorateError, isReason } from "../../errors.ts";
import { type Rate, refillMs } from "../../store/counters/gcra.ts";
import { rateIn } from "../../store/counters/limit-usage.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { declareSetting } from "../declare.ts";
import { prefixOf, segmentOf } from "../names.ts";
import { deleteOp, oneKey, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys } from "../retry.ts";
import { type SharedLease, sharedLeaseFor } from "../session/shared-lease.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { extendSubjects } from "./limit-expiry.ts";
import { type Rule, rateOf } from "./rule.ts";

const KIND = "limits";

/**
 * Sets the rule of a name, at once for all subjects.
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
    // The rule is stored, so the call has not failed.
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
  await commit(context, txnOf([], [deleteOp(oneKey(subjectKey(name, subject))), ...recordOps(context)]), options);
}

/** Refuses fields that a rule does not have. @throws QuorateError `badField` */
export function refuseUnknownInRule(rule: Rule | undefined): void {
  refuseUnknown("the rule of a rate limit", rule, ["limit", "per", "burst"]);
}

/** The key of the rule of a name. */
function ruleKey(name: string): Bytes {
  return ascii(`${prefixOf(KIND, name)}.rule`);
}

/** The key of a subject must differ from that of the rule. */
export function subjectKey(name: string, subject: string): Bytes {
  return ascii(prefixOf(KIND, name) + segmentOf(subject, "subject").replace(/^\./, "%2E"));
}

/** @throws QuorateError `badField` unless it is a whole number above 0 */
export function checkCount(count: number, field: string): number {
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw errBadField(field, `${field} must be a whole number above 0; it is ${count}`);
}
