/** Limited reads of a queue, whose cost must not depend on the number of keys behind the limit. */
import type { RangeRequest } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";

/** The fields of a range request for its first keys. Only a member's own store accepts `skipCount`. */
export function firstKeys({ store }: RecipeContext, limit: number, keysOnly = false): Partial<RangeRequest> {
  return store.hasTxnExtras === undefined ? { limit, keysOnly } : { limit, keysOnly, skipCount: true };
}
