/**
 * etcd's KV service: validates requests, runs them as commands or reads of the store, and converts the results to replies. Methods return a
 * promise only if they have to wait.
 * Source: etcd's rpc.proto and v3rpc/key.go.
 *
 * `bytesAtMost` is an upper bound for the size of the request in protobuf, so that the exact size is only calculated for large requests.
 */
import { EMPTY } from "../../../bytes/bytes.ts";
import { errEmptyKey, errInvalidSortOption, errKeyNotFound, errNotStreamed } from "../../../errors.ts";
import { unreachable } from "../../../invariant.ts";
import type { Member } from "../../../replica/member.ts";
import {
  type Compare,
  type CompareOperator,
  type CompareTarget,
  type Operation,
  type OperationResult,
  type RangeRequest,
  type RangeResult,
  type SortOrder,
  type SortTarget,
  type TxnRequest,
  type TxnResult,
} from "../../../store/command.ts";
import { checkDelete, checkPut, checkRange, checkTxn, checkTxnLists, isReadOnly } from "../../../store/mvcc/transaction.ts";
import { isLong, hasLazyList, listsOf, mayBeLong, replacedBy } from "../../../store/long-result.ts";
import { LongRange } from "../../../store/mvcc/long-range.ts";
import { isFiltered } from "../../../store/mvcc/range-request.ts";
import { type LongMessage, LongReply, deletedKeys, executedTxn, foundKeys, longRange, longTxn } from "./long-reply.ts";
import { checkPrevious } from "../../../access/previous-values.ts";
import { replyBytes, scheduleRead, BUDGET_BYTES } from "../../../local-store/scheduled-reads.ts";
import type { SlicingHost } from "../../sliced-reply.ts";
import { rangeParts } from "./range-stream.ts";
import { checkRequestSize } from "../codec/message-size.ts";
import {
  type CompactionRequestMessage,
  type CompareMessage,
  DELETE_RANGE_REQUEST,
  type DeleteRangeRequestMessage,
  type DeleteRangeResponseMessage,
  type HeaderOnly,
  PUT_REQUEST,
  type PutRequestMessage,
  type PutResponseMessage,
  type RangeRequestMessage,
  type RangeResponseMessage,
  type RangeStreamResponseMessage,
  type RequestOpMessage,
  RESPONSE_OP,
  type ResponseOpMessage,
  TXN_REQUEST,
  type TxnRequestMessage,
  type TxnResponseMessage,
} from "../codec/messages.ts";
import { headerOf, innerHeader } from "./response-header.ts";
import type { Requester } from "../../../access/requester.ts";

export interface RequestLimits {
  /** Maximum number of operations, and of comparisons, in a transaction. */
  readonly maxTxnOps: number;
  /** Maximum size of a request in protobuf. */
  readonly maxRequestBytes: number;
}

type Answer<Reply> = Reply | LongReply | Promise<Reply | LongReply>;

const SORT_ORDERS: readonly SortOrder[] = ["none", "ascend", "descend"];
const SORT_TARGETS: readonly SortTarget[] = ["key", "version", "create", "mod", "value"];
const OPERATORS: readonly CompareOperator[] = ["equal", "greater", "less", "notEqual"];
const TARGETS: readonly CompareTarget[] = ["version", "create", "mod", "value", "lease"];

/** Replies with many or large keys are generated in time slices. */
export class KvService {
  readonly #member: Member;
  readonly #host: SlicingHost & RequestLimits;

  constructor(member: Member, host: SlicingHost & RequestLimits) {
    this.#member = member;
    this.#host = host;
  }

  range(message: RangeRequestMessage, requester?: Requester): Answer<RangeResponseMessage> {
    const request = rangeOf(message);
    checkRange(request);
    const barrier = message.serializable ? undefined : this.#member.readBarrier();
    return barrier === undefined ? this.#range(request, requester) : barrier.then(() => this.#range(request, requester));
  }

  #range(request: RangeRequest, requester: Requester | undefined): Answer<RangeResponseMessage> {
    const { store } = this.#member;
    return scheduleRead(this.#host, {
      read: () => this.#rangeReply(store.openRange(request)),
      isLight: () => store.isLight?.(request) !== false,
      bytesOf: (reply) => (reply instanceof LongReply ? BUDGET_BYTES : replyBytes([reply.kvs])),
      requester,
      heedsBacklog: true,
    });
  }

  #rangeReply(found: RangeResult | LongRange): RangeResponseMessage | LongReply {
    const header = headerOf(this.#member);
    if (found instanceof LongRange) return this.#long(longRange(header, found));
    if (isLong([found.kvs])) return this.#long(foundKeys(header, found));
    const { kvs, more, count } = found;
    return { header, kvs, more, count };
  }

  /** Streams a range, so that neither side buffers all of it. @throws QuorateError notStreamed, and the errors of `range` */
  rangeStream(message: RangeRequestMessage): AsyncIterable<RangeStreamResponseMessage> {
    const request = rangeOf(message);
    checkRange(request);
    if (request.sortOrder !== "none" && (request.sortOrder !== "ascend" || request.sortTarget !== "key"))
      throw errNotStreamed("custom sort orders");
    if (isFiltered(request)) throw errNotStreamed("revision filters");
    const open = async () => {
      if (!message.serializable) await this.#member.readBarrier();
      const { store } = this.#member;
      return scheduleRead(this.#host, {
        read: () => ({ header: headerOf(this.#member), found: store.openRange(request) }),
        isLight: () => store.isLight?.(request) !== false,
        bytesOf: ({ found }) => (found instanceof LongRange ? BUDGET_BYTES : replyBytes([found.kvs])),
      });
    };
    return rangeParts(open, this.#host);
  }

  #long(message: LongMessage, isOfWrite = false): LongReply {
    return new LongReply(message, this.#host, isOfWrite);
  }

  async put(message: PutRequestMessage, bytesAtMost: number): Promise<PutResponseMessage> {
    checkPut(message);
    checkRequestSize(PUT_REQUEST, message, bytesAtMost, this.#host.maxRequestBytes);
    const { key, value, lease, prevKv, ignoreValue, ignoreLease } = message;
    const { revision, result } = await this.#member.propose({ kind: "put", key, value, lease, prevKv, ignoreValue, ignoreLease });
    return { header: headerOf(this.#member, revision), prevKv: result.prev };
  }

  async deleteRange(message: DeleteRangeRequestMessage, bytesAtMost: number): Promise<DeleteRangeResponseMessage | LongReply> {
    const { key, rangeEnd, prevKv } = message;
    checkDelete({ key, end: rangeEnd });
    checkRequestSize(DELETE_RANGE_REQUEST, message, bytesAtMost, this.#host.maxRequestBytes);
    const { revision, result } = await this.#member.propose({ kind: "delete", key, end: rangeEnd, prevKv });
    const header = headerOf(this.#member, revision);
    if (isLong(listsOf(result))) return this.#long(deletedKeys(header, result), true);
    return { header, deleted: result.deleted, prevKvs: result.prev };
  }

  txn(message: TxnRequestMessage, bytesAtMost: number, requester?: Requester): Answer<TxnResponseMessage> {
    const request = this.#checkedTxn(message);
    if (isReadOnly(request)) {
      const barrier = isSerializable(message) ? undefined : this.#member.readBarrier();
      return barrier === undefined ? this.#readTxn(request, requester) : barrier.then(() => this.#readTxn(request, requester));
    }
    checkRequestSize(TXN_REQUEST, message, bytesAtMost, this.#host.maxRequestBytes);
    return this.#writeTxn(request, requester);
  }

  #checkedTxn(message: TxnRequestMessage): TxnRequest {
    let request: TxnRequest;
    try {
      request = txnOf(message);
    } catch (error) {
      checkInOrder(message, this.#host.maxTxnOps);
      throw error;
    }
    checkTxn(request, this.#host.maxTxnOps);
    return request;
  }

  #readTxn(request: TxnRequest, requester: Requester | undefined): Answer<TxnResponseMessage> {
    const isLight = (): boolean => this.#member.store.isLight?.(request) !== false;
    return scheduleRead(this.#host, { read: () => this.#readAtOnce(request), isLight, bytesOf: txnBytes, requester, heedsBacklog: true });
  }

  #readAtOnce(request: TxnRequest): TxnResponseMessage | LongReply {
    const { store } = this.#member;
    const result = store.openTxn(request);
    return result.op === "longTxn" ? this.#long(longTxn(headerOf(this.#member), result)) : this.#txnReply(store.revision, result, false);
  }

  async #writeTxn(request: TxnRequest, requester: Requester | undefined): Promise<TxnResponseMessage | LongReply> {
    checkPrevious(this.#member.store, request);
    const { revision, result } = await this.#member.propose({ ...request, kind: "txn" });
    if (!hasLazyList(listsOf(result))) return this.#txnReply(revision, result);
    const read = () => this.#txnReply(revision, result);
    return scheduleRead(this.#host, { read, bytesOf: txnBytes, requester, isOfWrite: true });
  }

  #txnReply(revision: number, result: TxnResult, isOfWrite = true): TxnResponseMessage | LongReply {
    const header = headerOf(this.#member, revision);
    if (mayBeLong([...listsOf(result), replacedBy(result)])) return this.#long(executedTxn(header, result, responseOf), isOfWrite);
    return { header, succeeded: result.succeeded, responses: result.responses.map(responseOf) };
  }

  /** With `physical`, etcd replies after the space has been freed. Here it is freed in the background after the reply. */
  async compact({ revision }: CompactionRequestMessage): Promise<HeaderOnly> {
    const applied = await this.#member.propose({ kind: "compact", revision });
    return { header: headerOf(this.#member, applied.revision) };
  }
}

function txnBytes(reply: TxnResponseMessage | LongReply): number {
  if (reply instanceof LongReply) return BUDGET_BYTES;
  let bytes = 0;
  for (const { responseRange: range, responseTxn: txn } of reply.responses)
    bytes += range === null ? (txn === null ? 0 : txnBytes(txn)) : replyBytes([range.kvs]);
  return bytes;
}

/** @throws QuorateError invalidSortOption for an unknown target (etcd 3.4 crashes) */
function rangeOf(message: RangeRequestMessage): RangeRequest {
  const target = SORT_TARGETS[message.sortTarget];
  if (target === undefined) throw errInvalidSortOption();
  const order = SORT_ORDERS[message.sortOrder];
  return {
    key: message.key,
    end: message.rangeEnd,
    revision: message.revision,
    limit: message.limit,
    sortTarget: order === undefined ? "key" : target, // an unknown order means no sorting
    sortOrder: order ?? "none",
    keysOnly: message.keysOnly,
    countOnly: message.countOnly,
    minModRevision: message.minModRevision,
    maxModRevision: message.maxModRevision,
    minCreateRevision: message.minCreateRevision,
    maxCreateRevision: message.maxCreateRevision,
  };
}

/** @throws QuorateError invalidSortOption, keyNotFound */
export function txnOf(message: TxnRequestMessage): TxnRequest {
  return {
    compare: message.compare.map(compareOf),
    success: message.success.map(operationOf),
    failure: message.failure.map(operationOf),
  };
}

/** An operand for a different target is ignored, and the comparison is with zero. */
function compareOf(message: CompareMessage): Compare {
  const target = TARGETS[message.target] ?? null;
  return {
    key: message.key,
    end: message.rangeEnd,
    target,
    operator: OPERATORS[message.result] ?? null,
    value: operandOf(target, message),
  };
}

function operandOf(target: CompareTarget | null, message: CompareMessage): Compare["value"] {
  switch (target) {
    case "version":
      return message.version ?? 0;
    case "create":
      return message.createRevision ?? 0;
    case "mod":
      return message.modRevision ?? 0;
    case "value":
      return message.value ?? EMPTY;
    case "lease":
      return (message.lease ?? "0") as Compare["value"];
    case null:
      return 0;
    default:
      return unreachable(target);
  }
}

/** @throws QuorateError keyNotFound if there is no operation, as in etcd */
function operationOf({ requestRange, requestPut, requestDeleteRange, requestTxn }: RequestOpMessage): Operation {
  if (requestRange !== null) return { ...rangeOf(requestRange), op: "range" };
  if (requestPut !== null) return { ...requestPut, op: "put" };
  if (requestDeleteRange !== null) {
    const { key, rangeEnd, prevKv } = requestDeleteRange;
    return { op: "delete", key, end: rangeEnd, prevKv };
  }
  if (requestTxn !== null) return { op: "txn", ...txnOf(requestTxn) };
  throw errKeyNotFound();
}

/** Finds the first error in etcd's order, for a transaction that cannot be converted. @throws QuorateError */
function checkInOrder({ compare, success, failure }: TxnRequestMessage, maxTxnOps: number, level = 1): void {
  checkTxnLists({ compare, success, failure }, maxTxnOps, level);
  for (const { key } of compare) if (key === EMPTY) throw errEmptyKey();
  for (const message of [...success, ...failure]) {
    if (message.requestTxn !== null) checkInOrder(message.requestTxn, maxTxnOps, level + 1);
    else {
      const operation = operationOf(message);
      if (operation.op === "range") checkRange(operation);
      else if (operation.op === "put") checkPut(operation);
      else if (operation.op === "delete") checkDelete(operation);
    }
  }
}

/** As in etcd, both branches must contain only serializable ranges. */
function isSerializable(message: TxnRequestMessage): boolean {
  const loose = (operation: RequestOpMessage): boolean => operation.requestRange?.serializable === true;
  return message.success.every(loose) && message.failure.every(loose);
}

function responseOf(result: OperationResult): ResponseOpMessage {
  const header = innerHeader(result.revision);
  switch (result.op) {
    case "range": {
      const { kvs, more, count } = result;
      return { ...RESPONSE_OP.defaults, responseRange: { header, kvs, more, count } };
    }
    case "put":
      return { ...RESPONSE_OP.defaults, responsePut: { header, prevKv: result.prev } };
    case "append": // v3 has no such request; an append is reported as a put
      return { ...RESPONSE_OP.defaults, responsePut: { header, prevKv: null } };
    case "delete":
      return { ...RESPONSE_OP.defaults, responseDeleteRange: { header, deleted: result.deleted, prevKvs: result.prev } };
    case "txn":
      return {
        ...RESPONSE_OP.defaults,
        responseTxn: { header, succeeded: result.succeeded, responses: result.responses.map(responseOf) },
      };
    default:
      return unreachable(result);
  }
}
