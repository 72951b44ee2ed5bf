/**
 * Parses the transactions that clients send for a plain `get` or `put`. The schema of transactions is recursive, and takes longer for these
 * than the store takes to run them.
 */
import { utf8Encode } from "../../../bytes/utf8.ts";
import { oneKey, putOp, rangeOp, txnOf } from "../../../recipes/requests.ts";
import type { TxnRequest } from "../../../store/command.ts";
import { isWellFormed } from "../../../values/text.ts";
import { isObject } from "./fields.ts";

/** @returns the same as `txnIn`; undefined for any other input, valid or not */
export function parsePlainTxn(json: unknown): TxnRequest | undefined {
  const success = isObject(json) && Object.keys(json).length === 1 ? json["success"] : undefined;
  const operation: unknown = Array.isArray(success) && success.length === 1 ? success[0] : undefined;
  if (!isObject(operation)) return undefined;
  const { op, key, value } = operation;
  if (typeof key !== "string" || !isWellFormed(key)) return undefined;
  const fields = Object.keys(operation).length;
  if (op === "get" && fields === 2) return txnOf([], [rangeOp(oneKey(utf8Encode(key)))]);
  if (op === "put" && fields === 3 && typeof value === "string" && isWellFormed(value))
    return txnOf([], [putOp(utf8Encode(key), utf8Encode(value))]);
  return undefined;
}
