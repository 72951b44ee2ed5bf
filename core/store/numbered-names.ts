/** Names that are numbers in the log and in snapshots: their positions in a list that only ever grows. */
import { assert } from "../invariant.ts";

/** The number of a name. Asserts that it is listed, because an invalid number would be written silently and be unreadable. */
export function numberOf<T extends string>(names: readonly T[], name: T): number {
  const number = names.indexOf(name);
  assert(number >= 0, () => `${name} cannot be stored: it is none of ${names.join(", ")}`);
  return number;
}
