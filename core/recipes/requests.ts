/** Short forms for requests to the store. */
import { type Bytes, EMPTY, prefixEnd } from "../bytes/bytes.ts";
import type {
  Compare,
  CompareTarget,
  KeyRange,
  KeyValue,
  LeaseId,
  Operation,
  RangeRequest,
  TxnExtras,
  TxnRequest,
  TxnResult,
} from "../store/command.ts";
import type { RecipeContext } from "./client-port.ts";

const NO_LEASE: LeaseId = "0";

/** The range of a single key. */
export function oneKey(key: Bytes): KeyRange {
  return { key, end: EMPTY };
}

/** The range of all keys that begin with the prefix. */
export function keysUnder(prefix: Bytes): KeyRange {
  return { key: prefix, end: prefixEnd(prefix) };
}

export function readOf(range: KeyRange, more: Partial<RangeRequest> = {}): RangeRequest {
  return { ...NO_FILTER, ...range, ...more };
}

const NO_FILTER = {
  revision: 0,
  limit: 0,
  sortTarget: "key",
  sortOrder: "none",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
} as const;

export function rangeOp(range: KeyRange, more: Partial<RangeRequest> = {}): Operation {
  return { op: "range", ...readOf(range, more) };
}

export function putOp(key: Bytes, value: Bytes, lease: LeaseId = NO_LEASE, ignoreLease = false): Operation {
  return { op: "put", key, value, lease, prevKv: false, ignoreValue: false, ignoreLease };
}

/** A put at a new key: `prefix`, the revision in 20 digits, and `suffix`. */
export function appendOp(prefix: Bytes, suffix: Bytes, value: Bytes, lease: LeaseId = NO_LEASE): Extract<Operation, { op: "append" }> {
  return { op: "append", prefix, suffix, value, lease };
}

export function deleteOp(range: KeyRange): Operation {
  return { op: "delete", ...range, prevKv: false };
}

/** @internal An operation that grants or revokes leases, or records requests, if its branch runs. Only for the store of a member. */
export function extrasOp(extras: TxnExtras): Operation {
  return { op: "txn", compare: [], success: [], failure: [], extras };
}

/** @internal What to append to the writes that carry out the current API request: see `RequestRecorder`. Empty without a recorder. */
export function recordOps({ recorder }: Pick<RecipeContext, "recorder">, note: Bytes = EMPTY): Operation[] {
  return recorder === undefined ? [] : [extrasOp({ records: [recorder.record(note)] })];
}

/** Compares for equality. For a range of several keys, it holds if it holds for each existing key. */
export function isAt(target: CompareTarget, range: KeyRange, value: Bytes | number): Compare {
  return { ...range, target, operator: "equal", value };
}

/** The key was created at this revision; 0: it does not exist. */
export function createdAt(key: Bytes, revision: number): Compare {
  return isAt("create", oneKey(key), revision);
}

/** The key was last changed at this revision; 0: it does not exist. */
export function modifiedAt(key: Bytes, revision: number): Compare {
  return isAt("mod", oneKey(key), revision);
}

export function txnOf(compare: readonly Compare[], success: readonly Operation[], failure: readonly Operation[] = []): TxnRequest {
  return { compare, success, failure };
}

/** The keys found by the range operation at this position of a transaction. */
export function foundAt(result: TxnResult, at: number): readonly KeyValue[] {
  const response = result.responses[at];
  return response?.op === "range" ? response.kvs : [];
}
