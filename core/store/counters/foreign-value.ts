/** The keys of recipes can also be written directly, so a value can be anything. */
import { type QuorateError, errConflict } from "../../errors.ts";
import type { KeyValue } from "../command.ts";

/** The error for a key with a value that its recipe has not written. @param what the value should be */
export function errForeignValue({ key }: Pick<KeyValue, "key">, what: string): QuorateError {
  return errConflict(`${key} does not hold ${what}: delete it, or set it again`, { key });
}
