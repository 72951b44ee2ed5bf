/** Settings of a queue, in one key beside its messages. */
import { errBadField } from "../../errors.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { changeSetting } from "../declare.ts";
import { queueKey, settingsKey } from "./queue-keys.ts";
import { foundAt, oneKey, rangeOp, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";
import { objectIn } from "../stored.ts";
import { refuseOptions, refuseOtherValue, refuseUnknown } from "../unknown-options.ts";

const DELIVERIES_MAX = 10;
/** For how long a push target retries a message by default. */
const PUSH_RETRY_MS = 86_400_000;

export interface QueueSettings {
  /** Maximum number of messages that are not acknowledged. Further ones are rejected. null: no maximum. */
  maxLength: number | null;
  /** Deliveries without an acknowledgement until a message is dead. Default: 10, or what the push target allows. */
  maxDeliveries: number;
  /**
   * `strict`: messages of higher priority always come first. `weighted`: the highest priority comes first in 1 of 2 cases, the next one in
   * 1 of 4, and so on.
   */
  fair: "strict" | "weighted";
}

const SETTINGS: QueueSettings = { maxLength: null, maxDeliveries: DELIVERIES_MAX, fair: "strict" };

/** Changes to the settings of a queue. An omitted one keeps its value. */
export interface QueueChanges extends Partial<Omit<QueueSettings, "maxDeliveries">> {
  /** Deliveries without an acknowledgement until a message is dead. null: 10, or what the push target allows. */
  maxDeliveries?: number | null;
}

/** The default of `maxDeliveries` is not stored, because it depends on the target. */
export type StoredSettings = Omit<QueueSettings, "maxDeliveries"> & { maxDeliveries: number | undefined };

/** Changes settings of a queue, and keeps the omitted ones. @returns all settings @throws QuorateError `badField` */
export async function setQueue(context: RecipeContext, name: string, changes: QueueChanges): Promise<QueueSettings> {
  refuseUnknown("queue.configure", changes, ["maxLength", "maxDeliveries", "fair"]);
  refuseOptions("setQueue", arguments[3]);
  const { maxLength, maxDeliveries, fair } = changes;
  refuseOtherValue("fair", fair, ["strict", "weighted"]);
  for (const [field, value] of Object.entries({ maxLength, maxDeliveries })) {
    if (value !== undefined && value !== null && !(Number.isSafeInteger(value) && value >= 1))
      throw errBadField(field, `${field}: must be above 0`);
  }
  const { fields } = await changeSetting<StoredSettings>(context, settingsKey(name), (stored) => ({
    maxLength: maxLength === undefined ? (stored.maxLength ?? null) : maxLength,
    maxDeliveries: maxDeliveries === undefined ? stored.maxDeliveries : (maxDeliveries ?? undefined),
    fair: fair ?? stored.fair ?? SETTINGS.fair,
  }));
  return withDefaults(context, name, fields);
}

/** Fills in the defaults of the settings that are missing or null. */
export async function withDefaults(
  context: RecipeContext,
  name: string,
  { maxLength = null, maxDeliveries, fair = SETTINGS.fair }: QueueChanges | StoredSettings,
): Promise<QueueSettings> {
  const [target] = typeof maxDeliveries === "number" ? [] : foundAt(await commit(context, txnOf([], [targetOp(name)])), 0);
  return { maxLength, maxDeliveries: maxDeliveries ?? settingsIn(undefined, target).maxDeliveries, fair };
}

/** The operation that reads the settings. */
export function settingsOp(name: string): Operation {
  return rangeOp(oneKey(settingsKey(name)));
}

/** The operation that reads the push target, for `settingsIn`. */
export function targetOp(name: string): Operation {
  return rangeOp(oneKey(queueKey(name, "target")));
}

/**
 * @param kv of the settings, if there are any; a value written by another program counts as none
 * @param target the result of `targetOp`, if `maxDeliveries` is needed
 */
export function settingsIn(kv: KeyValue | undefined, target?: KeyValue): QueueSettings {
  const { backoff, maxAttempts } = (target && objectIn(target.value)) ?? {};
  const maxDeliveries = typeof maxAttempts === "number" ? maxAttempts : defaultDeliveries(backoff ?? {});
  return { ...SETTINGS, maxDeliveries, ...(kv && objectIn(kv.value)) };
}

/** Enough deliveries for `PUSH_RETRY_MS`, even if `retryDelayMs` always returns its shortest delay. */
function defaultDeliveries({ minMs = 0, maxMs = 0 }: { minMs?: number; maxMs?: number }): number {
  if (!(minMs >= 1 && maxMs >= minMs)) return DELIVERIES_MAX;
  return Math.max(DELIVERIES_MAX, 1 + Math.ceil(Math.log2(maxMs / minMs)) + Math.ceil((1.5 * PUSH_RETRY_MS) / maxMs));
}

/** @throws QuorateError `badField` */
export function checkSpan(ms: number, max: number, field: string): number {
  if (!(ms >= 0 && ms <= max)) throw errBadField(field, `${field}: must be from 0 to ${max} ms`);
  return ms;
}

export const DELAY_MS_MAX = 366 * 24 * 3_600_000;
