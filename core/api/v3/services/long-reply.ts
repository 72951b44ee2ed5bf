/**
 * Replies too large to generate synchronously. Their keys are read and encoded in slices, with backpressure from the client, so one slice
 * bounds both memory use and the delay for other requests. The client receives an ordinary message.
 *
 * The list of keys is a field of its message, and each slice is encoded by that message's encoder. Protobuf parts can simply be
 * concatenated; JSON needs brackets and commas added.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { errReplyTooLarge } from "../../../errors.ts";
import {
  type DeleteResult,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type OperationResult,
  type RangeResult,
  type TxnResult,
} from "../../../store/command.ts";
import { slicesOfKeys } from "../../../store/lease/lease-keys.ts";
import { BufferedKeys, type LongList, type LongRange, SLICE_LIMITS } from "../../../store/mvcc/long-range.ts";
import type { LongRangeOp, LongTxn } from "../../../store/mvcc/transaction.ts";
import type { RequestSource } from "../../../access/credentials.ts";
import { type HeldContent, SlicedReply, type SlicingHost } from "../../sliced-reply.ts";
import { jsonEncoder } from "../codec/json-codec.ts";
import type { MessageTable } from "../codec/message-table.ts";
import {
  DELETE_RANGE_RESPONSE,
  KEY_VALUE,
  LEASE_LEASES_RESPONSE,
  LEASE_TIME_TO_LIVE_RESPONSE,
  type LeaseTimeToLiveResponseMessage,
  RANGE_RESPONSE,
  RESPONSE_OP,
  type ResponseHeader,
  type ResponseOpMessage,
  TXN_RESPONSE,
} from "../codec/messages.ts";
import { fieldHead, protobufEncoder, varintBytes } from "../codec/protobuf-codec.ts";
import { innerHeader } from "./response-header.ts";
import type { Steps } from "../../../flow/steps.ts";

/** The largest message that etcd's clients accept and etcd sends, in protobuf. */
const REPLY_BYTES_MAX = 2 ** 31 - 1;
/** A message that is encoded in slices. */
export interface LongMessage extends HeldContent {
  /** Size in protobuf. Known after `prepare`. */
  readonly bytes: number;
  json(): Generator<Bytes, void, void>;
  protobuf(): Generator<Bytes, void, void>;
}

/** The encoders for a message with one long list. */
class ListCodec<T, Element> {
  readonly json: (part: Partial<T>) => Bytes;
  readonly protobuf: (part: Partial<T>) => Bytes;
  readonly list: keyof T;
  /** The JSON that precedes the elements in a message containing only the list. */
  readonly opening: string;
  /** Size of an element in protobuf. */
  readonly bytesOf: (element: Element) => number;

  constructor(table: MessageTable<T>, list: keyof T, bytesOf: (element: Element) => number) {
    this.bytesOf = bytesOf;
    const [json, protobuf] = [jsonEncoder(table), protobufEncoder(table)];
    this.json = (part) => json({ ...table.defaults, ...part });
    this.protobuf = (part) => protobuf({ ...table.defaults, ...part });
    this.list = list;
    this.opening = `{"${table.fields.find(({ property }) => property === list)!.name}":[`;
  }
}

const RANGE = new ListCodec(RANGE_RESPONSE, "kvs", elementBytes);
const DELETED = new ListCodec(DELETE_RANGE_RESPONSE, "prevKvs", elementBytes);
const TXN = new ListCodec(TXN_RESPONSE, "responses", () => 0); // its elements are messages that know their size
const LEASED = new ListCodec(LEASE_TIME_TO_LIVE_RESPONSE, "keys", (key: Bytes) => 1 + varintBytes(key.length) + key.length);
const encodeLeases = protobufEncoder(LEASE_LEASES_RESPONSE);
const LEASES = new ListCodec(
  LEASE_LEASES_RESPONSE,
  "leases",
  (lease: { id: LeaseId }) => encodeLeases({ header: null, leases: [lease] }).length,
);

/** Like `LongList`, with any elements. */
interface Elements<Element> extends Pick<LongList, "size" | "release"> {
  prepare(sizeOf: (element: Element) => number): Steps;
  slices(): Iterable<readonly Element[]>;
}

function* slicesOfLeases(ids: readonly LeaseId[]): Generator<readonly { id: LeaseId }[], void, void> {
  for (let at = 0; at < ids.length; at += SLICE_LIMITS.keys) yield ids.slice(at, at + SLICE_LIMITS.keys).map((id) => ({ id }));
}

/** A list whose elements are in memory. */
class InMemoryList<Name, Element> implements Elements<Element> {
  size = 0;
  readonly #find: () => Steps<readonly Name[]>;
  readonly #split: (all: readonly Name[]) => Iterable<readonly Element[]>;
  #all: readonly Name[] = [];

  constructor(find: () => Steps<readonly Name[]>, split: (all: readonly Name[]) => Iterable<readonly Element[]>) {
    this.#find = find;
    this.#split = split;
  }

  *prepare(sizeOf: (element: Element) => number): Steps {
    this.#all = yield* this.#find();
    for (const slice of this.slices()) {
      for (const element of slice) this.size += sizeOf(element);
      yield;
    }
  }

  slices(): Iterable<readonly Element[]> {
    return this.#split(this.#all);
  }

  release(): void {}
}

/** A message with one long list of keys. */
class ListMessage<T, Element> implements LongMessage {
  bytes = 0;
  readonly #codec: ListCodec<T, Element>;
  readonly #list: Elements<Element>;
  readonly #head: () => Partial<T>;
  readonly #after: () => Partial<T>;

  /** @param before the header and fields before the list @param after the fields after it. Functions are called after `prepare` */
  constructor(
    codec: ListCodec<T, Element>,
    list: Elements<Element>,
    before: Partial<T> | (() => Partial<T>),
    after: () => Partial<T> = () => ({}),
  ) {
    this.#codec = codec;
    this.#list = list;
    this.#head = typeof before === "function" ? before : () => before;
    this.#after = after;
  }

  get #before(): Partial<T> {
    return this.#head();
  }

  *prepare(): Steps {
    yield* this.#list.prepare(this.#codec.bytesOf);
    const { protobuf } = this.#codec;
    this.bytes = protobuf(this.#before).length + this.#list.size + protobuf(this.#after()).length;
  }

  *json(): Generator<Bytes, void, void> {
    const { json, opening } = this.#codec;
    let text = json(this.#before).slice(0, -1);
    let lead = `,${opening.slice(1)}`;
    for (const slice of this.#list.slices()) {
      if (slice.length > 0) {
        text += lead + json(this.#partOf(slice)).slice(opening.length, -2);
        lead = ",";
      }
      yield text as Bytes;
      text = "";
    }
    const after = json(this.#after()).slice(1);
    yield `${text}${lead === "," ? "]" : ""}${after === "}" ? "" : ","}${after}` as Bytes;
  }

  *protobuf(): Generator<Bytes, void, void> {
    const { protobuf } = this.#codec;
    yield protobuf(this.#before);
    for (const slice of this.#list.slices()) yield protobuf(this.#partOf(slice));
    yield protobuf(this.#after());
  }

  #partOf(slice: readonly Element[]): Partial<T> {
    return { [this.#codec.list]: slice } as Partial<T>;
  }

  release(): void {
    this.#list.release();
  }
}

/** Size of a key as an element of a list. The numbers of the fields are below 16, so that each tag takes a byte. */
function elementBytes({ key, value, createRevision, modRevision, version, lease }: KeyValue): number {
  let bytes = 0;
  for (const text of [key, value]) if (text !== EMPTY) bytes += 1 + varintBytes(text.length) + text.length;
  for (const number of [createRevision, modRevision, version]) if (number !== 0) bytes += 1 + varintBytes(number);
  if (lease !== NO_LEASE) bytes += encodeKeyValue({ ...KEY_VALUE.defaults, lease }).length;
  return 1 + varintBytes(bytes) + bytes;
}

const encodeKeyValue = protobufEncoder(KEY_VALUE);
const opJson = jsonEncoder(RESPONSE_OP);
const opProtobuf = protobufEncoder(RESPONSE_OP);

/** An operation's response that is encoded in one step. */
class ShortOp implements LongMessage {
  readonly bytes: number;
  readonly #message: ResponseOpMessage;

  constructor(message: ResponseOpMessage) {
    this.#message = message;
    this.bytes = opProtobuf(message).length;
  }

  *prepare(): Steps {}

  *json(): Generator<Bytes, void, void> {
    yield opJson(this.#message);
  }

  *protobuf(): Generator<Bytes, void, void> {
    yield opProtobuf(this.#message);
  }

  release(): void {}
}

/** The response to an operation with a long list. */
class LongOp implements LongMessage {
  readonly #message: LongMessage;
  readonly #name: string;
  readonly #number: number;

  constructor(property: keyof ResponseOpMessage, message: LongMessage) {
    const { name, number } = RESPONSE_OP.fields.find((field) => field.property === property)!;
    this.#message = message;
    this.#name = name;
    this.#number = number;
  }

  get bytes(): number {
    return this.#head.length + this.#message.bytes;
  }

  get #head(): Bytes {
    return fieldHead(this.#number, this.#message.bytes);
  }

  prepare(): Steps {
    return this.#message.prepare();
  }

  *json(): Generator<Bytes, void, void> {
    yield `{"${this.#name}":` as Bytes;
    yield* this.#message.json();
    yield "}" as Bytes;
  }

  *protobuf(): Generator<Bytes, void, void> {
    yield this.#head;
    yield* this.#message.protobuf();
  }

  release(): void {
    this.#message.release();
  }
}

const RESPONSES_FIELD = TXN_RESPONSE.fields.find(({ property }) => property === "responses")!.number;

/** The response to a transaction. */
class TxnMessage implements LongMessage {
  readonly #before: { readonly header: ResponseHeader; readonly succeeded: boolean };
  readonly #responses: readonly LongMessage[];

  constructor(before: { readonly header: ResponseHeader; readonly succeeded: boolean }, responses: readonly LongMessage[]) {
    this.#before = before;
    this.#responses = responses;
  }

  get bytes(): number {
    return this.#responses.reduce(
      (sum, { bytes }) => sum + fieldHead(RESPONSES_FIELD, bytes).length + bytes,
      TXN.protobuf(this.#before).length,
    );
  }

  *prepare(): Steps {
    let bytes = 0;
    for (const response of this.#responses) {
      yield* response.prepare();
      if ((bytes += response.bytes) > REPLY_BYTES_MAX) return; // already too large, so skip the remaining responses
    }
    if (this.#responses.length > 0) yield; // there may be thousands of nested transactions whose responses never yield
  }

  *json(): Generator<Bytes, void, void> {
    if (this.#responses.length === 0) return yield TXN.json(this.#before);
    let lead = `${TXN.json(this.#before).slice(0, -1)},${TXN.opening.slice(1)}`;
    for (const response of this.#responses) {
      yield lead as Bytes;
      yield* response.json();
      lead = ",";
    }
    yield "]}" as Bytes;
  }

  *protobuf(): Generator<Bytes, void, void> {
    yield TXN.protobuf(this.#before);
    for (const response of this.#responses) {
      yield fieldHead(RESPONSES_FIELD, response.bytes);
      yield* response.protobuf();
    }
  }

  release(): void {
    for (const response of this.#responses) response.release();
  }
}

/** The reply to a range request that has not been read yet. */
export function longRange(header: ResponseHeader, range: LongRange): LongMessage {
  return new ListMessage(RANGE, range, { header }, () => ({ more: range.more, count: range.count }));
}

/** The reply to a range request with many keys, or large ones. */
export function foundKeys(header: ResponseHeader, found: RangeResult): LongMessage {
  return new ListMessage(RANGE, new BufferedKeys(found.kept ?? found.kvs), { header }, () => ({ more: found.more, count: found.count }));
}

/** The reply to a deletion that returns many keys, or large ones. */
export function deletedKeys(header: ResponseHeader, result: DeleteResult): LongMessage {
  return new ListMessage(DELETED, new BufferedKeys(result.kept ?? result.prev), { header, deleted: result.deleted });
}

/** The reply about a lease with many keys. */
export function leasedKeys(before: () => Omit<LeaseTimeToLiveResponseMessage, "keys">, keys: Steps<readonly Bytes[]>): LongMessage {
  return new ListMessage(LEASED, new InMemoryList(() => keys, slicesOfKeys), before);
}

/** The reply with many leases. */
export function listedLeases(header: ResponseHeader, ids: Steps<readonly LeaseId[]>): LongMessage {
  return new ListMessage(LEASES, new InMemoryList(() => ids, slicesOfLeases), { header });
}

/** For replies with only a header and a list. @returns a factory that takes the list's slices and iterates over them twice */
export function listedItems<T extends { readonly header: ResponseHeader | null }>(
  table: MessageTable<T>,
  list: keyof T,
): (header: ResponseHeader, slices: () => Iterable<readonly unknown[]>) => LongMessage {
  let codec: ListCodec<T, unknown> | undefined;
  return (header, slices) => {
    const { protobuf } = (codec ??= new ListCodec(table, list, () => 0));
    const elements = {
      size: 0,
      *prepare(): Steps {
        for (const slice of slices()) {
          elements.size += protobuf({ [list]: slice } as Partial<T>).length;
          yield;
        }
      },
      slices,
      release: () => {},
    };
    return new ListMessage(codec, elements, { header } as Partial<T>);
  };
}

/** The reply to a read-only transaction whose ranges have not been read yet. */
export function longTxn(header: ResponseHeader, { succeeded, responses }: LongTxn): LongMessage {
  const opened = (op: LongRangeOp | LongTxn): LongMessage =>
    op.op === "longTxn"
      ? new LongOp("responseTxn", longTxn(innerHeader(0), op))
      : new LongOp("responseRange", longRange(innerHeader(op.revision), op.range));
  return new TxnMessage({ header, succeeded }, responses.map(opened));
}

/** The reply to a transaction with many keys, or large ones. @param short converts the result of an operation that has none */
export function executedTxn(
  header: ResponseHeader,
  { succeeded, responses }: TxnResult,
  short: (result: OperationResult) => ResponseOpMessage,
): LongMessage {
  const responseOf = (result: OperationResult): LongMessage => {
    const inner = innerHeader(result.revision);
    if (result.op === "range") return new LongOp("responseRange", foundKeys(inner, result));
    if (result.op === "delete") return new LongOp("responseDeleteRange", deletedKeys(inner, result));
    if (result.op === "txn") return new LongOp("responseTxn", executedTxn(inner, result, short));
    return new ShortOp(short(result));
  };
  return new TxnMessage({ header, succeeded }, responses.map(responseOf));
}

/** A reply generated in slices. Call `prepare`, then `json` or `protobuf`, and read at least the first chunk. */
export class LongReply {
  /** Whether it responds to a write, which must not be reported as canceled while its client may still be reading. */
  readonly isOfWrite: boolean;
  /** null if the reply was aborted. */
  #message: LongMessage | null;
  readonly #reply: SlicedReply;

  constructor(message: LongMessage, host: SlicingHost, isOfWrite = false) {
    this.isOfWrite = isOfWrite;
    this.#message = message;
    this.#reply = new SlicedReply(
      { isOfWrite, prepare: () => message.prepare(), release: () => message.release(), drop: () => (this.#message = null) },
      host,
    );
  }

  /** Size in protobuf. Known after `prepare`. */
  get bytes(): number {
    return this.#message!.bytes;
  }

  /**
   * Does everything that can fail.
   * @param isWanted whether the client still waits for the reply
   * @param source that client
   * @throws QuorateError replyTooLarge, compacted, waitCanceled
   */
  async prepare(isWanted: () => boolean, source?: RequestSource): Promise<void> {
    await this.#reply.prepare(isWanted, source);
    if (this.bytes <= REPLY_BYTES_MAX) return;
    this.#reply.end();
    throw errReplyTooLarge(this.bytes, REPLY_BYTES_MAX);
  }

  /** The message as JSON chunks. */
  json(): AsyncGenerator<Bytes, void, void> {
    return this.#reply.chunks(this.#message!.json());
  }

  /** The message as protobuf chunks. */
  protobuf(): AsyncGenerator<Bytes, void, void> {
    return this.#reply.chunks(this.#message!.protobuf());
  }
}
