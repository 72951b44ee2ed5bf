/** A run of consecutive revisions of the log. A store can have millions, so nearly all are stored as a few off-heap numbers. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import type { V2Action } from "../v2-tree/v2-command.ts";
import { Authors } from "./authors.ts";
import { DeltaArray } from "./delta-array.ts";
import { PlainNote, plainNote } from "./logged-note.ts";
import { type LogEntry, LoggedRevision } from "./logged-revision.ts";
import type { VersionRef } from "./version-block.ts";

/** Number of revisions per segment. */
export const SEGMENT = 4_096;

/** How far a timestamp may precede the first one of its segment, for example after the clock was set back. */
const EARLIER_MS = 2 ** 31;

/** The kind byte of a revision: three flags, and the 1-based index of its v2 note's action. */
const LISTED = 0x80;
const HAS_REWRITES = 0x40;
const HAS_PREV = 0x20;
const ACTION = 0x1f;
const ACTIONS: readonly V2Action[] = ["set", "create", "update", "delete", "compareAndSwap", "compareAndDelete", "expire"];

/** The kind byte of a revision with a single version and at most a plain note; `LISTED` for all others. */
function kindOf({ refs, note, hasRewrites }: LoggedRevision): number {
  if (refs.length !== 1 || !(note === null || note instanceof PlainNote)) return LISTED;
  return (hasRewrites ? HAS_REWRITES : 0) | (note === null ? 0 : ACTIONS.indexOf(note.action) + 1) | (note?.hasPrev ? HAS_PREV : 0);
}

export class LogSegment {
  /** The version that each revision has written; if it is `LISTED`, its number in `#listed`. */
  readonly #refs = new Uint32Array(SEGMENT);
  readonly #kinds = new Uint8Array(SEGMENT);
  /** Revisions of kind `LISTED`; null after `forget`. */
  readonly #listed: (LoggedRevision | null)[] = [];
  readonly #times: DeltaArray;
  /**
   * For each revision, the number of bytes that become unreachable when the store is compacted at this revision instead of the one before.
   */
  readonly #freed = new DeltaArray(SEGMENT);
  #freedTotal = 0;
  #length = 0;
  /** null if no revision has an author. */
  #authors: Authors | null = null;

  /** @param time timestamp of the first revision */
  constructor(time: number) {
    this.#times = new DeltaArray(SEGMENT, time - EARLIER_MS);
  }

  get freedTotal(): number {
    return this.#freedTotal;
  }

  append(entry: LogEntry, time: number, freedBytes: number, author: Bytes): void {
    const at = this.#length++;
    this.replace(at, entry);
    this.#times.set(at, time);
    this.#freed.set(at, freedBytes);
    this.#freedTotal += freedBytes;
    if (author !== EMPTY) (this.#authors ??= new Authors(SEGMENT)).set(at, author);
    if (this.#length === SEGMENT) this.#authors?.close();
  }

  entry(at: number): LogEntry {
    const [ref, kind] = [this.#refs[at]!, this.#kinds[at]!];
    if (kind === 0) return ref;
    if (kind === LISTED) return this.#listed[ref]!;
    const action = ACTIONS[(kind & ACTION) - 1];
    return new LoggedRevision([ref], action === undefined ? null : plainNote(action, (kind & HAS_PREV) !== 0), (kind & HAS_REWRITES) !== 0);
  }

  replace(at: number, entry: LogEntry): void {
    this.forget(at);
    const kind = entry instanceof LoggedRevision ? kindOf(entry) : 0;
    this.#kinds[at] = kind;
    if (kind === LISTED) this.#refs[at] = this.#listed.push(entry as LoggedRevision) - 1;
    else this.#refs[at] = entry instanceof LoggedRevision ? entry.refs[0]! : entry;
  }

  /** Frees the refs of a revision that is no longer read. A transaction can have very many, and the segment may be long-lived. */
  forget(at: number): void {
    if (this.#kinds[at] === LISTED) this.#listed[this.#refs[at]!] = null;
  }

  /** The mutable refs of a revision, to update when a version moves; null if it has a single version, see `moveRef`. */
  listedRefs(at: number): VersionRef[] | null {
    return this.#kinds[at] === LISTED ? this.#listed[this.#refs[at]!]!.refs : null;
  }

  /** Updates the ref of a revision's only version. @returns the old ref */
  moveRef(at: number, to: VersionRef): VersionRef {
    const from = this.#refs[at]!;
    this.#refs[at] = to;
    return from;
  }

  time(at: number): number {
    return this.#times.get(at);
  }

  freed(at: number): number {
    return this.#freed.get(at);
  }

  author(at: number): Bytes {
    return this.#authors?.get(at) ?? EMPTY;
  }

  /** @param first the segment's first revision @param length expected number of revisions @throws InvariantError */
  check(first: number, length: number): void {
    assert(this.#length === length, () => `the log has ${this.#length} revisions from ${first} on instead of ${length}`);
    let total = 0;
    for (let at = 0; at < length; at++) total += this.freed(at);
    assert(total === this.#freedTotal, () => `the revisions from ${first} on free ${total} bytes, but ${this.#freedTotal} are counted`);
    this.#authors?.check();
  }
}
