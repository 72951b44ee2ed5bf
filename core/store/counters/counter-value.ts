/** The numbers in the keys of a counter. Since state-machine version 9, this is replicated behaviour. */
import { errConflict } from "../../errors.ts";
import type { AddCommand, KeyValue } from "../command.ts";
import { errForeignValue } from "./foreign-value.ts";

export const INT64_MIN = -0x8000_0000_0000_0000n;
export const INT64_MAX = 0x7fff_ffff_ffff_ffffn;

/** The state of a counter after an addition. */
export interface Sum {
  /** The value of the key to which it was added. */
  readonly own: bigint;
  /** The same with the shards. */
  readonly total: bigint;
}

/** Whether a key holds what a counter writes. */
export function holdsNumber({ value }: Pick<KeyValue, "value">): boolean {
  return /^-?\d{1,19}$/.test(value);
}

/** @throws QuorateError `conflict` if a key holds something other than a number */
export function sumOf(kvs: Iterable<KeyValue>): bigint {
  let sum = 0n;
  for (const kv of kvs) {
    if (!holdsNumber(kv)) throw errForeignValue(kv, "a number");
    sum += BigInt(kv.value);
  }
  return sum;
}

/** @throws QuorateError `conflict` if a bound would be crossed, or a key holds something other than a number */
export function decideAdd({ amount, min, max }: AddCommand, kv: KeyValue | undefined, shards: Iterable<KeyValue>): Sum {
  const own = sumOf(kv === undefined ? [] : [kv]) + BigInt(amount);
  const total = own + sumOf(shards);
  checkBounds(total, min === null ? INT64_MIN : BigInt(min), max === null ? INT64_MAX : BigInt(max));
  checkBounds(own, INT64_MIN, INT64_MAX);
  return { own, total };
}

function checkBounds(value: bigint, min: bigint, max: bigint): void {
  if (value > max) throw errConflict(`the counter would be ${value}, above ${max}`, { bound: "max" });
  if (value < min) throw errConflict(`the counter would be ${value}, below ${min}`, { bound: "min" });
}
