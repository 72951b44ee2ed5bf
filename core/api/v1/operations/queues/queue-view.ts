/** A queue at one revision and one time, so that a search which yields cannot miss a message that changes its state. */
import { type Bytes, successor } from "../../../../bytes/bytes.ts";
import { retryAt } from "../../../../leader/push-recovery.ts";
import type { ReadOptions } from "../../../../recipes/client-port.ts";
import { targetKey } from "../../../../recipes/push/target-keys.ts";
import { dueTimeOf } from "../../../../recipes/queues/queue-due.ts";
import { type Item, STATE, itemIn, parseState, parseTime, queueKey, settingsKey } from "../../../../recipes/queues/queue-keys.ts";
import { settingsIn } from "../../../../recipes/queues/queue-settings.ts";
import type { MessageStatus } from "../../../../recipes/queues/queue-status.ts";
import { keysUnder, oneKey, readOf } from "../../../../recipes/requests.ts";
import { isCompacted, readKeys } from "../../../../recipes/retry.ts";
import { timestampMs } from "../../../../recipes/timestamps.ts";
import type { KeyRange, KeyValue, RangeRequest, RangeResult } from "../../../../store/command.ts";
import type { Call } from "../../framework/operation.ts";

/** Number of keys that are read without yielding. */
const PAGE_KEYS = 500;

/** A message without its body. */
export interface Entry {
  readonly key: Bytes;
  readonly item: Item;
  readonly state: MessageStatus["state"];
}

/** Checks that the caller may read the queue, and by default waits until this member is up to date. */
export async function checkReader({ context, signal }: Call, name: string, options?: ReadOptions): Promise<void> {
  await readKeys(context, readOf(keysUnder(queueKey(name, "")), { limit: 1, keysOnly: true, skipCount: true }), { ...options, signal });
}

/** Runs a search on the current state, and again if that is compacted meanwhile. @throws QuorateError permissionDenied */
export async function withView<T>(call: Call, name: string, search: (view: QueueView) => Promise<T>, options?: ReadOptions): Promise<T> {
  await checkReader(call, name, options);
  for (;;) {
    try {
      return await search(new QueueView(call, name));
    } catch (error) {
      if (!isCompacted(error)) throw error;
    }
  }
}

export class QueueView {
  readonly call: Call;
  readonly name: string;
  /** Of all keys of the queue. */
  readonly prefix: Bytes;
  readonly revision: number;
  readonly clockMs: number;
  readonly timestampMs: number;
  #maxDeliveries: number | undefined;

  constructor(call: Call, name: string) {
    const { member, host } = call.services;
    this.call = call;
    this.name = name;
    this.prefix = queueKey(name, "");
    this.revision = member.store.revision;
    this.clockMs = host.clockMs();
    this.timestampMs = timestampMs(host);
  }

  /** @param rest a key within the queue */
  key(rest: string): Bytes {
    return (this.prefix + rest) as Bytes;
  }

  /** Checks no permission. @throws QuorateError compacted */
  range(request: RangeRequest): RangeResult {
    const { store } = this.call.services.member;
    return store.range({ ...request, skipCount: true, revision: store.revision === this.revision ? 0 : this.revision });
  }

  read(key: Bytes): KeyValue | undefined {
    return this.range(readOf(oneKey(key))).kvs[0];
  }

  /** Reads a range in time slices. @param first number of keys that will probably be enough */
  async *pages(range: KeyRange, { first = PAGE_KEYS, keysOnly = true } = {}): AsyncGenerator<readonly KeyValue[], undefined> {
    for (let [key, limit] = [range.key, Math.min(first, PAGE_KEYS)]; key < range.end; limit = PAGE_KEYS) {
      const { kvs, more } = this.range(readOf({ key, end: range.end }, { limit, keysOnly }));
      yield kvs;
      if (!more) return;
      key = successor(kvs.at(-1)!.key);
      await this.call.services.scheduler.pause();
      this.call.signal.throwIfAborted();
    }
  }

  /** The message with an ID, among keys that are ordered by ID. @param place the start of its key within the queue, up to the ID */
  entryAt(place: string, id: string): Entry | undefined {
    const [kv] = this.range(readOf(keysUnder(this.key(place + id)), { limit: 1, keysOnly: true })).kvs;
    const entry = kv && this.entryOf(kv.key);
    return entry?.item.id === id ? entry : undefined;
  }

  /** A message whose time has passed has the state to which the next take will move it. undefined for other keys. */
  entryOf(key: Bytes): Entry | undefined {
    const rest = key.slice(this.prefix.length);
    const [item, stored] = [itemIn(key), parseState(rest)];
    if (item === undefined || stored === undefined) return undefined;
    const entry = (state: Entry["state"]): Entry => ({ key, item, state });
    if (stored === STATE.visible) return entry("visible");
    if (stored === STATE.dead) return entry("dead");
    if (stored === STATE.delayed)
      return entry(this.timeOf(key) < this.clockMs + 1 ? "visible" : item.deliveries > 0 ? "retrying" : "delayed");
    if (parseTime(rest) >= this.timestampMs + 1)
      return entry(retryAt(this, this.name, { key, modRevision: 0 }) === undefined ? "inFlight" : "retrying");
    this.#maxDeliveries ??= settingsIn(this.read(settingsKey(this.name)), this.read(targetKey(this.name))).maxDeliveries;
    return entry(item.deliveries < this.#maxDeliveries ? "visible" : "dead");
  }

  /** The time of day at which a delay or a visibility timeout ends. */
  timeOf(key: Bytes): number {
    return dueTimeOf(this.call.services.host, key, parseTime(key.slice(this.prefix.length)));
  }
}
