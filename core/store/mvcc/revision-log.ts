/**
 * The changes of each revision, for watches, the v2 history and compaction. The log is an array of segments, so that old revisions can be
 * dropped without moving the others.
 *
 * It contains the revisions [first, end) without gaps.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import { LogSegment, SEGMENT } from "./log-segment.ts";
import type { LogEntry } from "./logged-revision.ts";
import type { VersionRef } from "./version-block.ts";

/** The history of the store. */
export class RevisionLog {
  #segments: LogSegment[] = [];
  /** Revision of the first element of the first segment. */
  #base: number;
  #first: number;
  #end: number;
  /** Search hint: the likely index of the next version to move, within the revision of the last move. */
  #movedAt = 0;

  /** @param first the first revision to be appended */
  constructor(first: number) {
    this.#base = this.#first = this.#end = first;
  }

  get first(): number {
    return this.#first;
  }

  get end(): number {
    return this.#end;
  }

  append(entry: LogEntry, time: number, freedBytes: number, author = EMPTY): void {
    verify(() => assert(freedBytes >= 0, () => `revision ${this.#end} makes ${freedBytes} bytes unreachable`));
    const ref = (this.#end - this.#base) % SEGMENT;
    if (ref === 0) this.#segments.push(new LogSegment(time));
    this.#segments[this.#segments.length - 1]!.append(entry, time, freedBytes, author);
    this.#end++;
  }

  #segment(revision: number): LogSegment {
    assert(revision >= this.#first && revision < this.#end, () => `revision ${revision} is not in the log [${this.#first}, ${this.#end})`);
    return this.#segments[Math.floor((revision - this.#base) / SEGMENT)]!;
  }

  entry(revision: number): LogEntry {
    return this.#segment(revision).entry((revision - this.#base) % SEGMENT);
  }

  /** Replaces the changes of a revision, of which a part was removed. */
  replace(revision: number, entry: LogEntry): void {
    this.#segment(revision).replace((revision - this.#base) % SEGMENT, entry);
  }

  /** Must be called when a version of a revision has moved. */
  moved(revision: number, from: VersionRef, to: VersionRef): void {
    const segment = this.#segment(revision);
    const at = (revision - this.#base) % SEGMENT;
    const refs = segment.listedRefs(at);
    if (refs === null) {
      const known = segment.moveRef(at, to);
      return assert(known === from, () => `revision ${revision} refers to another version than the one that has moved`);
    }
    // Versions mostly move in the order in which they were written.
    if (refs[this.#movedAt] !== from) this.#movedAt = refs.indexOf(from);
    assert(this.#movedAt >= 0, () => `revision ${revision} lacks a version that has moved`);
    refs[this.#movedAt++] = to;
  }

  time(revision: number): number {
    return this.#segment(revision).time((revision - this.#base) % SEGMENT);
  }

  author(revision: number): Bytes {
    return this.#segment(revision).author((revision - this.#base) % SEGMENT);
  }

  /** Number of bytes that become unreachable when the revisions [from, to] are compacted. */
  freedBetween(from: number, to: number): number {
    let total = 0;
    for (let revision = from; revision <= to;) {
      const segment = this.#segment(revision);
      const ref = (revision - this.#base) % SEGMENT;
      if (ref === 0 && revision + SEGMENT - 1 <= to) {
        total += segment.freedTotal;
        revision += SEGMENT;
      } else {
        total += segment.freed(ref);
        revision++;
      }
    }
    return total;
  }

  /** The first revision from `from` on at which compaction frees at least `bytes`, and how much that is; `to` if there is none. */
  freeing(bytes: number, from: number, to: number): { readonly revision: number; readonly bytes: number } {
    let total = 0;
    for (let revision = from; revision <= to;) {
      const segment = this.#segment(revision);
      const ref = (revision - this.#base) % SEGMENT;
      if (ref === 0 && revision + SEGMENT - 1 <= to && total + segment.freedTotal < bytes) {
        total += segment.freedTotal;
        revision += SEGMENT;
      } else {
        total += segment.freed(ref);
        if (total >= bytes) return { revision, bytes: total };
        revision++;
      }
    }
    return { revision: to, bytes: total };
  }

  /** Drops all revisions before `revision`. Their numbers are freed one segment at a time, their lists at once. */
  dropBefore(revision: number): void {
    const first = Math.max(this.#first, Math.min(revision, this.#end));
    for (let old = this.#first; old < first; old++) this.#segment(old).forget((old - this.#base) % SEGMENT);
    this.#first = first;
    const whole = Math.floor((this.#first - this.#base) / SEGMENT);
    if (whole > 0) {
      this.#segments = this.#segments.slice(whole);
      this.#base += whole * SEGMENT;
    }
  }

  /** Checks that no segment is missing, and the totals of each. O(n). @throws InvariantError */
  check(): void {
    const { length } = this.#segments;
    const segments = Math.ceil((this.#end - this.#base) / SEGMENT);
    assert(length === segments, () => `the log has ${length} segments for ${this.#base} to ${this.#end}`);
    for (const [at, segment] of this.#segments.entries()) {
      const first = this.#base + at * SEGMENT;
      segment.check(first, Math.min(SEGMENT, this.#end - first));
    }
  }
}
