/**
 * Validates and executes requests on keys like etcd (`server/etcdserver/api/v3rpc/key.go` and `apply.go`).
 *
 * There is no rollback, so this takes three steps. Before a request is proposed, everything that does not depend on the state is validated
 * (`checkPut`, `checkTxn` …). When it is applied, everything that depends on the state is checked before the first write. After that, the
 * execution cannot fail.
 *
 * All comparisons of a transaction, including those of nested ones, are evaluated on the state before its first write. Only the operations
 * in the selected branches are checked against the state.
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import {
  errCompacted,
  errEmptyKey,
  errFutureRevision,
  errKeyNotFound,
  errLeaseNotFound,
  errLeaseProvided,
  errTooManyOps,
  errValueProvided,
} from "../../errors.ts";
import { assert } from "../../invariant.ts";
import {
  type AppendRequest,
  type AppendResult,
  type DeleteRequest,
  type DeleteResult,
  type KeyRange,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type OperationResult,
  type PutRequest,
  type PutResult,
  type RangeOpResult,
  type RangeRequest,
  type TxnExtras,
  type TxnRequest,
  type TxnResult,
} from "../command.ts";
import type { LeasedKeys } from "../lease/leased-keys.ts";
import { deletedResult, eagerReadBudget } from "../long-result.ts";
import type { LeaseTable, SubjectTable } from "../state-storage-port.ts";
import type { LeaseChanges } from "../txn-extras.ts";
import type { VersionStore } from "../version-store-port.ts";
import { holds } from "./comparison.ts";
import { checkDuplicates } from "./duplicate-keys.ts";
import { boundsOf } from "./key-range.ts";
import { SYNC_SCAN_MAX, LongRange, syncReadBudget, keysScannedBy } from "./long-range.ts";
import { type ReadBudget, fewKeys } from "./read-budget.ts";

/** The state on which requests are executed. */
export interface TransactionContext {
  readonly store: VersionStore;
  readonly leases: LeaseTable;
  readonly keys: LeasedKeys;
  readonly subjects: SubjectTable;
}

/** The keys that stand for subjects of rate limits. */
export const SUBJECT_KEYS = { from: "/quorate/limits/", to: "/quorate/limits0" } as const;

// ---- validation without state

/** @throws QuorateError emptyKey */
export function checkRange(request: KeyRange): void {
  if (request.key === EMPTY) throw errEmptyKey();
}

/** @throws QuorateError emptyKey, valueProvided, leaseProvided */
export function checkPut(request: PutRequest): void {
  if (request.key === EMPTY) throw errEmptyKey();
  if (request.ignoreValue && request.value !== EMPTY) throw errValueProvided();
  if (request.ignoreLease && request.lease !== NO_LEASE) throw errLeaseProvided();
}

/** @throws QuorateError emptyKey */
export function checkDelete(request: KeyRange): void {
  if (request.key === EMPTY) throw errEmptyKey();
}

/** Limit for all operations and comparisons of a transaction, including nested ones, as a multiple of the limit per list. */
const LISTS_MAX = 80;
/** etcd's default. A lower limit per list does not lower the total limit. */
const USUAL_TXN_OPS = 128;

/** Maximum number of operations and comparisons in a whole transaction, which every member executes without yielding. */
export const allTxnOpsMax = (maxTxnOps = USUAL_TXN_OPS): number => LISTS_MAX * Math.max(maxTxnOps, USUAL_TXN_OPS);

/**
 * Validates a transaction.
 * @param maxTxnOps maximum length of each list in a transaction, also in a nested one, and maximum number of levels
 * @throws QuorateError emptyKey, valueProvided, leaseProvided, tooManyOps, duplicateKey
 */
export function checkTxn(request: TxnRequest, maxTxnOps: number): void {
  checkTxnForm(request, maxTxnOps, 1);
  const allMax = allTxnOpsMax(maxTxnOps);
  if (operationsIn(request) > allMax) throw errTooManyOps({ allowed: `${allMax} operations and comparisons in all branches together` });
  checkDuplicates(request);
}

/** Number of all operations and comparisons of a transaction, in both branches and nested ones. */
export function operationsIn({ compare, success, failure }: TxnRequest): number {
  let count = compare.length + success.length + failure.length;
  for (const branch of [success, failure]) for (const operation of branch) if (operation.op === "txn") count += operationsIn(operation);
  return count;
}

/** Checks the lists of one transaction, without those nested in it. @param level 1 for the outermost @throws QuorateError tooManyOps */
export function checkTxnLists(
  { compare, success, failure }: Readonly<Record<"compare" | "success" | "failure", readonly unknown[]>>,
  maxTxnOps: number,
  level: number,
): void {
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > maxTxnOps) throw errTooManyOps({ allowed: `${maxTxnOps} comparisons, and as many operations in each branch` });
  if (longest > 0 && level > maxTxnOps) throw errTooManyOps({ allowed: `${maxTxnOps} levels of transactions` });
}

function checkTxnForm(request: TxnRequest, maxTxnOps: number, level: number): void {
  checkTxnLists(request, maxTxnOps, level);
  for (const compare of request.compare) if (compare.key === EMPTY) throw errEmptyKey();
  for (const operation of request.success) checkOperationForm(operation, maxTxnOps, level);
  for (const operation of request.failure) checkOperationForm(operation, maxTxnOps, level);
}

function checkOperationForm(operation: Operation, maxTxnOps: number, level: number): void {
  switch (operation.op) {
    case "range":
      return checkRange(operation);
    case "put":
      return checkPut(operation);
    case "delete":
      return checkDelete(operation);
    case "txn":
      return checkTxnForm(operation, maxTxnOps, level + 1);
    case "append":
      return;
  }
}

/** Whether a transaction cannot write in either branch, so that it need not be proposed. */
export function isReadOnly(request: TxnRequest): boolean {
  const reads = (operation: Operation): boolean => operation.op === "range" || (operation.op === "txn" && isReadOnly(operation));
  return request.extras === undefined && request.success.every(reads) && request.failure.every(reads);
}

// ---- single requests

/** Executes a put. If it throws, nothing was written. @throws QuorateError leaseNotFound, keyNotFound */
export function executePut(request: PutRequest, context: TransactionContext): PutResult {
  checkLease(request.lease, context);
  if ((request.ignoreValue || request.ignoreLease) && context.store.head(request.key) === undefined) throw errKeyNotFound();
  return writePut(request, context);
}

function checkLease(lease: LeaseId, { leases }: TransactionContext): void {
  if (lease !== NO_LEASE && leases.get(lease) === undefined) throw errLeaseNotFound();
}

function writePut(request: PutRequest, { store, keys }: TransactionContext): PutResult {
  const { key, prevKv } = request;
  if (!prevKv && !request.ignoreValue) {
    keys.put(key, request.value, request.ignoreLease ? (store.head(key)?.lease ?? NO_LEASE) : request.lease, request.contentType);
    return { op: "put", prev: null };
  }
  // An earlier delete in the same transaction may have removed the key whose value `ignoreValue` should keep. The value is then empty.
  const old = store.get(key);
  const value = request.ignoreValue ? (old?.value ?? EMPTY) : request.value;
  const lease = request.ignoreLease ? (old?.lease ?? NO_LEASE) : request.lease;
  const contentType = request.ignoreValue ? old?.contentType : request.contentType;
  keys.replace(old, { key, value, lease, contentType });
  return { op: "put", prev: prevKv ? (old ?? null) : null };
}

/** Executes an append. If it throws, nothing was written. @throws QuorateError leaseNotFound */
export function executeAppend(request: AppendRequest, context: TransactionContext): AppendResult {
  checkLease(request.lease, context);
  return writeAppend(request, 0, context);
}

/** @param earlier number of appends before this one in the same transaction */
function writeAppend(request: AppendRequest, earlier: number, { store, keys }: TransactionContext): AppendResult {
  const number = String(store.openRevision).padStart(20, "0");
  const ordinal = earlier === 0 ? "" : `.${String(earlier).padStart(4, "0")}`;
  const key = (request.prefix + ascii(number + ordinal) + request.suffix) as Bytes;
  keys.put(key, request.value, request.lease, request.contentType);
  return { op: "append", key };
}

/** Executes a deletion. It includes the subjects of rate limits in its range, without counting them. @param atOnce see `VersionStore.keep` */
export function executeDelete(request: DeleteRequest, { store, keys, subjects }: TransactionContext, atOnce?: ReadBudget): DeleteResult {
  if (subjects.totals.size > 0 && request.key < SUBJECT_KEYS.to) {
    const bounds = boundsOf(request);
    if (bounds.to === null || bounds.to > SUBJECT_KEYS.from) subjects.delete(bounds);
  }
  const kept = request.prevKv ? store.keep(request, atOnce) : [];
  const deleted = request.end === EMPTY ? Number(keys.delete(request.key) !== undefined) : keys.deleteAll(request);
  assert(!request.prevKv || kept.length === deleted, () => `${deleted} keys were deleted, but ${kept.length} were there`);
  return deletedResult(deleted, kept);
}

// ---- transactions

/** Executes a transaction without extras. @throws QuorateError as `executePlan` */
export function executeTxn(request: TxnRequest, context: TransactionContext): TxnResult {
  return executePlan(planTxn(request, context.store), context);
}

/**
 * Executes the selected branches of a transaction. If it throws, nothing was written.
 * @param leaseChanges those of the branches' extras
 * @throws QuorateError leaseNotFound, keyNotFound, duplicateKey, futureRevision, compacted
 */
export function executePlan(plan: Plan, context: TransactionContext, leaseChanges?: LeaseChanges): TxnResult {
  checkState(plan, context, leaseChanges);
  const ranges: KeyRange[] = [];
  checkPlan(plan, (operation) => {
    if (operation.op === "delete" && operation.end !== EMPTY) ranges.push(operation);
  });
  leaseChanges?.grant(context.keys);
  const result = context.keys.deletingAll(ranges, () => runPlan(plan, { context, appends: 0, few: null }));
  leaseChanges?.revoke(context.keys, context.leases);
  return result;
}

function checkState(plan: Plan, context: TransactionContext, leaseChanges?: LeaseChanges): void {
  assert(!context.store.hasPending, () => "a transaction is compared with a state that it does not begin with");
  checkPlan(plan, (operation) => {
    if (operation.op !== "put" && operation.op !== "append") return;
    const needsKey = operation.op === "put" && (operation.ignoreValue || operation.ignoreLease);
    if (needsKey && context.store.head(operation.key) === undefined) throw errKeyNotFound();
    if (leaseChanges?.grants(operation.lease) !== true) checkLease(operation.lease, context);
    leaseChanges?.checkWrite(operation, context.store);
  });
  checkPlan(plan, (operation) => {
    if (operation.op === "range") checkRevision(operation, context.store);
  });
}

/** The result of a transaction that only reads, whose ranges are still to be read in slices. */
export interface LongTxn {
  readonly op: "longTxn";
  readonly succeeded: boolean;
  readonly responses: readonly (LongRangeOp | LongTxn)[];
}

export interface LongRangeOp {
  readonly op: "longRange";
  /** As in `OperationResult`. */
  readonly revision: number;
  readonly range: LongRange;
}

/** Executes a transaction that only reads, unless its ranges take long. @throws QuorateError futureRevision, compacted */
export function openTxn(request: TxnRequest, context: TransactionContext): TxnResult | LongTxn {
  const plan = planTxn(request, context.store);
  checkState(plan, context);
  if (costOfPlan(plan, context.store) > SYNC_SCAN_MAX) return openPlan(plan, context.store);
  const budget = syncReadBudget();
  const result = runPlan(plan, { context, appends: 0, few: null, budget });
  return budget.isSpent ? openPlan(plan, context.store) : result;
}

function costOfPlan({ operations, nested }: Plan, store: VersionStore): number {
  let cost = nested.reduce((sum, plan) => sum + costOfPlan(plan, store), 0);
  for (const operation of operations) if (operation.op === "range") cost += keysScannedBy(operation, store);
  return cost;
}

function openPlan({ succeeded, operations, nested }: Plan, store: VersionStore): LongTxn {
  let at = 0;
  const responses = operations.map((operation): LongRangeOp | LongTxn => {
    if (operation.op === "txn") return openPlan(nested[at++]!, store);
    assert(operation.op === "range", () => `a transaction that only reads has the operation ${operation.op}`);
    return { op: "longRange", revision: store.revision, range: new LongRange(store, operation as RangeRequest) };
  });
  return { op: "longTxn", succeeded, responses };
}

/** A transaction with its selected branch, and the same for the transactions nested in that branch. */
export interface Plan {
  readonly succeeded: boolean;
  readonly operations: readonly Operation[];
  /** In the order of the `txn` operations in `operations`. */
  readonly nested: readonly Plan[];
  /** undefined unless it succeeded. */
  readonly extras: TxnExtras | undefined;
}

/** Evaluates the comparisons of a transaction. */
export function planTxn(request: TxnRequest, store: VersionStore): Plan {
  const succeeded = request.compare.every((compare) => holds(compare, store));
  const operations = succeeded ? request.success : request.failure;
  const nested: Plan[] = [];
  for (const operation of operations) if (operation.op === "txn") nested.push(planTxn(operation, store));
  return { succeeded, operations, nested, extras: succeeded ? request.extras : undefined };
}

/** The extras that take effect. */
export function selectedExtras({ extras, nested }: Plan): TxnExtras[] {
  return [...(extras === undefined ? [] : [extras]), ...nested.flatMap(selectedExtras)];
}

function checkPlan(plan: Plan, check: (operation: Operation) => void): void {
  let at = 0;
  for (const operation of plan.operations) {
    if (operation.op === "txn") checkPlan(plan.nested[at++]!, check);
    else check(operation);
  }
}

/** A negative revision counts as compacted, as in etcd. In a range request outside of transactions, it means the latest one. */
function checkRevision({ revision }: RangeRequest, store: VersionStore): void {
  if (revision === 0) return;
  if (revision > store.revision) throw errFutureRevision({ wanted: revision, revision: store.revision });
  if (revision < store.compactedRevision) throw errCompacted({ wanted: revision, compactRevision: store.compactedRevision });
}

interface Run {
  readonly context: TransactionContext;
  appends: number;
  /** For all ranges together. */
  readonly budget?: ReadBudget;
  /** Used without `budget`: the remaining budget for keys that are read eagerly. null before the first range. */
  few: ReadBudget | null;
  /** Like `few`, for the keys that deletions return. */
  deleted?: ReadBudget;
}

function runPlan(plan: Plan, run: Run): TxnResult {
  const { store } = run.context;
  let at = 0;
  const responses = plan.operations.map((operation): OperationResult => {
    if (operation.op === "txn") return { ...runPlan(plan.nested[at++]!, run), revision: 0 };
    const result = runOperation(operation, run) as OperationResult & { revision: number };
    result.revision = store.hasPending ? store.openRevision : store.revision; // a copy would read `prev`
    return result;
  });
  assert(at === plan.nested.length, () => `${at} of ${plan.nested.length} nested transactions were executed`);
  return { op: "txn", succeeded: plan.succeeded, responses };
}

function runOperation(operation: Exclude<Operation, { op: "txn" }>, run: Run) {
  const { context } = run;
  switch (operation.op) {
    case "range":
      return runRange(operation, run);
    case "put":
      return writePut(operation, context);
    case "append":
      return writeAppend(operation, run.appends++, context);
    case "delete":
      return executeDelete(operation, context, operation.prevKv ? (run.deleted ??= eagerReadBudget()) : undefined);
  }
}

function runRange(request: RangeRequest, run: Run): RangeOpResult {
  const { store } = run.context;
  if (run.budget?.isSpent === true) return { op: "range", kvs: [], more: true, count: 0 }; // all are read again, in slices
  if (run.budget !== undefined || store.keepRange === undefined) return { op: "range", ...store.range(request, run.budget) };
  const found = store.keepRange(request, (run.few ??= fewKeys()));
  return found.kept === undefined ? { op: "range", ...found } : (found as RangeOpResult);
}
