/**
 * The events of a revision. They are created once and shared by all watchers, so an encoder can cache its output for an event or a list of
 * events by identity.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { KeyValue } from "../command.ts";
import type { RecordParts, RevisionRecord } from "../version-store-port.ts";
import type { WatchEvent, WatchTake } from "./watcher.ts";

/** Bit flags for the events that a watcher wants. */
export const NO_PUT = 1;
export const NO_DELETE = 2;
export const PREV_KV = 4;

/** The events of one or more revisions. */
export type EventBatch = WatchTake & { readonly kind: "events" };

/** Returns the previous version of a key. */
export type Before = (kv: KeyValue) => KeyValue | undefined;

type Changes = Pick<RevisionRecord, "revision" | "kvs">;

/** Creates the events of one revision on demand. */
export class RecordEvents {
  readonly #record: Changes;
  readonly #before: Before;
  readonly #parts: RecordParts | undefined;
  #plain: (WatchEvent | undefined)[] | null = null;
  #withPrev: (WatchEvent | undefined)[] | null = null;
  /** For a revision with a single key: its event as a batch, without and with the previous version. */
  #onlyPlain: EventBatch | null = null;
  #onlyWithPrev: EventBatch | null = null;

  /** @param parts set if the record is so long that its keys are read one by one */
  constructor(record: Changes, before: Before, parts?: RecordParts) {
    this.#record = record;
    this.#before = before;
    this.#parts = parts;
  }

  get revision(): number {
    return this.#record.revision;
  }

  /** Whether the events have to be created in steps. */
  get isLong(): boolean {
    return this.#parts !== undefined;
  }

  /** Number of keys. */
  get length(): number {
    return this.#parts?.length ?? this.#record.kvs.length;
  }

  /** Size of the keys and values read for this revision, whether or not a watcher receives them. */
  get readBytes(): number {
    return this.#parts === undefined ? this.#record.kvs.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0) : 0;
  }

  key(at: number): Bytes {
    return this.#parts === undefined ? this.#record.kvs[at]!.key : this.#parts.key(at);
  }

  /** Returns the event of the key at this position; undefined if the flags exclude it. */
  event(at: number, flags: number): WatchEvent | undefined {
    const made = (flags & PREV_KV) === 0 ? (this.#plain ??= this.#none()) : (this.#withPrev ??= this.#none());
    const kv = made[at]?.kv ?? (this.#parts === undefined ? this.#record.kvs[at]! : this.#parts.kv(at));
    if ((flags & (kv.version === 0 ? NO_DELETE : NO_PUT)) !== 0) return undefined;
    return (made[at] ??= this.#make(at, kv, (flags & PREV_KV) !== 0));
  }

  /** Drops the cached events of a long revision, which can be recreated. */
  forget(): void {
    if (this.isLong) this.#plain = this.#withPrev = null;
  }

  #make(at: number, kv: KeyValue, withPrev: boolean): WatchEvent {
    const prev = withPrev ? ((this.#parts === undefined ? this.#before(kv) : this.#parts.before(at, kv)) ?? null) : null;
    const { revision } = this;
    assert(kv.modRevision === revision, () => `an event of revision ${revision} has a version of revision ${kv.modRevision}`);
    assert(prev === null || prev.modRevision < revision, () => `an event of revision ${revision} has itself as the previous version`);
    return { type: kv.version === 0 ? "delete" : "put", kv, prev };
  }

  /** Preallocates a slot per event, because the first event created may have a high index. */
  #none(): (WatchEvent | undefined)[] {
    // oxlint-disable-next-line unicorn/no-new-array -- filling it would take ten times as long
    return this.#parts === undefined ? [] : new Array<WatchEvent | undefined>(this.#parts.length);
  }

  /** Returns the only event of a revision with a single key as a shared batch; undefined if the flags exclude it. */
  soleBatch(flags: number): EventBatch | undefined {
    assert(this.length === 1, () => `revision ${this.revision} has ${this.length} events, of which all but one would be lost`);
    const event = this.event(0, flags);
    if (event === undefined) return undefined;
    if ((flags & PREV_KV) === 0) return (this.#onlyPlain ??= { kind: "events", events: [event], revision: this.revision });
    return (this.#onlyWithPrev ??= { kind: "events", events: [event], revision: this.revision });
  }
}

/** Size of an event as counted by all limits in bytes. */
export function eventBytes(event: WatchEvent): number {
  const { kv, prev } = event;
  return kv.key.length + kv.value.length + (prev === null ? 0 : prev.key.length + prev.value.length);
}

export function eventsBytes(events: readonly WatchEvent[]): number {
  let bytes = 0;
  for (const event of events) bytes += eventBytes(event);
  return bytes;
}
