/** The events that wait for clients of v2 watches. One that many wait for is encoded once, and needs its memory once. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { V2Note } from "../../store/v2-tree/v2-command.ts";
import { bytesOfNote } from "../../store/v2-tree/v2-history.ts";
import { REPLY_MEMORY_BYTES } from "../reply-memory.ts";
import { encodeEvent } from "./json.ts";

export class UnsentEvent {
  /** Size of its paths and values. */
  readonly bytes: number;
  /** Number of replies that wait for it. */
  holders = 0;
  #content: Bytes | { readonly note: V2Note; readonly time: number };

  /** @param time see `V2WatchOptions.onEvent` */
  constructor(note: V2Note, time: number) {
    this.bytes = bytesOfNote(note);
    this.#content = { note, time };
  }

  /** Its line in a reply. */
  text(): Bytes {
    if (typeof this.#content !== "string") this.#content = encodeEvent(this.#content.note, this.#content.time);
    return this.#content;
  }
}

export class UnsentEvents {
  readonly #known = new WeakMap<V2Note, UnsentEvent>();
  readonly #bytesMax: number;
  #bytes = 0;

  /** @param bytesMax maximum size of the paths and values of all waiting events */
  constructor(bytesMax = REPLY_MEMORY_BYTES) {
    this.#bytesMax = bytesMax;
  }

  get isFull(): boolean {
    return this.#bytes > this.#bytesMax;
  }

  /** Counts an event until `release` is called as often. */
  hold(note: V2Note, time: number): UnsentEvent {
    let event = this.#known.get(note);
    if (event === undefined) this.#known.set(note, (event = new UnsentEvent(note, time)));
    if (event.holders++ === 0) this.#bytes += event.bytes;
    return event;
  }

  release(event: UnsentEvent): void {
    if (--event.holders === 0) this.#bytes -= event.bytes;
  }
}
