/** Reads and writes one key. It uses the v1 API, because the v3 API knows no content types. */
import { type KeyValueMessage, type TxnMessage, bytesMessage, bytesOf } from "../../../client/wire/v1-messages.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { type ApiCall, send } from "../../api.ts";

/** One version of a key. */
export interface KeyVersion extends Omit<KeyValueMessage, "key" | "value"> {
  readonly value: Bytes;
}

export interface KeyRead {
  /** null: the key does not exist. */
  readonly kv: KeyVersion | null;
  /** Revision of the store at the read. */
  readonly asOf: number;
}

/** @param revision of an earlier state. Default: the current one */
export const readCall = (name: Bytes, revision?: number): ApiCall => ({
  method: "POST",
  path: "/v1/txn",
  body: { success: [{ op: "get", key: bytesMessage(name), revision }] },
  repeatable: true,
});

/** @param revision of an earlier state. Default: the current one @throws QuorateError */
export async function readKey(name: Bytes, signal: AbortSignal, revision?: number): Promise<KeyRead> {
  const reply = await send<TxnMessage & { readonly revision: number }>(readCall(name, revision), signal);
  const [result] = reply.results;
  const kv = result?.op === "get" ? result.kvs[0] : undefined;
  return { kv: kv === undefined ? null : { ...kv, value: bytesOf(kv.value ?? "") }, asOf: reply.revision };
}

/** Runs an operation on a key if that still has a revision. @param base 0: the key must not exist */
export function changeCall(name: Bytes, base: string, operation: object): ApiCall {
  const key = bytesMessage(name);
  const body = { compare: [{ key, target: "modRevision", than: Number(base) }], success: [{ key, ...operation }] };
  return { method: "POST", path: "/v1/txn", body, conditional: true };
}
