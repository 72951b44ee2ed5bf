/**
 * Replies to `wait=true`. The headers are sent immediately, and then the event, or with `stream=true` all events until the client
 * disconnects. The past is read only as fast as the client reads. A client that does not read is disconnected when too many new events are
 * pending, as in etcd when its watch channel is full.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { isQuorateError } from "../../errors.ts";
import type { V2Note } from "../../store/v2-tree/v2-command.ts";
import type { V2Past } from "../../store/v2-tree/v2-history.ts";
import type { V2TreeView, V2Watch } from "../../store/v2-tree/v2-tree-view.ts";
import type { ReplySink } from "../exchange.ts";
import { inTurn } from "../read-turns.ts";
import type { SlicingHost } from "../sliced-reply.ts";
import { UnsentEvent, type UnsentEvents } from "./unsent-events.ts";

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

/** Begins to watch at once. @returns the body of the reply @throws QuorateError eventIndexCleared */
export function watchBody(wanted: WatchWanted, host: SlicingHost, unsent: UnsentEvents): (sink: ReplySink) => void {
  const reply = new WatchReply(wanted, host, unsent);
  return (sink) => reply.open(sink);
}

class WatchReply {
  readonly #wanted: WatchWanted;
  readonly #host: SlicingHost;
  readonly #unsent: UnsentEvents;
  readonly #watch: V2Watch;
  /** null when all of it was read. */
  #past: V2Past | null;
  /** What was read of it, and is not sent yet. */
  #earlier: UnsentEvent[] = [];
  #waiting: UnsentEvent[] = [];
  #waitingBytes = 0;
  #sink: ReplySink | null = null;
  /** Whether it waits for the client, or for its turn. */
  #isHeld = false;
  #hasEnded = false;

  constructor(wanted: WatchWanted, host: SlicingHost, unsent: UnsentEvents) {
    const { tree, path, recursive, sinceIndex, stream } = wanted;
    this.#wanted = wanted;
    this.#host = host;
    this.#unsent = unsent;
    this.#watch = tree.watch({ path, recursive, sinceIndex, once: !stream, onEvent: (note, _, time) => this.#add(note, time) });
    this.#past = this.#watch.past;
  }

  open(sink: ReplySink): void {
    this.#sink = sink;
    if (this.#hasEnded) return sink.end(); // too many events were pending before the stream opened
    sink.onClose(() => this.#close());
    this.#goOn();
  }

  #add(note: V2Note, time: number): void {
    const isBehind = this.#waiting.length >= WAITING_EVENTS_MAX || (this.#waitingBytes > WAITING_BYTES_MIN && this.#unsent.isFull);
    if (isBehind || !this.#wanted.isAllowed()) return this.#end();
    const event = this.#unsent.hold(note, time);
    this.#waiting.push(event);
    this.#waitingBytes += event.bytes;
    this.#goOn();
  }

  /** Sends what can be sent now. */
  #goOn(): void {
    while (this.#sink !== null && !this.#isHeld && !this.#hasEnded) {
      const next = this.#earlier[0] ?? this.#past ?? this.#waiting[0];
      if (next === undefined) return;
      if (!(next instanceof UnsentEvent)) this.#inTurn(() => this.#read(next));
      else if (next.bytes > LIGHT_BYTES) this.#inTurn(() => this.#send(next));
      else this.#send(next);
    }
  }

  /** @param work returns the size of what it has sent */
  #inTurn(work: () => number): void {
    const read = (): number => {
      this.#isHeld = false;
      return this.#hasEnded ? 0 : work();
    };
    this.#isHeld = true;
    const done = inTurn(this.#host.turns, { read, isLight: () => false, bytesOf: (bytes) => bytes });
    if (done instanceof Promise) void done.then(() => this.#goOn());
  }

  #read(past: V2Past): number {
    try {
      const { done, value } = past.next();
      if (done === true) this.#past = null;
      this.#earlier = value.map(({ note, time }) => new UnsentEvent(note, time));
      if (value.length > 0 && !this.#wanted.isAllowed()) this.#end();
    } catch (error) {
      this.#end(); // the client asks again, and is told that the history was cleared
      if (!isQuorateError(error)) throw error;
    }
    return 0;
  }

  /** @param event the next one */
  #send(event: UnsentEvent): number {
    const sink = this.#sink!;
    if (this.#earlier.shift() === undefined) {
      this.#unsent.release(this.#waiting.shift()!);
      this.#waitingBytes -= event.bytes;
    }
    const text = event.text();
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
    this.#watch.close();
    for (const event of this.#waiting) this.#unsent.release(event);
    [this.#waiting, this.#earlier] = [[], []];
  }
}
