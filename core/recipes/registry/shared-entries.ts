/**
 * Shares registry entries among the readers on a member. Each watcher retains the whole list, so a thousand watchers of a few hundred
 * instances would fill the heap with copies. An entry is shared only while a reader references it.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import { unsliced } from "../../flow/steps.ts";
import { isBulky, valueOf } from "./entry-values.ts";
import { type Entry, type EntryKey, type Value, entryIn } from "./registry.ts";
import { objectIn } from "../stored.ts";

/** Below this many names, collected keys are not swept. */
const SWEPT_MIN = 1_024;

/** A reference to an entry keeps its key alive. */
const keysOfEntries = new WeakMap<Entry, SharedKey>();

/** A key whose value is parsed when the first reader needs it. */
export class SharedKey implements EntryKey {
  readonly key: Bytes;
  value: Bytes;
  readonly lease: LeaseId;
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
  /** Both are null until the value is parsed. */
  #data: Value | undefined | null = null;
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
    return this.#data !== null;
  }

  /** Adopts a value that was parsed elsewhere. */
  parsed({ value, data }: EntryKey): void {
    [this.value, this.#data] = [value, data];
  }

  get data(): Value | undefined {
    if (this.#data === null) this.#data = isBulky(this) ? unsliced(valueOf(this)) : objectIn(this.value);
    return this.#data;
  }

  get entry(): Entry | undefined {
    if (this.#entry !== null) return this.#entry;
    const { key, value, lease, version, createRevision, modRevision, data } = this;
    const prefix = key.slice(0, key.lastIndexOf("/") + 1) as Bytes;
    this.#entry = entryIn(prefix, { key, value, lease, version, createRevision, modRevision, data });
    if (this.#entry !== undefined) keysOfEntries.set(this.#entry, this);
    return this.#entry;
  }
}

/** The latest versions of one store's registry keys that are in use. */
export class SharedKeys {
  readonly #keys = new Map<Bytes, WeakRef<SharedKey>>();
  #sweptAt = SWEPT_MIN;

  /** Number of names, some of which may be out of use. */
  get size(): number {
    return this.#keys.size;
  }

  /** Returns the shared object for this version of a key, or creates one. */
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
