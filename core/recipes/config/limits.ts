/** How much of a configuration can change at one revision. */
import type { Bytes } from "../../bytes/bytes.ts";
import { QuorateError } from "../../errors.ts";
import type { Store } from "../client-port.ts";

/** A publication is one transaction, which every member executes without yielding. */
export const CHANGES_MAX = 5_000;
/** Members exchange at most 64 MiB at once. A rollback can exceed that although its request is small. */
const VALUES_MIB_MAX = 48;
/** Room for the schema, the dedup records and a guard. */
const OTHER_OPS = 16;

/** The `Store.opsMax` that a member grants to the operations of configurations, unless `--max-txn-ops` is higher. */
export const CONFIG_OPS_MAX: number = CHANGES_MAX + OTHER_OPS;

/**
 * Refuses a publication that is too large for a member. Other stores apply their own limits.
 * @throws QuorateError `tooManyOps`, `requestTooLarge`
 */
export function checkPublicationSize({ opsMax }: Pick<Store, "opsMax">, changes: readonly { readonly value: Bytes | null }[]): void {
  if (opsMax === undefined) return;
  const countMax = Math.max(CHANGES_MAX, opsMax - OTHER_OPS);
  if (changes.length > countMax) throw errTooLarge("tooManyOps", `${countMax} keys`, changes.length);
  const sizeMib = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) / 2 ** 20;
  if (sizeMib > VALUES_MIB_MAX) throw errTooLarge("requestTooLarge", `${VALUES_MIB_MAX} MiB`, Math.ceil(sizeMib));
}

function errTooLarge(reason: "tooManyOps" | "requestTooLarge", limit: string, actual: number): QuorateError {
  const message = `a publication or rollback can change at most ${limit}, and this one changes ${actual}: divide it into several`;
  return new QuorateError("invalidArgument", reason, message);
}
