/**
 * One watch stream: its watches, and what must still be sent. It only sends when the client reads. While the client is slow, nothing is
 * taken from the watchers, which have a bounded cost in any position (`WatchHub`).
 *
 * Order of messages: notices (created, canceled, progress) follow the order of their requests. Events of a watch come after its `created`,
 * and none come after its `canceled`. Watches take turns, so that a busy one does not delay others.
 *
 * Source: etcd 3.4's v3rpc/watch.go and mvcc/watcher.go, and replies of a running etcd.
 */
import { type Bytes, EMPTY, ZERO, standalone } from "../../../bytes/bytes.ts";
import { isQuorateError } from "../../../errors.ts";
import type { KeyRange } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Watcher } from "../../../store/watch/watcher.ts";
import type { LastingRight } from "../../auth/lasting-right.ts";
import type { ReplySink } from "../../http/exchange.ts";
import { FILTER_TYPE, type WatchCreateRequestMessage, type WatchRequestMessage } from "../codec/messages.ts";
import type { WatchEncoder } from "./watch-encoder.ts";

/** Size at which gathered text is written. */
const WRITE_BYTES_MAX = 256 * 1024;
/** Bytes of keys and values that a watch may send in one turn. */
const TURN_BYTES_MAX = 64 * 1024;
/** Bytes that all streams together send before the host's event loop gets its turn. */
export const ROUND_BYTES_MAX = 1024 * 1024;
/** Cost of a watch's turn besides that of its text. It takes about as long as sending this amount. */
const TURN_BYTES = 1024;
/** Cost of a turn that read history without finding events. It takes about as long as sending this amount. */
const EMPTY_TURN_BYTES = 256 * 1024;
/** Cost of each version in the history that a turn has read in vain. */
const VERSION_BYTES = 256;
/** Cost of passing over a watch, and of checking the right to one again. */
const LOOK_BYTES = 64;
const CHECK_BYTES = 2 * 1024;
/** With more, the `Parts` of messages are joined: each would end the gathering, which goes through all watches that wait. */
const FEW_WATCHES = 64;
/** Maximum number of notices for a slow client. Beyond it, its requests are no longer read. */
const NOTICES_MAX = 1000;
/** Number of watches that are closed when their stream ends, and in each turn after that. All streams of a connection may end together. */
const CLOSED_AT_ONCE = 50;
const CLOSED_IN_A_TURN = 2_000;
/** Maximum number of watches on a stream, including those that ended by compaction and have not been canceled. */
export const STREAM_WATCHES_MAX = 100_000;

/** ID in messages that do not concern a certain watch, or that refuse one. */
const NO_WATCH = "-1";
const AUTOMATIC_ID = "0";

const NO_PUT = FILTER_TYPE.values.indexOf("NOPUT");
const NO_DELETE = FILTER_TYPE.values.indexOf("NODELETE");

interface Watch {
  readonly id: string;
  readonly range: KeyRange;
  readonly watcher: Watcher;
  /** No progress below it is reported: the client would resume from there, and get events that it has not asked for. */
  readonly startRevision: number;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  /** Whether the watch is in the queue of those that may have events. */
  inRow: boolean;
  /** Whether it keeps its turn, so that the events of a long revision are made for one watch at a time. */
  isUnfinished: boolean;
  isCompacted: boolean;
  /** The number of doubts about the client's right when it was last checked. */
  checked: number;
  /** Whether no event has been sent since the last progress interval began. */
  quiet: boolean;
}

export interface WatchStreamDeps {
  readonly store: StoreView;
  /** @throws QuorateError if the client may not read the whole range */
  readonly permit: (range: KeyRange) => void;
  /** Whether the client may still read what it watches. */
  readonly right: LastingRight;
  readonly encoder: WatchEncoder;
  /** Bytes that a watch with fragments takes at once, so that events are only split because of their size. */
  readonly fragmentTurnBytes: number;
  /** Requests a call of `send` soon. Further requests before that call have no effect. */
  readonly schedule: (stream: WatchStream) => void;
  /** Gives the event loop a turn. */
  readonly pause: () => Promise<void>;
  /** Reports an error to the client and ends the stream. */
  readonly fail: (error: unknown) => void;
}

export class WatchStream {
  readonly #deps: WatchStreamDeps;
  readonly #sink: ReplySink;
  readonly #watches = new Map<string, Watch>();
  #row: Watch[] = [];
  #notices: Bytes[] = [];
  /** The rest of a message that takes long. Nothing else is sent before its end. */
  #rest: Generator<Bytes, void, void> | null = null;
  /** The second of the `Parts` with which the gathered text ends. */
  #shared = EMPTY;
  /** Number of progress requests to answer when everything has been sent. */
  #progressAsked = 0;
  /** Number of watches that start in the past and have not begun to read it. */
  #starting = 0;
  /** The latest revision that the client was told of, or that existed when it asked for progress. */
  #known = 0;
  /** Whether progress waits until the events up to there are queued. */
  #awaitsEvents = false;
  /** How often the client's right may have changed, and the watches that were not checked since; null if there are none. */
  #doubts = 0;
  #unchecked: Iterator<Watch> | null = null;
  /** Number of watches that want progress in each interval, and the watches that were not looked at in this one; null if there are none. */
  #notifying = 0;
  #unnotified: Iterator<Watch> | null = null;
  #nextId = 0;
  /** Cost of the current round so far, and its limit. */
  #spent = 0;
  #budget = 0;
  #blocked = false;
  #closed = false;
  #whenRoom: (() => void) | null = null;
  /** Whether a call of `send` has been requested. Managed by the scheduler. */
  scheduled = false;

  constructor(sink: ReplySink, deps: WatchStreamDeps) {
    this.#sink = sink;
    this.#deps = deps;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  // ---- requests

  /** Handles a request. @returns a promise to wait for before reading the next request, if the client does not read its replies */
  request({ createRequest, cancelRequest, progressRequest }: WatchRequestMessage): Promise<void> | undefined {
    if (createRequest !== null) this.#create(createRequest);
    else if (cancelRequest !== null) this.#cancel(cancelRequest.watchId);
    else if (progressRequest !== null) this.#progressAsked++;
    // A client that asks again and again must not put off the answer.
    if (progressRequest === null || this.#progressAsked === 1) this.#known = this.#deps.store.revision;
    this.#wake();
    if (this.#closed || this.#notices.length + this.#progressAsked < NOTICES_MAX) return undefined;
    return new Promise((resolve) => (this.#whenRoom = resolve));
  }

  #create(request: WatchCreateRequestMessage): void {
    const { store } = this.#deps;
    const key = request.key === EMPTY ? ZERO : standalone(request.key);
    const end = standalone(request.rangeEnd);
    const { revision } = store;
    const denial = denialBy(() => this.#deps.permit({ key, end }));
    if (denial !== null) return this.#refuse(revision, denial);
    if (end !== EMPTY && end !== ZERO && key >= end) return this.#refuse(revision, "mvcc: watcher range is empty");
    if (request.watchId !== AUTOMATIC_ID && this.#watches.has(request.watchId)) {
      return this.#refuse(revision, "mvcc: duplicate watch ID provided on the WatchStream");
    }
    if (this.#watches.size >= STREAM_WATCHES_MAX) return this.#refuse(revision, "too many watches on the stream");
    // The closures must not keep the request, whose strings are parts of its whole message.
    const { startRevision, filters, prevKv } = request;
    let watcher!: Watcher;
    const refusal = denialBy(() => {
      watcher = store.watch({
        key,
        end,
        startRevision,
        noPut: filters.includes(NO_PUT),
        noDelete: filters.includes(NO_DELETE),
        prevKv,
        onReady: () => this.#ready(watch),
      });
    });
    if (refusal !== null) return this.#refuse(revision, refusal);
    const watch: Watch = {
      id: this.#idFor(request.watchId),
      range: { key, end },
      watcher,
      startRevision,
      fragment: request.fragment,
      progressNotify: request.progressNotify,
      inRow: false,
      isUnfinished: false,
      isCompacted: false,
      checked: this.#doubts,
      quiet: true,
    };
    this.#watches.set(watch.id, watch);
    if (watch.progressNotify) this.#notifying++;
    this.#notice({ watchId: watch.id, created: true }, revision);
    if (startRevision === 0 || startRevision > revision) this.#ready(watch);
    else this.#startInPast(watch, startRevision).catch((error: unknown) => this.fail(error));
  }

  /** Delays reading the past until all requests that arrived together are answered, as in etcd. */
  async #startInPast(watch: Watch, startRevision: number): Promise<void> {
    this.#starting++;
    await this.#deps.pause();
    this.#starting--;
    if (this.#watches.get(watch.id) === watch) {
      if (startRevision < 0) this.#startNegative(watch, startRevision);
      else this.#ready(watch);
    }
    this.#wake();
  }

  /**
   * In etcd, a negative start is before the whole history, so the watch ends as soon as anything has been compacted. Otherwise it starts
   * now.
   */
  #startNegative(watch: Watch, startRevision: number): void {
    const { compactedRevision } = this.#deps.store;
    if (startRevision < compactedRevision) this.#compacted(watch, compactedRevision);
    else this.#ready(watch);
  }

  #idFor(wanted: string): string {
    if (wanted !== AUTOMATIC_ID) return wanted;
    while (this.#watches.has(String(this.#nextId))) this.#nextId++;
    return String(this.#nextId++);
  }

  #refuse(revision: number, cancelReason: string): void {
    this.#notice({ watchId: NO_WATCH, created: true, canceled: true, cancelReason }, revision);
  }

  /** Checks further watches, with half of the budget. One that has events is checked in its turn, so these need not wait. */
  #checkSome(): void {
    while (this.#unchecked !== null && this.#spent <= this.#budget / 2) {
      const next = this.#unchecked.next();
      if (next.done === true) this.#unchecked = null;
      else this.#checkAgain(next.value);
    }
  }

  /** Cancels a watch whose keys the client may no longer read. */
  #checkAgain(watch: Watch): void {
    if (watch.checked === this.#doubts) return;
    watch.checked = this.#doubts;
    this.#spent += CHECK_BYTES;
    const denial = denialBy(() => this.#deps.right.check(watch.range));
    if (denial !== null && this.#watches.get(watch.id) === watch) this.#cancel(watch.id, denial);
  }

  #cancel(watchId: string, cancelReason?: string): void {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return;
    watch.watcher.close();
    this.#watches.delete(watchId);
    if (watch.progressNotify) this.#notifying--;
    this.#notice({ watchId, canceled: true, ...(cancelReason === undefined ? {} : { cancelReason }) }, this.#deps.store.revision);
  }

  /** Ends a watch because of compaction. Its ID stays in use until it is canceled, as in etcd. */
  #compacted(watch: Watch, compactRevision: number): void {
    watch.watcher.close();
    watch.isCompacted = true;
    this.#notice({ watchId: watch.id, canceled: true, compactRevision }, 0);
  }

  #notice(notice: Parameters<WatchEncoder["notice"]>[0], revision: number): void {
    this.#notices.push(this.#deps.encoder.notice(notice, revision));
  }

  /** Call this once per progress interval. Sends the current revision to watches that requested it and had no events in the interval. */
  progressInterval(): void {
    if (this.#closed || this.#notifying === 0) return;
    this.#unnotified ??= this.#watches.values();
    this.#wake();
  }

  /** Goes on with that, with half of the budget, and as fast as the client reads. */
  #notifySome(): void {
    while (this.#unnotified !== null && this.#spent <= this.#budget / 2 && this.#notices.length < NOTICES_MAX / 2) {
      const next = this.#unnotified.next();
      if (next.done === true) this.#unnotified = null;
      else this.#notify(next.value);
    }
  }

  #notify(watch: Watch): void {
    this.#spent += watch.progressNotify ? TURN_BYTES : LOOK_BYTES;
    if (!watch.progressNotify) return;
    const revision = this.#progressRevision();
    if (revision !== undefined && revision >= watch.startRevision && watch.quiet && watch.watcher.isSynced())
      this.#notice({ watchId: watch.id }, revision);
    watch.quiet = true;
  }

  // ---- sending

  #ready(watch: Watch): void {
    if (watch.inRow || this.#closed) return;
    watch.inRow = true;
    this.#row.push(watch);
    this.#wake();
  }

  #wake(): void {
    if (this.#blocked || this.#closed || this.scheduled) return;
    this.#deps.schedule(this);
  }

  /**
   * Sends pending messages, as far as the client reads and the budget allows. Schedules another call for the rest.
   * @param budget in bytes
   * @returns what it has cost
   */
  send(budget: number): number {
    this.#spent = 0;
    this.#budget = budget;
    if (this.#deps.right.isInDoubt()) {
      this.#doubts++;
      this.#unchecked = this.#watches.values();
    }
    this.#checkSome();
    this.#notifySome();
    while (!this.#closed && !this.#blocked && this.#spent < budget) {
      const text = this.#gather();
      if (text === EMPTY) break;
      const shared = this.#shared;
      this.#shared = EMPTY;
      const hasRoom = this.#sink.write(text);
      if (!(shared === EMPTY ? hasRoom : this.#sink.write(shared))) this.#block();
    }
    const isLooking = this.#unchecked !== null || this.#unnotified !== null;
    if (this.#row.length > 0 || this.#notices.length > 0 || this.#rest !== null || isLooking) this.#wake();
    return this.#spent;
  }

  #block(): void {
    this.#blocked = true;
    this.#sink.onDrain(() => {
      this.#blocked = false;
      this.#wake();
    });
  }

  /** The next text to write; empty if there is nothing to send now. */
  #gather(): Bytes {
    const next = this.#rest?.next();
    if (next?.done === false) {
      this.#spent += next.value === EMPTY ? ROUND_BYTES_MAX : next.value.length;
      return next.value;
    }
    this.#rest = null;
    let text = this.#takeNotices();
    const enough = () => text.length >= WRITE_BYTES_MAX || this.#spent >= this.#budget || this.#isInMessage;
    while (this.#row.length > 0 && !enough()) {
      const row = this.#row;
      this.#row = [];
      for (let at = 0; at < row.length; at++) {
        if (enough()) {
          this.#row = [...row.slice(at), ...this.#row]; // those that were skipped come first
          break;
        }
        const watch = row[at]!;
        const added = this.#turn(watch);
        if (watch.isUnfinished) at--;
        this.#spent += TURN_BYTES + added.length;
        text = (text + added) as Bytes;
      }
    }
    if (
      this.#row.length === 0 &&
      !this.#isInMessage &&
      this.#starting === 0 &&
      this.#unchecked === null &&
      this.#progressAsked > 0 &&
      this.#areAllSynced()
    )
      text = (text + this.#answerProgress()) as Bytes;
    return text;
  }

  /** Whether the gathered text ends before the end of a message. */
  get #isInMessage(): boolean {
    return this.#rest !== null || this.#shared !== EMPTY;
  }

  #takeNotices(): Bytes {
    if (this.#notices.length === 0) return EMPTY;
    const text = this.#notices.join("") as Bytes;
    this.#notices = [];
    this.#whenRoom?.();
    this.#whenRoom = null;
    return text;
  }

  /** Takes and encodes the events of one watch, as part of a round. */
  #turn(watch: Watch): Bytes {
    const { encoder, fragmentTurnBytes } = this.#deps;
    this.#checkAgain(watch);
    const taken = watch.watcher.take(watch.fragment ? fragmentTurnBytes : TURN_BYTES_MAX);
    watch.isUnfinished = taken?.kind === "events" && taken.isUnfinished === true;
    if (taken === undefined) {
      watch.inRow = false;
      return EMPTY;
    }
    if (taken.kind === "compacted") {
      watch.inRow = false;
      this.#compacted(watch, taken.compactRevision);
      return this.#takeNotices();
    }
    if (!watch.isUnfinished) this.#row.push(watch);
    this.#spent += (taken.keysSkipped ?? 0) * VERSION_BYTES;
    if (taken.events.length === 0) {
      this.#spent += EMPTY_TURN_BYTES;
      return EMPTY;
    }
    watch.quiet = false;
    this.#known = Math.max(this.#known, taken.revision);
    const encoded = encoder[watch.fragment ? "fragments" : "events"](watch.id, taken.revision, taken.events);
    if (typeof encoded === "string") return encoded;
    if ("shared" in encoded) {
      if (this.#watches.size > FEW_WATCHES) return (encoded.head + encoded.shared) as Bytes;
      this.#spent += (this.#shared = encoded.shared).length;
      return encoded.head;
    }
    this.#rest = encoded;
    return EMPTY;
  }

  /** The revision that a progress notification may name; undefined if the client knows of a later one. */
  #progressRevision(): number | undefined {
    const { queuedRevision = this.#deps.store.revision } = this.#deps.store;
    return queuedRevision < this.#known ? undefined : queuedRevision;
  }

  /** Whether progress can be reported now. If not, the stream goes on when it can take the events that come before. */
  #areAllSynced(): boolean {
    if (this.#progressRevision() === undefined) {
      if (!this.#awaitsEvents) void this.#awaitEvents();
      return false;
    }
    this.#spent += this.#watches.size;
    for (const watch of this.#watches.values()) if (!watch.isCompacted && !watch.watcher.isSynced()) this.#ready(watch);
    return this.#row.length === 0;
  }

  async #awaitEvents(): Promise<void> {
    this.#awaitsEvents = true;
    await this.#deps.store.untilEventsQueued?.();
    this.#awaitsEvents = false;
    this.#wake();
  }

  /** Called when no watch has pending events, so everything up to that revision has been sent, and a client can resume from it. */
  #answerProgress(): Bytes {
    const revision = this.#progressRevision()!;
    // The answer applies to all watches of the stream. As in etcd, there is none while one of them starts later.
    const isEarly = [...this.#watches.values()].some(({ startRevision }) => revision < startRevision);
    const line = isEarly ? EMPTY : this.#deps.encoder.notice({ watchId: NO_WATCH }, revision);
    const text = line.repeat(this.#progressAsked) as Bytes;
    this.#progressAsked = 0;
    this.#whenRoom?.();
    this.#whenRoom = null;
    return text;
  }

  /** Ends the stream because of an error, unless it has ended. */
  fail(error: unknown): void {
    if (this.#closed) return;
    this.close();
    this.#deps.fail(error);
  }

  /** Releases everything when the client has disconnected. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    void this.#closeAll([...this.#watches.values()]);
    this.#watches.clear();
    this.#row = [];
    this.#notices = [];
    this.#rest?.return();
    this.#rest = null;
    this.#whenRoom?.();
    this.#whenRoom = null;
  }

  async #closeAll(watches: readonly Watch[]): Promise<void> {
    for (const [at, { watcher }] of watches.entries()) {
      if (at % CLOSED_IN_A_TURN === CLOSED_AT_ONCE) await this.#deps.pause();
      watcher.close();
    }
  }
}

/** The reason for a refusal in gRPC's format, as in etcd; null if `check` does not refuse. */
function denialBy(check: () => void): string | null {
  try {
    check();
    return null;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return `rpc error: code = ${error.code.charAt(0).toUpperCase()}${error.code.slice(1)} desc = ${error.message}`;
  }
}
