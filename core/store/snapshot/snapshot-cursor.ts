/** Streams the versions and revisions of a snapshot, which must already be verified. */
import { MsgpackReader } from "../../bytes/msgpack.ts";
import type { OrderedRecord } from "../mvcc/frozen-versions.ts";
import { VersionRow } from "../mvcc/version-row.ts";
import type { PackedVersion } from "../packed-version.ts";
import type { SavedRows } from "./renewed-snapshot.ts";
import { type Frame, FrameSplitter } from "./snapshot-frames.ts";
import { RevisionReader, readVersion } from "./snapshot-rows.ts";
import { NAMESPACE, ORDER, REVISIONS, VERSIONS } from "./snapshot.ts";

/** The order of a revision that wrote one key. */
const ONE = [0];

export class SnapshotCursor implements SavedRows {
  readonly #frames: Iterator<Frame, void>;
  /** The next frame; null if it was not read yet. */
  #next: Frame | undefined | null = null;

  /** @param chunks the snapshot, split at any positions. Read lazily */
  constructor(chunks: Iterable<Uint8Array>) {
    this.#frames = framesOf(chunks);
  }

  *versions(): Generator<PackedVersion, void, void> {
    const row = new VersionRow();
    for (const reader of this.#content(VERSIONS)) {
      while (!reader.atEnd) {
        const from = reader.position;
        readVersion(reader, row);
        const { hasSameKey, view, keyEnd: restAt } = row;
        yield { hasSameKey, isLive: row.version > 0, view, from, restAt, to: reader.position };
      }
    }
  }

  *records(): Generator<OrderedRecord, void, void> {
    const revisions = new RevisionReader();
    for (const reader of this.#content(REVISIONS)) {
      while (!reader.atEnd) {
        const { time, order, note, author } = revisions.next(reader);
        yield { time, note, author, length: order === null ? 1 : order.length, order: order ?? ONE };
      }
    }
  }

  within(name: string): SnapshotCursor {
    return new SnapshotCursor(this.#chunksOf(name));
  }

  *#chunksOf(name: string): Generator<Uint8Array, void, void> {
    for (const reader of this.#content(NAMESPACE, (first) => (first.bytes() as string) === name)) yield reader.bytesInPlace();
  }

  /**
   * The bodies of consecutive frames with a tag.
   * @param isWanted tests the start of a frame. Frames before the first match are skipped; the next mismatch ends the iteration
   */
  *#content(tag: number, isWanted: (reader: MsgpackReader) => boolean = () => true): Generator<MsgpackReader, void, void> {
    const order = ORDER.indexOf(tag);
    let hasStarted = false;
    for (let frame = this.#peek(); frame !== undefined; frame = this.#peek()) {
      const isTag = frame.tag === tag;
      const reader = new MsgpackReader(frame.body);
      const isNext = isTag && isWanted(reader);
      if (!isNext && (hasStarted || ORDER.indexOf(frame.tag) > order)) return;
      this.#next = null;
      hasStarted ||= isNext;
      if (isNext) yield reader;
    }
  }

  #peek(): Frame | undefined {
    if (this.#next === null) this.#next = this.#frames.next().value ?? undefined;
    return this.#next;
  }
}

function* framesOf(chunks: Iterable<Uint8Array>): Generator<Frame, void, void> {
  const cutter = new FrameSplitter();
  for (const chunk of chunks) {
    cutter.add(chunk);
    for (let frame = cutter.next(); frame !== undefined; frame = cutter.next()) yield frame;
  }
}
