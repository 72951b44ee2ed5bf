/**
 * The maximum length of a queue (`maxLength`). A producer or a schedule first counts the queued messages. Its transaction then requires
 * that none were added since, and that the maximum has not changed. An unbounded queue needs neither.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import type { Compare, KeyRange, Operation, TxnResult } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { withClusterPermit } from "../permits.ts";
import { type LastSeen, remember } from "../last-seen.ts";
import { PART, STATE, queueKey, settingsKey } from "./queue-keys.ts";
import { settingsIn, settingsOp } from "./queue-settings.ts";
import { commit } from "../retry.ts";
import { foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../requests.ts";
import { planWrite } from "../plan-write.ts";

/** The last known maximum. It may be outdated; the transaction checks it. */
interface Bound {
  readonly maxLength: number | null;
  /** Revision of the queue's settings. */
  readonly modRevision: number;
}

export interface QueueCapacity {
  /** Number of messages that can still be added; `Infinity` without a maximum. */
  readonly free: number;
  readonly maxLength: number | null;
  /** Conditions for this to be still true. */
  readonly compare: readonly Compare[];
  /** Writes to make together with the messages. */
  readonly count: readonly Operation[];
}

const lastSeen: LastSeen<Bound> = new WeakMap();

/** The messages that count towards the maximum: all but dead letters. */
export function pendingRanges(name: string): KeyRange[] {
  return [STATE.visible, STATE.delayed, STATE.inFlight].map((state) => keysUnder(queueKey(name, state)));
}

export interface CapacityOptions extends CallOptions {
  /** Number of messages that the caller will add under `compare` if they fit. `free` may then be stale, unless it is lower than this. */
  readonly adding?: number;
}

/** Returns how many messages can be added. The maximum is read once and remembered until `forgetBound` is called. */
export async function queueCapacity(context: RecipeContext, name: string, options: CapacityOptions = {}): Promise<QueueCapacity> {
  const { adding = Infinity, signal } = options;
  const { maxLength, modRevision } = await boundOf(context, name, options);
  const same = modifiedAt(settingsKey(name), modRevision);
  if (maxLength === null) return { free: Infinity, maxLength, compare: [same], count: [] };
  const counter = queueKey(name, PART.length);
  const counts = pendingRanges(name).map((range) => rangeOp(range, { countOnly: true }));
  const plan = (seen: TxnResult): QueueCapacity | undefined => {
    if (!seen.succeeded) return undefined;
    const length = seen.responses.slice(1).reduce((sum, one) => sum + (one.op === "range" ? one.count : 0), 0);
    const nobodyElse = modifiedAt(counter, foundAt(seen, 0)[0]?.modRevision ?? 0);
    return { free: maxLength - length, maxLength, compare: [same, nobodyElse], count: [putOp(counter, EMPTY)] };
  };
  const read = txnOf([same], [rangeOp(oneKey(counter)), ...counts]);
  const capacity = await planWrite(context, { read, plan, writes: (found) => found !== undefined && found.free >= adding }, { signal });
  if (capacity !== undefined) return capacity;
  // A full queue is refused without a write, so nothing else would notice that the maximum was raised.
  forgetBound(context, name);
  return queueCapacity(context, name, options);
}

/** Runs work that adds messages. For a bounded queue it is serialized, because only one concurrent attempt could succeed. */
export async function whenAdding<T>(
  context: RecipeContext,
  name: string,
  work: () => Promise<T>,
  options: CallOptions & { readonly priority?: "high" },
): Promise<T> {
  const { maxLength } = await boundOf(context, name, options);
  return maxLength === null
    ? work()
    : withClusterPermit(context.host, queueKey(name, PART.length), work, { priority: options.priority ?? "normal" });
}

/** To be called if the conditions were not met. */
export function forgetBound({ host }: RecipeContext, name: string): void {
  lastSeen.get(host)?.delete(settingsKey(name));
}

async function boundOf(context: RecipeContext, name: string, { signal }: CallOptions): Promise<Bound> {
  const known = lastSeen.get(context.host)?.get(settingsKey(name));
  if (known !== undefined) return known;
  const result = await commit(context, txnOf([], [settingsOp(name)]), { signal });
  const [kv] = foundAt(result, 0);
  const found = { maxLength: settingsIn(kv).maxLength, modRevision: kv?.modRevision ?? 0 };
  remember(lastSeen, context.host, settingsKey(name), found);
  return found;
}
