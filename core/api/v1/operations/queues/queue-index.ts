/** An index by group of the first visible messages of a queue. It covers only as many keys as takes have had to pass. */
import { type Bytes, successor } from "../../../../bytes/bytes.ts";
import { isName, segmentOf } from "../../../../recipes/names.ts";
import { PART, STATE, itemIn } from "../../../../recipes/queues/queue-keys.ts";
import type { Candidates } from "../../../../recipes/queues/queue-scan.ts";
import { keysUnder, oneKey } from "../../../../recipes/requests.ts";
import type { KeyRange, RangeResult } from "../../../../store/command.ts";
import { PositionSet, toPosition } from "./queue-positions.ts";

/** Maximum number of keys in one read. A search yields after such a read. */
const PAGE_KEYS = 512;
/** With fewer blocked messages, reading them for each take costs less than following their changes. */
const BLOCKED_MIN = 32;

/** Reads keys without values, at the revision up to which the index has been updated. */
export type ReadKeys = (range: KeyRange, limit: number) => RangeResult;

interface Group {
  readonly messages: PositionSet;
  /** Whether one of its messages is in flight, or waits for a retry. */
  isBusy: boolean;
}

/** The index of one range of visible keys. Its owner reports every change of the queue. */
export class QueueIndex {
  readonly #queuePrefix: Bytes;
  readonly #range: KeyRange;
  readonly #read: ReadKeys;
  /** The groups that have messages in the index. */
  readonly #groups = new Map<string, Group>();
  /** The first message of each free group, and all messages without a group. */
  readonly #ready = new PositionSet();
  /** The index has all messages before this key. */
  #cursor: Bytes;
  /** Number of indexed messages that wait for another one of their group. */
  #blocked = 0;
  #isSearching = false;

  constructor(queuePrefix: Bytes, range: KeyRange, read: ReadKeys) {
    this.#queuePrefix = queuePrefix;
    this.#range = range;
    this.#read = read;
    this.#cursor = range.key;
  }

  /** Number of keys that building it again would have to skip. Infinite during a search, which must not lose its progress. */
  get rebuildCost(): number {
    return this.#isSearching ? Infinity : this.#blocked;
  }

  /** Whether it saves enough reads to justify its memory. */
  get isUseful(): boolean {
    return this.rebuildCost >= Math.max(BLOCKED_MIN, this.#ready.size - 2 * PAGE_KEYS);
  }

  /**
   * Returns the first messages that can be claimed.
   * @param freed groups that count as free
   * @returns undefined if more keys have to be read: yield, and call it again
   */
  find(count: number, freed: ReadonlySet<string>): Candidates | undefined {
    for (let [limit, more] = [count, true]; ; limit *= 2) {
      const heads = [...freed].flatMap((name) => this.#groups.get(name)?.messages.first(1) ?? []);
      const positions = [...new Set([...this.#ready.first(count + 1), ...heads])].sort();
      this.#isSearching = positions.length < count && more;
      if (!this.#isSearching) {
        const kvs = positions
          .slice(0, count)
          .flatMap((one) => this.#read(keysUnder(`${this.#queuePrefix}${STATE.visible}${one}` as Bytes), 1).kvs);
        return { kvs, more: more || positions.length > count, blocked: this.#blocked };
      }
      if (limit >= 2 * PAGE_KEYS) return undefined;
      const page = this.#read({ key: this.#cursor, end: this.#range.end }, Math.min(limit, PAGE_KEYS));
      if (page.kvs.length > 0) this.#cursor = successor(page.kvs.at(-1)!.key);
      for (const { key } of page.kvs) this.updateMessage(key, true);
      more = page.more;
    }
  }

  /** Records that a key was written or deleted. Keys that the index does not cover are ignored. */
  updateMessage(key: Bytes, exists: boolean): void {
    const item = key >= this.#range.key && key < this.#cursor ? itemIn(key) : undefined;
    if (item === undefined) return;
    const position = toPosition(key.slice(`${this.#queuePrefix}${STATE.visible}`.length));
    const update = (set: PositionSet): void => (exists ? set.add(position) : set.delete(position));
    if (item.group === null) return update(this.#ready);
    const group = this.#groups.get(item.group) ?? this.#addGroup(item.group);
    this.#change(group, () => update(group.messages));
    if (group.messages.size === 0) this.#groups.delete(item.group);
  }

  /** Records that a group has become busy or free. */
  updateGroup(name: string, isBusy: boolean): void {
    const group = this.#groups.get(name);
    if (group !== undefined) this.#change(group, () => void (group.isBusy = isBusy));
  }

  #addGroup(name: string): Group {
    // A hand-written message with an invalid group can never be claimed.
    const isBusy = !isName(name) || this.#read(oneKey(`${this.#queuePrefix}${PART.groups}${segmentOf(name)}` as Bytes), 1).kvs.length > 0;
    const group = { messages: new PositionSet(), isBusy };
    this.#groups.set(name, group);
    return group;
  }

  /** Changes a group, and updates what is derived from it. */
  #change(group: Group, change: () => void): void {
    const findHead = (): string | undefined => (group.isBusy ? undefined : group.messages.first(1)[0]);
    const [before, blockedBefore] = [findHead(), group.messages.size - this.#ready.size];
    change();
    const after = findHead();
    if (before !== after && before !== undefined) this.#ready.delete(before);
    if (before !== after && after !== undefined) this.#ready.add(after);
    this.#blocked += group.messages.size - this.#ready.size - blockedBefore;
  }
}
