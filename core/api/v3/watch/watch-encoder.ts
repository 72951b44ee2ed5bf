/**
 * Encodes watch responses in one format. Watchers share events and event lists, so encodings are cached by object identity until all
 * pending streams have been served.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import type { Member } from "../../../replica/member.ts";
import { eventsBytes } from "../../../store/watch/record-events.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { protobufSize } from "../codec/message-size.ts";
import { type ResponseHeader, WATCH_RESPONSE, type WatchResponseMessage } from "../codec/messages.ts";
import { type WatchFormat, eventMessage } from "./watch-format.ts";

/** Maximum entries in each of the two caches, for events and for lists. */
const CACHE_ENTRIES_MAX = 8192;
/** Maximum cache size carried over to the next round. */
const CARRY_OVER_BYTES_MAX = 1024 * 1024;

/** Maximum size in protobuf of an event, or of a message around events, without keys and values: twelve numbers, lengths and tags. */
const OVERHEAD_BYTES_MAX = 160;

/** Number of events, and bytes of their keys and values, that are encoded in one slice. Takes a few milliseconds at most. */
const SLICE_EVENTS = 1_500;
const SLICE_BYTES = 1024 * 1024;
/** See `WatchFormat.isInParts`. Below this size, a copy is no more expensive than a second write. */
const WHOLE_BYTES_MAX = 4 * 1024;
/** Beyond this size, only the length is cached, and the remainder is re-encoded as each client reads. */
const LONG_CACHED_BYTES_MAX = 8 * 1024 * 1024;

/** Size up to which the responses for consecutive revisions are joined, so that they take one write. */
const JOINED_BYTES_MAX = 128 * 1024;

/** Fields of a control response: one without events. */
export type WatchControl = Partial<Omit<WatchResponseMessage, "header" | "events" | "fragment">>;

/**
 * An encoded message, or the chunks of a large one. An empty chunk is a yield point. A consumer that stops early must close the generator.
 */
export type Encoded = Bytes | Parts | Chunks;

export type Chunks = Generator<Bytes | MessageStart, void, void>;

/** The first chunk of a message that has several. */
export interface MessageStart {
  readonly text: Bytes;
  /** Length of the whole message. */
  readonly messageBytes: number;
}

/** A message whose body is shared by many streams. Both parts are written together, but not concatenated. */
export interface Parts {
  readonly head: Bytes;
  readonly shared: Bytes;
}

/** Encodes one list after the other, and joins short messages. */
function* inSequence(lists: Revisions, encode: (list: readonly WatchEvent[]) => Encoded): Chunks {
  let joined = EMPTY;
  for (const list of lists) {
    const encoded = encode(list);
    if (typeof encoded === "string") joined = (joined + encoded) as Bytes;
    else {
      if (joined !== EMPTY) yield joined;
      joined = EMPTY;
      yield* "shared" in encoded ? [encoded.head, encoded.shared] : encoded;
    }
    if (joined.length < JOINED_BYTES_MAX) continue;
    yield joined;
    joined = EMPTY;
  }
  if (joined !== EMPTY) yield joined;
}

/** The events of a long batch, which are encoded in slices and once for all watchers that read them at the same time. */
class LongBatch {
  /** The start index of each slice, and its encoding if cached. */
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
    this.#slices.push({ from: this.#next, text: this.bytes <= LONG_CACHED_BYTES_MAX ? text : undefined });
    this.#next = end;
    return true;
  }

  /** The complete encoding. Call after `encodeMore` has returned false. */
  *chunks(): Generator<Bytes, void, void> {
    for (const { from, text } of this.#slices) yield text ?? this.#encode(from).text;
  }

  #encode(from: number): { readonly text: Bytes; readonly end: number } {
    const last = Math.min(from + SLICE_EVENTS, this.#events.length);
    // Joined immediately, so that the garbage collector does not have to move thousands of short strings.
    const texts = from === 0 ? [] : [""];
    let end = from;
    for (let bytes = 0; end < last && bytes < SLICE_BYTES; bytes += texts.at(-1)!.length)
      texts.push(this.#format.event(this.#events[end++]!));
    return { text: texts.join(this.#format.separator) as Bytes, end };
  }
}

/** The events of a batch, with one list for each revision. */
type Revisions = readonly (readonly WatchEvent[])[];

const revisionOf = (events: readonly WatchEvent[]): number => events[0]!.kv.modRevision;

/** @param events of several revisions */
function divideByRevision(events: readonly WatchEvent[]): Revisions {
  const lists: WatchEvent[][] = [];
  const lastRevision = events.at(-1)!.kv.modRevision;
  for (let from = 0, to = 0; from < events.length; from = to) {
    const revision = events[from]!.kv.modRevision;
    // Only the last revision can be very long.
    if (revision === lastRevision) to = events.length;
    while (events[to]?.kv.modRevision === revision) to++;
    lists.push(events.slice(from, to));
  }
  return lists;
}

export class WatchEncoder {
  readonly #member: Member;
  readonly #format: WatchFormat;
  readonly #fragmentBytesMax: number;
  #events = new Map<WatchEvent, Bytes>();
  #lists = new Map<readonly WatchEvent[], Bytes>();
  /** The responses for a batch, as last encoded. Most streams have one watch, and so the same ID. */
  #joined = new Map<readonly WatchEvent[], { readonly watchId: string; readonly text: Bytes }>();
  /** Outlasts a round, so that slow streams share the lists of a large batch, and so their encodings. */
  readonly #divided = new WeakMap<readonly WatchEvent[], Revisions>();
  readonly #long = new Map<readonly WatchEvent[], LongBatch>();
  #cachedBytes = 0;
  /** Term of the current round, during which it cannot change; null between rounds. */
  #term: number | null = null;

  /** @param fragmentBytesMax protobuf size limit for a fragment, unless a single event is larger */
  constructor(member: Member, format: WatchFormat, fragmentBytesMax: number) {
    this.#member = member;
    this.#format = format;
    this.#fragmentBytesMax = fragmentBytesMax;
  }

  /** Starts caching encoded text until `endRound`. */
  beginRound(): void {
    this.#term = this.#member.term;
  }

  /** @param isLast false if streams remain for the next round; they usually need the same encodings */
  endRound(isLast: boolean): void {
    this.#term = null;
    if (this.#cachedBytes === 0 || (!isLast && this.#cachedBytes <= CARRY_OVER_BYTES_MAX)) return;
    // Not `clear`: see "Requests leave no long-lived garbage" in docs/internals/decisions.md.
    this.#events = new Map();
    this.#lists = new Map();
    this.#joined = new Map();
    this.#cachedBytes = 0;
  }

  /** Encodes a reply without events. @param revision 0 leaves it out */
  control(fields: WatchControl, revision: number): Bytes {
    return this.#format.control({ ...WATCH_RESPONSE.defaults, header: this.#header(revision), ...fields });
  }

  #header(revision: number): ResponseHeader {
    const { clusterId, memberId } = this.#member;
    return { clusterId, memberId, revision, raftTerm: this.#term ?? this.#member.term };
  }

  /** Encodes a batch of events as one response for each revision. @param hasFragments see `fragments` */
  eachRevision(watchId: string, events: readonly WatchEvent[], hasFragments: boolean): Encoded {
    const encode = (list: readonly WatchEvent[]): Encoded => this[hasFragments ? "fragments" : "events"](watchId, revisionOf(list), list);
    if (revisionOf(events) === events.at(-1)!.kv.modRevision) return encode(events);
    const joined = this.#joined.get(events);
    if (joined?.watchId === watchId) return joined.text;
    const lists = this.#divided.get(events) ?? divideByRevision(events);
    this.#divided.set(events, lists);
    const isSmall = events.length <= SLICE_EVENTS && eventsBytes(events) <= JOINED_BYTES_MAX;
    if (!isSmall) return inSequence(lists, encode);
    // Together they are below the size of a fragment, which is at least half a megabyte.
    const text = lists.map((list) => this.#response(watchId, revisionOf(list), false, list)).join("") as Bytes;
    this.#joined.set(events, { watchId, text });
    this.#cachedBytes += text.length;
    return text;
  }

  /** Encodes a batch of events as one response. @param revision revision for the header */
  events(watchId: string, revision: number, events: readonly WatchEvent[]): Encoded {
    const bytes = events.length <= SLICE_EVENTS ? eventsBytes(events) : Infinity;
    if (bytes <= (this.#format.isInParts ? WHOLE_BYTES_MAX : SLICE_BYTES)) return this.#response(watchId, revision, false, events);
    const response = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId };
    return bytes <= SLICE_BYTES ? this.#inParts(response, this.#listText(events)) : this.#longResponse(response, events);
  }

  #inParts(response: WatchResponseMessage, text: Bytes): Parts {
    const [head, after] = this.#format.around(response, text.length);
    return { head, shared: (text + after) as Bytes };
  }

  *#longResponse(response: WatchResponseMessage, events: readonly WatchEvent[]): Chunks {
    const text = this.#long.get(events) ?? new LongBatch(events, this.#format);
    this.#long.set(events, text);
    text.readers++;
    try {
      while (text.encodeMore()) yield EMPTY;
      const [before, after] = this.#format.around(response, text.bytes);
      yield { text: before, messageBytes: before.length + text.bytes + after.length };
      yield* text.chunks();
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

  *#split(watchId: string, revision: number, events: readonly WatchEvent[]): Chunks {
    const whole = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId };
    const sizes: number[] = [];
    let size = protobufSize(WATCH_RESPONSE, whole);
    for (const event of events) {
      const bytes = protobufSize(WATCH_RESPONSE, { ...WATCH_RESPONSE.defaults, events: [eventMessage(event)] });
      size += bytes;
      if (sizes.push(bytes) % SLICE_EVENTS === 0) yield EMPTY;
    }
    if (size < this.#fragmentBytesMax) return yield this.#response(watchId, revision, false, events);
    const emptySize = protobufSize(WATCH_RESPONSE, { ...whole, fragment: true });
    for (let from = 0, to = 0; from < events.length; from = to) {
      size = emptySize + sizes[to++]!;
      while (to < events.length && size + sizes[to]! < this.#fragmentBytesMax) size += sizes[to++]!;
      const [part, fragment] = [events.slice(from, to), to < events.length];
      if (part.length <= SLICE_EVENTS) yield this.#response(watchId, revision, fragment, part);
      else yield* this.#longResponse({ ...whole, fragment }, part);
    }
  }

  #response(watchId: string, revision: number, fragment: boolean, events: readonly WatchEvent[]): Bytes {
    const response = { ...WATCH_RESPONSE.defaults, header: this.#header(revision), watchId, fragment };
    const text = this.#listText(events);
    const [before, after] = this.#format.around(response, text.length);
    return (before + text + after) as Bytes;
  }

  #listText(events: readonly WatchEvent[]): Bytes {
    let text = this.#lists.get(events);
    if (text !== undefined) return text;
    // `join` flattens once. With `+`, each stream would traverse the rope again.
    text =
      events.length === 1
        ? this.#eventText(events[0]!)
        : (events.map((event) => this.#eventText(event)).join(this.#format.separator) as Bytes);
    if (this.#lists.size >= CACHE_ENTRIES_MAX) this.#lists = new Map();
    this.#lists.set(events, text);
    this.#cachedBytes += text.length;
    return text;
  }

  #eventText(event: WatchEvent): Bytes {
    let text = this.#events.get(event);
    if (text !== undefined) return text;
    text = this.#format.event(event);
    if (this.#events.size >= CACHE_ENTRIES_MAX) this.#events = new Map();
    this.#events.set(event, text);
    return text;
  }
}
