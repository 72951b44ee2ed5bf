/**
 * Limits the number of elements in a request before they are allocated. A size limit is not enough: two megabytes can hold a million empty
 * messages, which take a second to decode and more memory than a small member has.
 */
import { type QuorateError, errTooManyOps, errTooManyParts } from "../../../errors.ts";
import { QUOTE, endOfString, isOpening } from "../../../json-text.ts";
import { allTxnOpsMax } from "../../../store/mvcc/transaction.ts";

export interface PartsLimit {
  /** In protobuf: embedded messages and entries of lists. */
  readonly messages: number;
  /** In JSON: objects, lists and fields. */
  readonly fields: number;
  readonly error: () => QuorateError;
}

/** An operation is a message within another one, and has a handful of fields. */
const limitFor = (operations: number, error: () => QuorateError): PartsLimit => ({
  messages: 2 * operations,
  fields: 8 * operations,
  error,
});

/** For requests other than transactions, which have a few dozen elements unless fields are duplicated. */
export const DEFAULT_PARTS = limitFor(allTxnOpsMax(), errTooManyParts);
/** For replies and files. */
export const ANY_PARTS = limitFor(Infinity, errTooManyParts);
/** For a transaction. */
export const txnParts = (maxTxnOps: number): PartsLimit => limitFor(allTxnOpsMax(maxTxnOps), errTooManyOps);

/**
 * Checks a JSON text before it is parsed.
 * @param withEntries whether array entries count too. They cost almost nothing in `JSON.parse`, and a value may be an array of bytes
 * @throws QuorateError the limit's error
 */
export function checkJsonParts(text: string, limit: PartsLimit, withEntries: boolean): void {
  if (text.length <= limit.fields) return;
  let [parts, commas] = [0, 0];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (code === COMMA) commas++;
    else if ((code === COLON || isOpening(code)) && ++parts > limit.fields) throw limit.error();
  }
  if (withEntries && commas > limit.fields) throw limit.error();
}

const COMMA = 0x2c;
const COLON = 0x3a;
