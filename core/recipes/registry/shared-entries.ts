/**
 * Lets the readers of a roster on a member share its entries. A follower keeps the whole list for as long as it listens, so a thousand
 * followers of a few hundred instances would fill the heap with copies. An entry is shared while somebody has it, and no longer.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import { type Entry, type EntryKey, type Value, entryIn } from "./registry.ts";
import { objectIn } from "../stored.ts";

/** Below so many names, those of keys that nobody has any more are not looked for. */
const SWEPT_MIN = 1_024;

/** Whoever has an entry keeps its key. */
const keysOfEntries = new WeakMap<Entry, SharedKey>();

/** A key whose value is parsed when the first reader needs it. */
export class SharedKey implements EntryKey {
  readonly key: Bytes;
  value: Bytes;
  readonly lease: LeaseId;
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
  /** Both are null until then. */
  #said: Value | undefined | null = null;
  #entry: Entry | undefined | null = null;

  constructor(kv: KeyValue) {
    this.key = kv.key;
    this.value = kv.value;
    this.lease = kv.lease;
    this.version = kv.version;
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
  }

  get isParsed(): boolean {
    return this.#said !== null;
  }

  /** Takes the result of parsing it elsewhere. */
  parsed({ value, said }: EntryKey): void {
    [this.value, this.#said] = [value, said];
  }

  get said(): Value | undefined {
    return this.#said === null ? (this.#said = objectIn(this.value)) : this.#said;
  }

  get entry(): Entry | undefined {
    if (this.#entry !== null) return this.#entry;
    const { key, value, lease, version, createRevision, modRevision, said } = this;
    const prefix = key.slice(0, key.lastIndexOf("/") + 1) as Bytes;
    this.#entry = entryIn(prefix, { key, value, lease, version, createRevision, modRevision, said });
    if (this.#entry !== undefined) keysOfEntries.set(this.#entry, this);
    return this.#entry;
  }
}

/** The keys of the rosters of one store that are in use, in their latest versions. */
export class SharedKeys {
  readonly #keys = new Map<Bytes, WeakRef<SharedKey>>();
  #sweptAt = SWEPT_MIN;

  /** Number of names, some of which may be out of use. */
  get size(): number {
    return this.#keys.size;
  }

  /** Returns the object that others have for this version of a key, or else a new one. */
  of(kv: KeyValue): SharedKey {
    const known = this.#keys.get(kv.key)?.deref();
    // After a restore, the same revision can have another content.
    if (known?.modRevision === kv.modRevision && isSame(known, kv)) return known;
    const made = new SharedKey(kv);
    // Workers have no weak references without the compatibility flag `enable_weak_ref`.
    if (typeof WeakRef === "undefined" || (known !== undefined && known.modRevision > kv.modRevision)) return made;
    if (this.#keys.set(kv.key, new WeakRef(made)).size >= this.#sweptAt) this.#sweep();
    return made;
  }

  #sweep(): void {
    for (const [name, key] of this.#keys) if (key.deref() === undefined) this.#keys.delete(name);
    this.#sweptAt = Math.max(SWEPT_MIN, 2 * this.#keys.size);
  }
}

const isSame = (one: KeyValue, other: KeyValue): boolean =>
  one.value === other.value && one.lease === other.lease && one.version === other.version && one.createRevision === other.createRevision;
