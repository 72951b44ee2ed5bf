/** Finds when clients acquired a lock, from the history of its wait queue. */
import type { Bytes } from "../bytes/bytes.ts";
import { type Kind, type ParticipantKey, waitQueuesOf } from "../recipes/locks/holders.ts";
import { kindPrefix } from "../recipes/names.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import { isCompacted } from "../recipes/retry.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { HealthServices } from "./services.ts";
import { MemberStore } from "../local-store/member-store.ts";

/** Maximum history searches per wait queue. A lock can have thousands of readers. */
const SEARCHES_MAX = 50;

export class WaitQueueHistory {
  readonly #store: StoreView;
  /** Reads in time slices: a past revision is found among all keys that were ever in the queue. */
  readonly #reader: MemberStore;
  readonly #kind: Kind;
  readonly #range: KeyRange;
  /** The holders' keys, by revision. */
  readonly #holders = new Map<number, ReadonlySet<Bytes>>();
  #searches = 0;

  /** @param key the key of any client in the wait queue */
  constructor(services: HealthServices, kind: Kind, key: Bytes) {
    this.#store = services.member.store;
    this.#reader = new MemberStore(services.member, services);
    this.#kind = kind;
    this.#range = keysUnder(key.slice(0, key.indexOf("/", kindPrefix(kind).length) + 1) as Bytes);
  }

  /**
   * Finds the revision at which a holder acquired the lock: when its key was created, or when the last client ahead of it left. A holder
   * has held the lock continuously since then, so binary search works.
   * @param before the acquisition revision of the holder ahead of it, a lower bound; 0 if there is none
   */
  async acquiredAt({ key, created }: ParticipantKey, before: number): Promise<number> {
    const earliest = Math.max(created, before);
    if (++this.#searches > SEARCHES_MAX) return earliest;
    try {
      return await this.#search(key, earliest);
    } catch (error) {
      if (!isCompacted(error)) throw error;
      return earliest;
    }
  }

  async #search(key: Bytes, earliest: number): Promise<number> {
    let [from, to] = [Math.max(earliest, this.#store.compactedRevision), this.#store.revision];
    // Already held at the oldest retained revision, so the lower bound is the best estimate.
    if ((await this.#holdersAt(from)).has(key)) return earliest;
    while (from + 1 < to) {
      const middle = Math.floor((from + to) / 2);
      if ((await this.#holdersAt(middle)).has(key)) to = middle;
      else from = middle;
    }
    return to;
  }

  async #holdersAt(revision: number): Promise<ReadonlySet<Bytes>> {
    let found = this.#holders.get(revision);
    if (found === undefined) {
      // The holders do not depend on the values, which are slow to read.
      const { kvs } = await this.#reader.range(readOf(this.#range, { revision, keysOnly: true }), { serializable: true });
      const keys = kvs.map(participantKey);
      const holding = waitQueuesOf(this.#kind, keys).flatMap(({ participants }) => participants.filter(({ holds }) => holds));
      this.#holders.set(revision, (found = new Set(holding.map(({ stored }) => stored.key))));
    }
    return found;
  }
}

export const participantKey = ({ key, value, createRevision, lease }: KeyValue): ParticipantKey => ({
  key,
  value,
  created: createRevision,
  lease: lease === NO_LEASE ? undefined : lease,
});
