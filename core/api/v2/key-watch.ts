/**
 * Replies to `wait=true`. The headers are sent immediately, and then the event, or with `stream=true` all events until the client
 * disconnects. The past is read only as fast as the client reads. So are new events when too many are pending: etcd disconnects its client
 * then, but here that could be in the middle of a revision, whose rest the client would miss.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { isQuorateError } from "../../errors.ts";
import type { V2Event, V2Past } from "../../store/v2-tree/v2-history.ts";
import type { V2TreeView, V2Watch, V2WatchOptions } from "../../store/v2-tree/v2-tree-view.ts";
import type { ReplySink } from "../http/exchange.ts";
import type { SlicingHost } from "../sliced-reply.ts";
import { refusalReply } from "./replies.ts";
import { UnsentEvent, type UnsentEvents } from "./unsent-events.ts";
import { scheduleRead } from "../scheduled-reads.ts";

/** Maximum number of new events that wait for a slow client. */
const WAITING_EVENTS_MAX = 2000;
/** Their maximum size while those of all clients are at their limit. */
const WAITING_BYTES_MIN = 1024 * 1024;
/** A larger event is sent in its turn, since thousands may watch it. */
const LIGHT_BYTES = 8 * 1024;

export interface WatchWanted {
  readonly tree: V2TreeView;
  /** Whether the client may still read what it watches. Users, roles and tokens can change in the meantime. */
  readonly isAllowed: () => boolean;
  readonly path: Bytes;
  readonly recursive: boolean;
  readonly sinceIndex: number;
  readonly stream: boolean;
}

/** Begins to watch at once. @returns the body of the reply @throws QuorateError eventIndexCleared, tooManyWatches */
export function watchBody(wanted: WatchWanted, host: SlicingHost, unsent: UnsentEvents): (sink: ReplySink) => void {
  const reply = new WatchReply(wanted, host, unsent);
  return (sink) => reply.open(sink);
}

class WatchReply {
  readonly #wanted: WatchWanted;
  readonly #host: SlicingHost;
  readonly #unsent: UnsentEvents;
  #watch: V2Watch;
  /** null when all of it was read. */
  #past: V2Past | null;
  /** What was read of it, and is not sent yet. */
  #earlier: UnsentEvent[] = [];
  #waiting: UnsentEvent[] = [];
  #waitingBytes = 0;
  /** The first event that is not sent, while the client is so far behind that there is no watch for it. */
  #missed: Pick<UnsentEvent, "index" | "path"> | null = null;
  #sink: ReplySink | null = null;
  /** Whether it waits for the client, or for its turn. */
  #isHeld = false;
  #hasEnded = false;

  constructor(wanted: WatchWanted, host: SlicingHost, unsent: UnsentEvents) {
    this.#wanted = wanted;
    this.#host = host;
    this.#unsent = unsent;
    this.#watch = this.#begin({ sinceIndex: wanted.sinceIndex });
    this.#past = this.#watch.past;
  }

  #begin(at: Pick<V2WatchOptions, "sinceIndex" | "resumeAt">): V2Watch {
    const { tree, path, recursive, stream } = this.#wanted;
    return tree.watch({ path, recursive, once: !stream, onEvent: (note, index, time) => this.#add({ note, index, time }), ...at });
  }

  open(sink: ReplySink): void {
    this.#sink = sink;
    if (this.#hasEnded) return sink.end(); // the right was lost before the stream opened
    sink.onClose(() => this.#close());
    this.#goOn();
  }

  #add(event: V2Event): void {
    if (!this.#wanted.isAllowed()) return this.#end();
    const isBehind = this.#waiting.length >= WAITING_EVENTS_MAX || (this.#waitingBytes > WAITING_BYTES_MIN && this.#unsent.isFull);
    if (isBehind) {
      const { index, path } = this.#waiting[0]!;
      this.#missed = { index, path };
      return this.#stopWatching();
    }
    const held = this.#unsent.hold(event);
    this.#waiting.push(held);
    this.#waitingBytes += held.bytes;
    this.#goOn();
  }

  /** Sends what can be sent now. */
  #goOn(): void {
    while (this.#sink !== null && !this.#isHeld && !this.#hasEnded) {
      const next = this.#earlier[0] ?? (this.#past === null ? this.#waiting[0] : undefined);
      if (next === undefined && this.#past === null && this.#missed === null) return;
      if (next === undefined) this.#inTurn(() => this.#read());
      else if (next.bytes > LIGHT_BYTES) this.#inTurn(() => this.#send());
      else this.#send();
    }
  }

  /** @param work returns the size of what it has sent */
  #inTurn(work: () => number): void {
    const read = (): number => {
      this.#isHeld = false;
      return this.#hasEnded ? 0 : work();
    };
    this.#isHeld = true;
    const done = scheduleRead(this.#host, { read, bytesOf: (bytes) => bytes });
    if (done instanceof Promise) void done.then(() => this.#goOn());
  }

  /** Reads a slice of the past, or of what was missed. */
  #read(): number {
    try {
      if (this.#past === null) {
        const { index, path } = this.#missed!;
        this.#watch = this.#begin({ sinceIndex: index, resumeAt: path });
        [this.#past, this.#missed] = [this.#watch.past, null];
      }
      const { done, value } = this.#past!.next();
      if (done === true) this.#past = null;
      this.#earlier = value.map((event) => new UnsentEvent(event));
      if (value.length > 0 && !this.#wanted.isAllowed()) this.#end();
    } catch (error) {
      // Others ask again with the same index, and are told then. A stream may be in the middle of a revision.
      if (this.#wanted.stream && isQuorateError(error)) this.#sink!.write(refusalReply(error, "").body as Bytes);
      this.#end();
      if (!isQuorateError(error)) throw error;
    }
    return 0;
  }

  #takeWaiting(): UnsentEvent | undefined {
    const event = this.#waiting.shift();
    if (event === undefined) return undefined; // dropped while it waited for its turn
    this.#unsent.release(event);
    this.#waitingBytes -= event.bytes;
    return event;
  }

  /** Sends the next event. */
  #send(): number {
    const sink = this.#sink!;
    const text = (this.#earlier.shift() ?? this.#takeWaiting())?.text();
    if (text === undefined) return 0;
    const hasRoom = sink.write(text);
    if (!this.#wanted.stream) this.#end();
    else if (!hasRoom) {
      this.#isHeld = true;
      sink.onDrain(() => {
        this.#isHeld = false;
        this.#goOn();
      });
    }
    return text.length;
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#close();
    this.#sink?.end();
  }

  #close(): void {
    this.#hasEnded = true;
    this.#earlier = [];
    this.#stopWatching();
  }

  #stopWatching(): void {
    this.#watch.close();
    for (const event of this.#waiting) this.#unsent.release(event);
    [this.#waiting, this.#waitingBytes] = [[], 0];
  }
}
