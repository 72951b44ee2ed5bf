/** A key that outlives an entry of a registry, and changes how the entry is stored while it exists. See maintenance.ts. */
import type { Bytes } from "../../bytes/bytes.ts";
import { isReason } from "../../errors.ts";
import type { Compare } from "../../store/command.ts";
import type { ReadOptions, RecipeContext } from "../client-port.ts";
import { createdAt, oneKey, readOf } from "../requests.ts";
import { readKeys } from "../retry.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface EntryFlag {
  readonly key: Bytes;
  /** Whether a stored value was written with the flag set. */
  readonly isIn: (stored: Fields) => boolean;
  /** Returns the value to store. */
  readonly apply: (value: Fields, isSet: boolean) => Fields;
}

/** A flag as it was read. */
export interface FlagState {
  /** Conditions of a write, which fail if the flag has changed. */
  readonly unchanged: readonly Compare[];
  /** Returns the value to store. @param stored the value that it replaces */
  readonly apply: (value: Fields, stored?: Fields) => Fields;
}

/** The state for registries that have no flags. */
export const NO_FLAG: FlagState = { unchanged: [], apply: (value) => value };

/** Reads a flag. A caller whose role covers only the key of its entry can still register, and keeps the flag that the entry has. */
export async function readFlag(context: RecipeContext, { key, isIn, apply }: EntryFlag, options: ReadOptions = {}): Promise<FlagState> {
  try {
    const [kv] = (await readKeys(context, readOf(oneKey(key)), options)).kvs;
    return { unchanged: [createdAt(key, kv?.createRevision ?? 0)], apply: (value) => apply(value, kv !== undefined) };
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    return { unchanged: [], apply: (value, stored) => apply(value, stored !== undefined && isIn(stored)) };
  }
}
