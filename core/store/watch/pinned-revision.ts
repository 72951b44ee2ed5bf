/** A revision that is being dispatched to watchers. Pinning it ensures that a concurrent compaction does not change its events. */
import type { KeyValue } from "../command.ts";
import type { HeldRevision, RevisionRecord, VersionStore } from "../version-store-port.ts";

export class PinnedRevision {
  readonly record: RevisionRecord;
  readonly #store: VersionStore;
  /** The revision before it. */
  #held: HeldRevision | undefined;
  #users = 0;

  constructor(store: VersionStore, record: RevisionRecord) {
    this.#store = store;
    this.record = record;
  }

  /** Size of the revision's keys and values in memory. Decoding them here also keeps them valid if their versions move. */
  get bytes(): number {
    const { record } = this;
    return record.parts === undefined ? record.kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0) : 0;
  }

  /** Pins the revision, unless it was compacted in the same batch of commands. @returns a function that unpins it */
  pin(): () => void {
    const before = this.record.revision - 1;
    if (this.#users++ === 0) this.#held = before < this.#store.compactedRevision ? undefined : this.#store.hold(before);
    return () => void (--this.#users === 0 && this.#held?.release());
  }

  /** See `VersionStore.before`. */
  readonly before = (kv: KeyValue): KeyValue | undefined =>
    this.#users > 0 && this.#held?.get !== undefined ? this.#held.get(kv.key) : this.#store.before(kv);
}
