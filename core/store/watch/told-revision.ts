/** A revision of which watchers are told. If that takes a while, they get what they would have got at once, whatever is compacted meanwhile. */
import type { KeyValue } from "../command.ts";
import type { HeldRevision, RevisionRecord, VersionStore } from "../version-store-port.ts";

export class ToldRevision {
  readonly record: RevisionRecord;
  readonly #store: VersionStore;
  /** The revision before it. */
  #held: HeldRevision | undefined;
  #users = 0;

  constructor(store: VersionStore, record: RevisionRecord) {
    this.#store = store;
    this.record = record;
  }

  /** Size of the keys and values that are in memory for it. Reading them also keeps them, wherever their versions move. */
  get bytes(): number {
    const { record } = this;
    return record.parts === undefined ? record.kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0) : 0;
  }

  /** Keeps all of it readable. Too late if it was compacted in the same batch of commands. @returns what ends this */
  keep(): () => void {
    const before = this.record.revision - 1;
    if (this.#users++ === 0) this.#held = before < this.#store.compactedRevision ? undefined : this.#store.hold(before);
    return () => void (--this.#users === 0 && this.#held?.release());
  }

  /** See `VersionStore.before`. */
  readonly before = (kv: KeyValue): KeyValue | undefined =>
    this.#users > 0 && this.#held?.get !== undefined ? this.#held.get(kv.key) : this.#store.before(kv);
}
