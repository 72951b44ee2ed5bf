/**
 * Limits the parts of a request before they are made. Its size does not: two megabytes have room for a million empty messages, which take a
 * second to decode, and more memory than a small member has.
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

/** For requests other than transactions, which have a few dozen parts unless they repeat themselves. */
export const USUAL_PARTS = limitFor(allTxnOpsMax(), errTooManyParts);
/** For replies and files. */
export const ANY_PARTS = limitFor(Infinity, errTooManyParts);
/** For a transaction. */
export const txnParts = (maxTxnOps: number): PartsLimit => limitFor(allTxnOpsMax(maxTxnOps), errTooManyOps);

/**
 * Checks a JSON text before it is parsed.
 * @param withEntries whether the entries of lists count too. They take next to no time in `JSON.parse`, and a value may be a list of bytes
 * @throws QuorateError that of the limit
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
