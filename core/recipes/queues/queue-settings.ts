/** Settings of a queue, in the key `cfg` beside its messages. */
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errBadField } from "../../errors.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { declareSetting } from "../declare.ts";
import { queueKey } from "./queue-keys.ts";
import { oneKey, rangeOp } from "../requests.ts";

const DELIVERIES_MAX = 10;

export interface QueueSettings {
  /** Maximum number of messages that are not acknowledged. Further ones are rejected. null: no maximum. */
  maxLength: number | null;
  /** Deliveries without an acknowledgement until a message is dead. */
  maxDeliveries: number;
  /**
   * `strict`: messages of higher priority always come first. `weighted`: the highest priority comes first in 1 of 2 cases, the next one in
   * 1 of 4, and so on.
   */
  fair: "strict" | "weighted";
}

const SETTINGS: QueueSettings = { maxLength: null, maxDeliveries: DELIVERIES_MAX, fair: "strict" };

/** Replaces the settings of a queue. Omitted ones are reset to their defaults. @throws QuorateError `badField` */
export async function setQueue(context: RecipeContext, name: string, settings: Partial<QueueSettings>): Promise<QueueSettings> {
  const whole = { ...SETTINGS, ...settings };
  const { maxLength, maxDeliveries } = whole;
  if (maxLength !== null && !(Number.isSafeInteger(maxLength) && maxLength >= 1))
    throw errBadField("maxLength", "maxLength: must be above 0");
  if (!(Number.isSafeInteger(maxDeliveries) && maxDeliveries >= 1)) throw errBadField("maxDeliveries", "maxDeliveries: must be above 0");
  const value = utf8Encode(JSON.stringify(whole));
  await declareSetting(context, queueKey(name, "cfg"), value);
  return whole;
}

/** The operation that reads the settings. */
export function settingsOp(name: string): Operation {
  return rangeOp(oneKey(queueKey(name, "cfg")));
}

/** @param kv of the settings, if there are any; a value written by another program counts as none */
export function settingsIn(kv: KeyValue | undefined): QueueSettings {
  if (kv === undefined) return SETTINGS;
  try {
    return { ...SETTINGS, ...(JSON.parse(utf8Decode(kv.value)) as Partial<QueueSettings>) };
  } catch {
    return SETTINGS;
  }
}

/** @throws QuorateError `badField` */
export function checkSpan(ms: number, max: number, field: string): number {
  if (!(ms >= 0 && ms <= max)) throw errBadField(field, `${field}: must be from 0 to ${max} ms`);
  return ms;
}

export const DELAY_MS_MAX = 366 * 24 * 3_600_000;
