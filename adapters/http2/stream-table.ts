/**
 * The open streams of a connection, by ID.
 *
 * This is not a Map, because a Map replaces its table when it has many gaps. If an old table is in V8's old generation, it keeps the next
 * table alive, garbage or not, with all the streams in it. Nearly every stream survived young collections that way.
 */
import type { Http2Stream } from "./http2-stream.ts";

const BUCKETS_MIN = 8;

export class StreamTable {
  /** Streams in the same bucket are chained through `next`. IDs are consecutive odd numbers, so collisions are rare. */
  #buckets: (Http2Stream | null)[] = emptyBuckets(BUCKETS_MIN);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): Http2Stream | null {
    let stream = this.#buckets[this.#bucketOf(id)] ?? null;
    while (stream !== null && stream.id !== id) stream = stream.next;
    return stream;
  }

  /** @param stream a stream that is in no table */
  add(stream: Http2Stream): void {
    if (this.#size++ === this.#buckets.length) this.#grow();
    this.#link(stream);
  }

  /** @param stream a stream of this table */
  delete(stream: Http2Stream): void {
    this.#size--;
    const bucket = this.#bucketOf(stream.id);
    let before = this.#buckets[bucket]!;
    if (before === stream) this.#buckets[bucket] = stream.next;
    else {
      while (before.next !== stream) before = before.next!;
      before.next = stream.next;
    }
    stream.next = null;
  }

  /** A copy of the list, because streams can end while the caller iterates. */
  all(): Http2Stream[] {
    const all: Http2Stream[] = [];
    for (const first of this.#buckets) for (let stream = first; stream !== null; stream = stream.next) all.push(stream);
    return all;
  }

  #bucketOf(id: number): number {
    return (id >>> 1) & (this.#buckets.length - 1);
  }

  #link(stream: Http2Stream): void {
    const bucket = this.#bucketOf(stream.id);
    stream.next = this.#buckets[bucket]!;
    this.#buckets[bucket] = stream;
  }

  #grow(): void {
    const all = this.all();
    this.#buckets = emptyBuckets(2 * this.#buckets.length);
    for (const stream of all) this.#link(stream);
  }
}

const emptyBuckets = (count: number): (Http2Stream | null)[] => Array.from({ length: count }, () => null);
