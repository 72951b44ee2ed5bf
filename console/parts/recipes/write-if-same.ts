/** Changes the key of a recipe only if it is still as the page has shown it. */
import { type ApiCall, send, v3Read, writeIfUnchanged } from "../../api.ts";
import { type RangeMessage, base64Of, bytesOf } from "../../key-value.ts";
import { unlessChanged } from "../action.tsx";
import type { StoredKey } from "../keys/use-keys.ts";

/**
 * The transaction alone would be safe, but could not say what has changed.
 * @param describe completes "it is" for a version of the key
 */
export function writeIfSame(stored: StoredKey, describe: (version: StoredKey) => string, ...operations: object[]): ApiCall {
  const key = base64Of(stored.key);
  const read = async (): Promise<StoredKey | undefined> => {
    const kv = (await send<RangeMessage>(v3Read("kv/range", { key }))).kvs?.[0];
    return kv && { ...stored, value: bytesOf(kv.value ?? ""), revision: kv.mod_revision };
  };
  const unless = unlessChanged(stored, read, (one) => (one === undefined ? "gone" : `${describe(one)} (revision ${one.revision})`));
  return { ...writeIfUnchanged(key, stored.revision, ...operations), unless };
}
