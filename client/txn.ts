/**
 * Builds a transaction: conditions, what to do if all of them are met, and what to do otherwise. Everything takes effect at one revision,
 * or nothing does.
 */
import { type Bytes, toUint8Array } from "../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../core/bytes/utf8.ts";
import { type QuorateError, errReceiptExpired, errStaleHolder } from "../core/errors.ts";
import { appendOp, createdAt, deleteOp, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp } from "../core/recipes/requests.ts";
import { bytes } from "./values.ts";
import type { Compare, KeyValue, LeaseId, Operation, OperationResult, TxnRequest } from "../core/store/command.ts";
import type { TxnOptions, ClientStore } from "./wire.ts";

/** Text is encoded as UTF-8. */
export type Data = string | Uint8Array;

/** Result of one operation of a transaction. */
export type TxnStep =
  | { did: "put" }
  | { did: "append"; key: string }
  | { did: "delete"; deleted: number }
  | { did: "get"; found: readonly TxnFound[] };

/** A key that a transaction has read. */
export interface TxnFound {
  key: string;
  text: string;
  bytes: Uint8Array<ArrayBuffer>;
  /** Revision of the key's last change. */
  revision: number;
  /** Revision at which the key was created. */
  created: number;
}

/** Result of a transaction. */
export interface TxnDone {
  /** Whether all conditions were met. */
  succeeded: boolean;
  revision: number;
  /** Results of the operations that were carried out, in order. */
  steps: readonly TxnStep[];
}

/** Something a transaction can depend on: a hold, such as a lock or a leadership, or a message taken from a queue. */
export interface Guard {
  guard(txn: TxnRequest): TxnRequest;
}

const NOTHING: TxnRequest = { compare: [], success: [], failure: [] };

/** The operations of one branch of a transaction. */
export class TxnBranch {
  readonly operations: Operation[] = [];

  /** Writes a key. */
  put(key: string, value: Data, options: { readonly lease?: LeaseId } = {}): this {
    return this.#add(putOp(utf8Encode(key), dataOf(value), options.lease));
  }

  /** Writes a new key: `prefix`, and the revision in 20 digits. Such keys sort in the order of writing. */
  append(prefix: string, value: Data, options: { readonly suffix?: string; readonly lease?: LeaseId } = {}): this {
    return this.#add(appendOp(utf8Encode(prefix), utf8Encode(options.suffix ?? ""), dataOf(value), options.lease));
  }

  /** Deletes a key. */
  delete(key: string): this {
    return this.#add(deleteOp(oneKey(utf8Encode(key))));
  }

  /** Deletes all keys with this prefix. */
  deleteAll(prefix: string): this {
    return this.#add(deleteOp(keysUnder(utf8Encode(prefix))));
  }

  /** Reads a key. */
  get(key: string): this {
    return this.#add(rangeOp(oneKey(utf8Encode(key))));
  }

  /** Reads all keys with this prefix, or the first `limit`. */
  list(prefix: string, options: { readonly limit?: number } = {}): this {
    return this.#add(rangeOp(keysUnder(utf8Encode(prefix)), { limit: options.limit ?? 0 }));
  }

  #add(operation: Operation): this {
    this.operations.push(operation);
    return this;
  }
}

/** A transaction. Operations added to it directly are carried out if all conditions are met. */
export class Txn extends TxnBranch {
  readonly #store: ClientStore;
  readonly #compare: Compare[] = [];
  readonly #guards: { readonly compare: readonly Compare[]; readonly lost: () => QuorateError }[] = [];
  readonly #otherwise = new TxnBranch();

  constructor(store: ClientStore) {
    super();
    this.#store = store;
  }

  /** Only if the key was last changed at this revision; 0: if it does not exist. */
  ifRevision(key: string, revision: number): this {
    return this.#if(modifiedAt(utf8Encode(key), revision));
  }

  /** Only if the key does not exist. */
  ifAbsent(key: string): this {
    return this.#if(createdAt(utf8Encode(key), 0));
  }

  /** Only if the key exists. */
  ifPresent(key: string): this {
    return this.#if({ ...oneKey(utf8Encode(key)), target: "create", operator: "greater", value: 0 });
  }

  /** Only if the key has this value. */
  ifValue(key: string, value: Data): this {
    return this.#if(isAt("value", oneKey(utf8Encode(key)), dataOf(value)));
  }

  /**
   * Only if a lock, leadership or other hold is not lost. Otherwise `commit` fails with `staleHolder`, or carries out the operations of
   * `else` if there are any.
   * @throws QuorateError `sessionLost` if it is already known to be lost
   */
  ifHeld(hold: Guard): this {
    return this.#guardedBy(hold, errStaleHolder);
  }

  /**
   * Acknowledges a message, if it still belongs to this consumer. Effects inside the store therefore happen exactly once. Otherwise
   * `commit` fails with `receiptExpired`, or carries out the operations of `else` if there are any.
   */
  acknowledge(delivery: Guard): this {
    return this.#guardedBy(delivery, errReceiptExpired);
  }

  /** What to do if a condition is not met. */
  else(fill: (branch: TxnBranch) => unknown): this {
    fill(this.#otherwise);
    return this;
  }

  /** The request, for functions that take a transaction. */
  request(): TxnRequest {
    return { compare: this.#compare, success: this.operations, failure: this.#otherwise.operations };
  }

  /**
   * Sends the transaction.
   * @throws QuorateError `staleHolder` or `receiptExpired` if a guard was lost; if `isUnknown(error)` is true, the transaction may have
   * been applied
   */
  async commit(options: TxnOptions = {}): Promise<TxnDone> {
    const { succeeded, revision, responses } = await this.#store.txn(this.request(), options);
    // With an `else` branch, a failed guard is not an error: the branch has handled it.
    if (!succeeded && this.#otherwise.operations.length === 0) await this.#checkGuards(options);
    return { succeeded, revision, steps: responses.map(stepOf) };
  }

  #if(compare: Compare): this {
    this.#compare.push(compare);
    return this;
  }

  #guardedBy(guard: Guard, lost: () => QuorateError): this {
    const { compare, success } = guard.guard(NOTHING);
    this.#compare.push(...compare);
    this.operations.push(...success);
    this.#guards.push({ compare, lost });
    return this;
  }

  /** Checks whether a guard caused the failure. A lost guard never becomes valid again, so a later read is reliable. */
  async #checkGuards({ signal }: TxnOptions): Promise<void> {
    for (const { compare, lost } of this.#guards) {
      const isOnly = compare.length === this.#compare.length;
      if (isOnly || !(await this.#store.txn({ ...NOTHING, compare }, { signal })).succeeded) throw lost();
    }
  }
}

function stepOf(result: OperationResult): TxnStep {
  switch (result.op) {
    case "range":
      return { did: "get", found: result.kvs.map(foundOf) };
    case "delete":
      return { did: "delete", deleted: result.deleted };
    case "append":
      return { did: "append", key: utf8Decode(result.key) };
    default:
      return { did: "put" };
  }
}

function foundOf({ key, value, modRevision, createRevision }: KeyValue): TxnFound {
  return { key: utf8Decode(key), text: utf8Decode(value), bytes: toUint8Array(value), revision: modRevision, created: createRevision };
}

export function dataOf(data: Data): Bytes {
  return typeof data === "string" ? utf8Encode(data) : bytes.encode(data);
}
