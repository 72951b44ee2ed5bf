/** How much of a configuration can change at one revision. */
import type { Bytes } from "../../bytes/bytes.ts";
import { QuorateError, isQuorateError } from "../../errors.ts";
import type { Store } from "../client-port.ts";

/** A publication is one transaction, which every member executes without yielding. */
export const CHANGES_MAX = 5_000;
/** Members exchange at most 64 MiB at once. A rollback can exceed that although its request is small. */
const VALUES_MIB_MAX = 48;
/** Room for the schema, the record of the publication, the dedup records and a guard. */
const OTHER_OPS = 16;

/** The `Store.opsMax` that a member grants to the operations of configurations, unless `--max-txn-ops` is higher. */
export const CONFIG_OPS_MAX: number = CHANGES_MAX + OTHER_OPS;

const ADVICE = {
  publication: "divide it into several",
  rollback: "roll back in steps through later revisions, or read the old values and publish them in parts",
} as const;

/** What changes a configuration. */
export type PublicationKind = keyof typeof ADVICE;

/**
 * Refuses a publication that is too large for a member. Other stores apply their own limits.
 * @throws QuorateError `tooManyOps`, `requestTooLarge`
 */
export function checkPublicationSize(
  { opsMax }: Pick<Store, "opsMax">,
  changes: readonly { readonly value: Bytes | null }[],
  kind: PublicationKind,
): void {
  if (opsMax === undefined) return;
  const countMax = Math.max(CHANGES_MAX, opsMax - OTHER_OPS);
  if (changes.length > countMax) throw errTooLarge(kind, "tooManyOps", `${countMax} keys`, changes.length);
  const sizeMib = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) / 2 ** 20;
  if (sizeMib > VALUES_MIB_MAX) throw errTooLarge(kind, "requestTooLarge", `${VALUES_MIB_MAX} MiB`, Math.ceil(sizeMib));
}

/** A member refuses a very long list before it counts the changes. This replaces that error, whose limit a publication cannot reach. */
export function withPublicationLimit(error: unknown, changes: number): unknown {
  const isLongList = isQuorateError(error) && /\b(bytes|delete|if): must have at most \d+ entries/.test(error.message);
  return isLongList ? errTooLarge("publication", "tooManyOps", `${CHANGES_MAX} keys by default`, changes) : error;
}

function errTooLarge(kind: PublicationKind, reason: "tooManyOps" | "requestTooLarge", limit: string, actual: number): QuorateError {
  const message = `a ${kind} can change at most ${limit}, and this one changes ${actual}: ${ADVICE[kind]}`;
  return new QuorateError("invalidArgument", reason, message);
}
