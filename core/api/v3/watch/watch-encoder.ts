/**
 * Encodes the replies of watch streams in one format. Watchers share events and lists of events, so their encoded text is cached by
 * identity until all streams that wait for them were served.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import type { Member } from "../../../replica/member.ts";
import { eventsBytes } from "../../../store/watch/record-events.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { protobufSize } from "../codec/message-size.ts";
import { type ResponseHeader, WATCH_RESPONSE, type WatchResponseMessage } from "../codec/messages.ts";
import { type WatchFormat, eventMessage } from "./watch-format.ts";

/** Maximum number of cached texts, for events and for lists each. */
const REMEMBERED_MAX = 8192;
/** Maximum size of the cached texts that a round leaves to the next one. */
const KEPT_BYTES_MAX = 1024 * 1024;

/** Maximum size in protobuf of an event, or of a message around events, without keys and values: twelve numbers, lengths and tags. */
const OVERHEAD_BYTES_MAX = 160;

/** Number of events, and bytes of their keys and values, that are encoded in one slice. Takes a few milliseconds at most. */
const EVENTS_AT_ONCE = 1_500;
const BYTES_AT_ONCE = 1024 * 1024;
/** See `WatchFormat.isInParts`. Copying less costs no more than another write. */
const WHOLE_BYTES_MAX = 4 * 1024;
/** Of a longer text, only the length is kept. The rest is encoded again as fast as each client reads. */
const LONG_KEPT_BYTES_MAX = 8 * 1024 * 1024;

/** Fields of a reply without events. */
export type WatchNotice = Partial<Omit<WatchResponseMessage, "header" | "events" | "fragment">>;

/**
 * A text, or the pieces of one that takes long. An empty piece means that more work is needed before the next one. Whoever does not read all
 * pieces has to end the iteration.
 */
export type Encoded = Bytes | Parts | Generator<Bytes, void, void>;

/** A message of which most is the same for many streams. Both parts are written at once, but not joined. */
export interface Parts {
  readonly head: Bytes;
  readonly shared: Bytes;
}

/** The events of a long batch, which are encoded in slices and once for all watchers that read them at the same time. */
class LongText {
  /** Where each slice begins, and its text if that is kept. */
  readonly #slices: { readonly from: number; readonly text: Bytes | undefined }[] = [];
  bytes = 0;
  readers = 0;
  readonly #events: readonly WatchEvent[];
  readonly #format: WatchFormat;
  #next = 0;

  constructor(events: readonly WatchEvent[], format: WatchFormat) {
    this.#events = events;
    this.#format = format;
  }

  /** Encodes a slice. @returns false if there was nothing left */
  encodeMore(): boolean {
    if (this.#next === this.#events.length) return false;
    const { text, end } = this.#encode(this.#next);
    this.bytes += text.length;
    this.#slices.push({ from: this.#next, text: this.bytes <= LONG_KEPT_BYTES_MAX ? text : undefined });
    this.#next = end;
    return true;
  }

  /** The whole text, after `encodeMore` has ended. */
  *pieces(): Generator<Bytes, void, void> {
    for (const { from, text } of this.#slices) yield text ?? this.#encode(from).text;
  }

  #encode(from: number): { readonly text: Bytes; readonly end: number } {
    const last = Math.min(from + EVENTS_AT_ONCE, this.#events.length);
    // Joined at once, so that the garbage collector does not have to move thousands of short strings.
    const texts = from === 0 ? [] : [""];
    let end = from;
    for (let bytes = 0; end < last && bytes < BYTES_AT_ONCE; bytes += texts.at(-1)!.length)
      texts.push(this.#format.event(this.#events[end++]!));
    return { text: texts.join(this.#format.separator) as Bytes, end };
  }
}

export class WatchEncoder {
  readonly #member: Member;
  readonly #format: WatchFormat;
  readonly #fragmentBytesMax: number;
  #events = new Map<WatchEvent, Bytes>();
  #lists = new Map<readonly WatchEvent[], Bytes>();
  readonly #long = new Map<readonly WatchEvent[], LongText>();
  #cachedBytes = 0;
  /** Term of the current round, during which it cannot change; null between rounds. */
  #term: number | null = null;

  /** @param fragmentBytesMax size in protobuf below which messages of watches with fragments stay, unless a single event is larger */
  constructor(member: Member, format: WatchFormat, fragmentBytesMax: number) {
    this.#member = member;
    this.#format = format;
    this.#fragmentBytesMax = fragmentBytesMax;
  }

  /** Starts caching encoded text until `endRound`. */
  beginRound(): void {
    this.#term = this.#member.term;
  }

  /** @param isLast false if streams were left for the next round, which mostly need the same texts */
  endRound(isLast: boolean): void {
    this.#term = null;
    if (this.#cachedBytes === 0 || (!isLast && this.#cachedBytes <= KEPT_BYTES_MAX)) return;
    // Not `clear`: see "What a request needs, ends with it" in docs/decisions.md.
    this.#events = new Map();
    this.#lists = new Map();
    this.#cachedBytes = 0;
  }

  /** Encodes a reply without events. @param revision 0 leaves it out */
  notice(notice: WatchNotice, revision: number): Bytes {
    return this.#format.notice({ ...WATCH_RESPONSE.defaults, header: this.#header(revision), ...notice });
  }

  #header(revision: number): ResponseHeader {
    const { clusterId, memberId } = this.#member;
    return { clusterId, memberId, revision, raftTerm: this.#term ?? this.#member.term };
  }

  /** Encodes a batch of events. @param revision revision for the header */
  events(watchId: string, revision: number, events: readonly WatchEvent[]): Encoded {
    const bytes = events.length <= EVENTS_AT_ONCE ? eventsBytes(events) : Infinity;
    if (bytes <= (this.#format.isInParts ? WHOLE_BYTES_MAX : BYTES_AT_ONCE)) return this.#answer(watchId, revision, false, events);
    const response = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId };
    return bytes <= BYTES_AT_ONCE ? this.#inParts(response, this.#listText(events)) : this.#longAnswer(response, events);
  }

  #inParts(response: WatchResponseMessage, text: Bytes): Parts {
    const [head, after] = this.#format.around(response, text.length);
    return { head, shared: (text + after) as Bytes };
  }

  *#longAnswer(response: WatchResponseMessage, events: readonly WatchEvent[]): Generator<Bytes, void, void> {
    const text = this.#long.get(events) ?? new LongText(events, this.#format);
    this.#long.set(events, text);
    text.readers++;
    try {
      while (text.encodeMore()) yield EMPTY;
      const [before, after] = this.#format.around(response, text.bytes);
      yield before;
      yield* text.pieces();
      yield after;
    } finally {
      if (--text.readers === 0) this.#long.delete(events);
    }
  }

  /** Like `events`, but split into several messages if one would be too large (etcd's `sendFragments`). */
  fragments(watchId: string, revision: number, events: readonly WatchEvent[]): Encoded {
    const isSmall = eventsBytes(events) + (events.length + 1) * OVERHEAD_BYTES_MAX < this.#fragmentBytesMax;
    return isSmall || events.length < 2 ? this.events(watchId, revision, events) : this.#split(watchId, revision, events);
  }

  *#split(watchId: string, revision: number, events: readonly WatchEvent[]): Generator<Bytes, void, void> {
    const whole = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId };
    const sizes: number[] = [];
    let size = protobufSize(WATCH_RESPONSE, whole);
    for (const event of events) {
      const bytes = protobufSize(WATCH_RESPONSE, { ...WATCH_RESPONSE.defaults, events: [eventMessage(event)] });
      size += bytes;
      if (sizes.push(bytes) % EVENTS_AT_ONCE === 0) yield EMPTY;
    }
    if (size < this.#fragmentBytesMax) return yield this.#answer(watchId, revision, false, events);
    const emptySize = protobufSize(WATCH_RESPONSE, { ...whole, fragment: true });
    for (let from = 0, to = 0; from < events.length; from = to) {
      size = emptySize + sizes[to++]!;
      while (to < events.length && size + sizes[to]! < this.#fragmentBytesMax) size += sizes[to++]!;
      const [part, fragment] = [events.slice(from, to), to < events.length];
      if (part.length <= EVENTS_AT_ONCE) yield this.#answer(watchId, revision, fragment, part);
      else yield* this.#longAnswer({ ...whole, fragment }, part);
    }
  }

  #answer(watchId: string, revision: number, fragment: boolean, events: readonly WatchEvent[]): Bytes {
    const response = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId, fragment };
    const text = this.#listText(events);
    const [before, after] = this.#format.around(response, text.length);
    return (before + text + after) as Bytes;
  }

  #listText(events: readonly WatchEvent[]): Bytes {
    let text = this.#lists.get(events);
    if (text !== undefined) return text;
    // `join` copies them once. With `+`, each stream would collect the pieces again.
    text =
      events.length === 1
        ? this.#eventText(events[0]!)
        : (events.map((event) => this.#eventText(event)).join(this.#format.separator) as Bytes);
    if (this.#lists.size >= REMEMBERED_MAX) this.#lists = new Map();
    this.#lists.set(events, text);
    this.#cachedBytes += text.length;
    return text;
  }

  #eventText(event: WatchEvent): Bytes {
    let text = this.#events.get(event);
    if (text !== undefined) return text;
    text = this.#format.event(event);
    if (this.#events.size >= REMEMBERED_MAX) this.#events = new Map();
    this.#events.set(event, text);
    return text;
  }
}
