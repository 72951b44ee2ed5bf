/** Like put-if-changed.ts, for an API request that is recorded with its write. */
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import { isReason } from "../errors.ts";
import type { KeyValue, Operation } from "../store/command.ts";
import type { CallOptions, RecipeContext } from "./client-port.ts";
import { putIfChanged } from "./put-if-changed.ts";
import { deleteOp, isAt, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "./requests.ts";
import { commit, readKeys } from "./retry.ts";
import { objectIn } from "./stored.ts";

/** Puts a setting unless the key has it already. @returns the revision of the key's last change, which `declaredAt` finds in the record */
export async function declareSetting(context: RecipeContext, key: Bytes, value: Bytes, options: CallOptions = {}): Promise<number> {
  if (context.recorder === undefined) return putIfChanged(context, key, value, options);
  for (;;) {
    let old: KeyValue | undefined;
    try {
      [old] = (await readKeys(context, readOf(oneKey(key)), options)).kvs;
    } catch (error) {
      if (!isReason(error, "permissionDenied")) throw error; // a role that may only write cannot compare
    }
    if (old?.value !== value) return (await commit(context, txnOf([], [putOp(key, value), ...recordOps(context)]), options)).revision;
    const request = txnOf([modifiedAt(key, old.modRevision)], unchangedOps(context, key, old.modRevision));
    if ((await commit(context, request, options)).succeeded) return old.modRevision;
  }
}

/** The result of `changeSetting`. */
interface Changed<T> {
  /** The stored object. */
  readonly fields: T;
  /** Revision of the key's last change. */
  readonly revision: number;
}

/**
 * Changes a setting of several fields, without undoing what another client changes at the same time.
 * @param change returns the object to store, given the stored one. That is empty if the key is missing or holds something else
 */
export async function changeSetting<T extends object>(
  context: RecipeContext,
  key: Bytes,
  change: (stored: Partial<T>) => T,
): Promise<Changed<T>> {
  for (;;) {
    const [old] = (await readKeys(context, readOf(oneKey(key)))).kvs;
    const fields = change(((old && objectIn(old.value)) ?? {}) as Partial<T>);
    const value = utf8Encode(JSON.stringify(fields));
    const known = { fields, ...(old?.value === value && { revision: old.modRevision }) };
    const write = "revision" in known ? writePermissionCheck(key) : putOp(key, value);
    const writes = [write, ...recordOps(context, utf8Encode(JSON.stringify(known)))];
    const result = await commit(context, txnOf([modifiedAt(key, old?.modRevision ?? 0)], writes));
    if (result.succeeded) return { revision: result.revision, ...known };
  }
}

/** The result of `changeSetting`, according to the record of a request. undefined if a member of a release before 0.11 has recorded it. */
export function changedIn<T>({ note, revision }: { readonly note: Bytes; readonly revision: number }): Changed<T> | undefined {
  const known = objectIn(note);
  return known && ({ revision, ...known } as Changed<T>);
}

/** Records a request that leaves a key as it is. This needs the same permissions and guard as a write, and succeeds in a full store. */
export function unchangedOps(context: RecipeContext, key: Bytes, modRevision: number): Operation[] {
  return [writePermissionCheck(key), ...recordOps(context, ascii(String(modRevision)))];
}

/** Never runs, but makes a transaction need the permission to change a key. */
export function writePermissionCheck(key: Bytes): Operation {
  return { op: "txn", ...txnOf([isAt("version", oneKey(key), -1)], [deleteOp(oneKey(key))]) };
}

/** The revision of the setting's last change, according to the record of a request. */
export function declaredAt({ note, revision }: { readonly note: Bytes; readonly revision: number }): number {
  return note === "" ? revision : Number(note);
}
