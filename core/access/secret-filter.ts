/**
 * Keeps secrets (secret-keys.ts) from a caller who may only read them as part of a wider range. Such a caller gets these keys with empty
 * values, so that counts, pages and revisions stay right. This is in addition to the check of the read permission, and happens outside of
 * the state machine, whose results must be the same in all releases.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { QuorateError, errPermissionDenied } from "../errors.ts";
import { oneKey, readOf } from "../recipes/requests.ts";
import type { KeyList, KeyRange, KeyValue, OperationResult, RangeRequest, RangeResult, TxnRequest, TxnResult } from "../store/command.ts";
import { lazyRangeResult } from "../store/long-result.ts";
import { LongRange } from "../store/mvcc/long-range.ts";
import type { LongTxn } from "../store/mvcc/transaction.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchEvent, Watcher } from "../store/watch/watcher.ts";
import { type Entry, commonOf, entryPermits, readableRangesOf } from "../tokens/entry.ts";
import type { Caller } from "./caller.ts";
import { isSecretKey, namesSecrets, secretPartsOf } from "./secret-keys.ts";

/** Checks the requests of one caller, and filters their results. */
export class SecretFilter {
  readonly #store: StoreView;
  readonly #caller: Caller;

  /** @param store not restricted to the caller */
  constructor(store: StoreView, caller: Caller) {
    this.#store = store;
    this.#caller = caller;
  }

  /** The roles and each block of the token must allow replacing these secrets, or name them. */
  #maySee(secrets: KeyRange): boolean {
    const { auth } = this.#store;
    const user = this.#caller.user ?? "";
    const isNaming = (grant: KeyRange): boolean => namesSecrets(grant, secrets);
    const reveals = (entry: Entry): boolean => entryPermits(entry, "put", commonOf(secrets)) || readableRangesOf(entry).some(isNaming);
    if (this.#caller.scope?.hasInEachBlock(reveals) === false) return false;
    if (auth.permits(user, "put", secrets) || auth.entriesOf(user).some(reveals)) return true;
    return auth.user(user)?.roles.some((role) => auth.role(role)?.permissions.some(isNaming)) === true;
  }

  #hiddenIn(range: KeyRange): KeyRange[] {
    return secretPartsOf(range).filter((part) => !this.#maySee(part));
  }

  /** Whether a key holds a secret that the caller may not see. */
  isHidden(key: Bytes): boolean {
    return isSecretKey(key) && !this.#maySee(oneKey(key));
  }

  /** Decides once for each key, because a long reply is measured before it is sent, and roles can change in between. */
  #newMask(): (kv: KeyValue) => KeyValue {
    const hidden = new Map<Bytes, boolean>();
    return (kv) => {
      if (!isSecretKey(kv.key)) return kv;
      if (!hidden.has(kv.key)) hidden.set(kv.key, this.isHidden(kv.key));
      return hidden.get(kv.key) === true ? { ...kv, value: EMPTY } : kv;
    };
  }

  /**
   * Refuses a read of nothing but a hidden value, and an order that would disclose one.
   * @returns whether the result must be filtered
   * @throws QuorateError permissionDenied
   */
  checkRange(request: RangeRequest): boolean {
    const hidden = request.countOnly ? [] : this.#hiddenIn(request);
    if (hidden.length === 0) return false;
    const exists = (part: KeyRange): boolean => this.#store.range(readOf(part, { revision: request.revision, countOnly: true })).count > 0;
    if (request.end === EMPTY ? !request.keysOnly : request.sortTarget === "value" && hidden.some(exists)) throw errSecret();
    return true;
  }

  /** Like `checkRange`, and refuses comparisons with hidden values. Previous values need no check: their reader may also write them. */
  checkTxn({ compare, success, failure }: TxnRequest): boolean {
    if (compare.some((one) => one.target === "value" && this.#hiddenIn(one).length > 0)) throw errSecret();
    let isFiltered = false;
    for (const one of [...success, ...failure]) {
      if (one.op === "range" ? this.checkRange(one) : one.op === "txn" && this.checkTxn(one)) isFiltered = true;
    }
    return isFiltered;
  }

  range(found: RangeResult): RangeResult {
    const mask = this.#newMask();
    if (found.kept === undefined) return { ...found, kvs: found.kvs.map(mask) };
    return lazyRangeResult(maskedList(found.kept, mask), found.more, found.count);
  }

  openedRange(found: RangeResult | LongRange): RangeResult | LongRange {
    if (!(found instanceof LongRange)) return this.range(found);
    found.mask = this.#newMask();
    return found;
  }

  txn<T extends TxnResult>(result: T): T {
    const filtered = (one: OperationResult): OperationResult => {
      if (one.op === "range") return Object.assign(this.range(one), { op: one.op, revision: one.revision });
      return one.op === "txn" ? this.txn(one) : one;
    };
    return { ...result, responses: result.responses.map(filtered) };
  }

  openedTxn(result: TxnResult | LongTxn): TxnResult | LongTxn {
    if (result.op === "txn") return this.txn(result);
    for (const one of result.responses) {
      if (one.op === "longTxn") this.openedTxn(one);
      else this.openedRange(one.range);
    }
    return result;
  }

  /** Filters the events of a watcher by the permissions at the time of their delivery. */
  watcher(watcher: Watcher, range: KeyRange): Watcher {
    if (secretPartsOf(range).length === 0) return watcher;
    const isHidden = ({ kv }: WatchEvent): boolean => this.isHidden(kv.key);
    return {
      take: (bytesMax) => {
        const taken = watcher.take(bytesMax);
        // Encoders cache by identity, so only what changes is copied.
        if (taken?.kind !== "events" || !taken.events.some(isHidden)) return taken;
        return { ...taken, events: taken.events.map((event) => (isHidden(event) ? withoutValues(event) : event)) };
      },
      isSynced: () => watcher.isSynced(),
      close: () => watcher.close(),
    };
  }
}

function withoutValues({ type, kv, prev }: WatchEvent): WatchEvent {
  return { type, kv: { ...kv, value: EMPTY }, prev: prev && { ...prev, value: EMPTY } };
}

function maskedList(list: KeyList, mask: (kv: KeyValue) => KeyValue): KeyList {
  function* masked(kvs: Iterable<KeyValue>): Generator<KeyValue, void, void> {
    for (const kv of kvs) yield mask(kv);
  }
  return {
    length: list.length,
    [Symbol.iterator]: () => masked(list),
    sized: () => masked(list.sized?.() ?? list),
    *prepare() {
      yield* list.prepare?.() ?? [];
    },
  };
}

function errSecret(): QuorateError {
  const { code, reason, message } = errPermissionDenied();
  return new QuorateError(
    code,
    reason,
    `${message}: reading a secret needs permission to manage or write it, or a grant that names its key`,
  );
}
