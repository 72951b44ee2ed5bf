/**
 * One watch stream: its watches and pending output. Under backpressure from the client, nothing is taken from the watchers, whose cost is
 * bounded however far they lag (`WatchHub`).
 *
 * Message order: control responses (created, canceled, progress) follow the order of their requests. A watch's events come after its
 * `created`, and never after its `canceled`. Watches are polled round-robin, so that a busy one does not delay others.
 *
 * Each revision after the creation of a watch gets its own response, because some clients read only the first event of one. Only the
 * history before it is merged.
 *
 * Source: etcd 3.4's v3rpc/watch.go and mvcc/watcher.go, and replies of a running etcd.
 */
import { type Bytes, EMPTY, ZERO, standalone } from "../../../bytes/bytes.ts";
import { isQuorateError } from "../../../errors.ts";
import type { KeyRange } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Watcher } from "../../../store/watch/watcher.ts";
import type { SecretFilter } from "../../../access/secret-filter.ts";
import type { WatchPermission } from "../../../access/watch-permission.ts";
import type { ReplySink } from "../../http/exchange.ts";
import { FILTER_TYPE, type WatchCreateRequestMessage, type WatchRequestMessage } from "../codec/messages.ts";
import type { Chunks, MessageStart, WatchEncoder } from "./watch-encoder.ts";

/** Buffered output is written at this size. */
const WRITE_BYTES_MAX = 256 * 1024;
/** Bytes of keys and values that a watch may send per poll. */
const POLL_BYTES_MAX = 64 * 1024;
/** Bytes that all streams together send before yielding to the event loop. */
export const ROUND_BYTES_MAX = 1024 * 1024;
/** Fixed cost of polling a watch. Costs are in bytes that take about as long to send. */
const POLL_COST = 1024;
/** Cost of a poll that read history without finding events. */
const EMPTY_POLL_COST = 256 * 1024;
/** Cost of each historical version that a poll skipped. */
const VERSION_COST = 256;
/** Costs of skipping a watch, and of rechecking its permission. */
const SKIP_COST = 64;
const CHECK_COST = 2 * 1024;
/** With more watches, `Parts` are concatenated: each would interrupt `#gather`, which copies the whole ready queue. */
const FEW_WATCHES = 64;
/** Maximum control responses buffered for a slow client. Beyond it, its requests are no longer read. */
const CONTROLS_MAX = 1000;
/** Watches closed immediately when their stream ends, and per time slice after that. All streams of a connection may end together. */
const CLOSE_FIRST_BATCH = 50;
const CLOSE_BATCH = 2_000;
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
  /** Progress below this is never reported: the client would resume from there and get events that it did not request. */
  readonly startRevision: number;
  /** The revision of the store when the watch was created. */
  readonly createdAt: number;
  /** Where the client would resume, by what it has been sent. */
  resumeAt: number;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  /** Whether the watch is in the ready queue. */
  isReady: boolean;
  /** Whether it is polled again next, so that a large revision's events are built for one watch at a time. */
  isUnfinished: boolean;
  isCompacted: boolean;
  /** The auth epoch in which its permission was last checked. */
  checked: number;
  /** Whether no event has been sent since the last progress interval began. */
  quiet: boolean;
}

export interface WatchStreamDeps {
  readonly store: StoreView;
  /** @throws QuorateError if the client may not read the whole range */
  readonly permit: (range: KeyRange) => void;
  /** Whether the client may still read what it watches. */
  readonly permission: WatchPermission;
  readonly secrets: SecretFilter;
  readonly encoder: WatchEncoder;
  /** Bytes per poll for a watch with fragments, so that events are only split because of their size. */
  readonly fragmentPollBytes: number;
  /** Requests a call of `send` soon. Further requests before that call have no effect. */
  readonly schedule: (stream: WatchStream) => void;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Reports an error to the client and ends the stream. */
  readonly fail: (error: unknown) => void;
}

export class WatchStream {
  readonly #deps: WatchStreamDeps;
  readonly #sink: ReplySink;
  readonly #watches = new Map<string, Watch>();
  #readyQueue: Watch[] = [];
  #controls: Bytes[] = [];
  /** Remaining chunks of a large batch. Nothing else is sent until it is complete. */
  #remainder: Chunks | null = null;
  /** The shared part that completes the gathered output: see `Parts`. */
  #shared = EMPTY;
  /** Number of progress requests to answer when everything has been sent. */
  #progressRequests = 0;
  /** Number of watches that start at a past revision and have not begun to read history. */
  #starting = 0;
  /** The latest revision sent to the client, or current when it requested progress. */
  #seenRevision = 0;
  /** Whether progress is waiting for the events up to that revision to be queued. */
  #awaitsEvents = false;
  /** Incremented when the client's permissions may have changed. `#unchecked` then has the watches to recheck. */
  #authEpoch = 0;
  #unchecked: Iterator<Watch> | null = null;
  /** Number of watches with `progress_notify`. `#unnotified` has the watches not yet visited in this interval. */
  #notifying = 0;
  #unnotified: Iterator<Watch> | null = null;
  #nextId = 0;
  /** Cost of the current round so far, and its limit. */
  #spent = 0;
  #budget = 0;
  #blocked = false;
  #closed = false;
  #resumeReading: (() => void) | null = null;
  /** Whether a call of `send` has been requested. Managed by the scheduler. */
  scheduled = false;

  constructor(sink: ReplySink, deps: WatchStreamDeps) {
    this.#sink = sink;
    this.#deps = deps;
    deps.store.resumable?.add(this);
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  /** See `Resumable`. */
  resumeRevision(): number {
    const { compactedRevision } = this.#deps.store;
    let oldest = Infinity;
    for (const { resumeAt, isCompacted } of this.#watches.values())
      if (!isCompacted && resumeAt >= compactedRevision) oldest = Math.min(oldest, resumeAt);
    return oldest;
  }

  // ---- requests

  /** Handles a request. @returns a promise to wait for before reading the next request, if the client does not read its replies */
  request({ createRequest, cancelRequest, progressRequest }: WatchRequestMessage): Promise<void> | undefined {
    if (createRequest !== null) this.#create(createRequest);
    else if (cancelRequest !== null) this.#cancel(cancelRequest.watchId);
    else if (progressRequest !== null) this.#progressRequests++;
    // Repeated progress requests must not postpone the response.
    if (progressRequest === null || this.#progressRequests === 1) this.#seenRevision = this.#deps.store.revision;
    this.#wake();
    if (this.#closed || this.#controls.length + this.#progressRequests < CONTROLS_MAX) return undefined;
    return new Promise((resolve) => (this.#resumeReading = resolve));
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
    // The closures must not retain the request, whose strings are slices of the whole message.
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
      watcher = this.#deps.secrets.watcher(watcher, { key, end });
    });
    if (refusal !== null) return this.#refuse(revision, refusal);
    const watch: Watch = {
      id: this.#idFor(request.watchId),
      range: { key, end },
      watcher,
      startRevision,
      createdAt: revision,
      resumeAt: startRevision > 0 ? startRevision : revision,
      fragment: request.fragment,
      progressNotify: request.progressNotify,
      isReady: false,
      isUnfinished: false,
      isCompacted: false,
      checked: this.#authEpoch,
      quiet: true,
    };
    this.#watches.set(watch.id, watch);
    if (watch.progressNotify) this.#notifying++;
    this.#queueControl({ watchId: watch.id, created: true }, revision);
    if (startRevision === 0 || startRevision > revision) this.#ready(watch);
    else this.#startInPast(watch, startRevision).catch((error: unknown) => this.fail(error));
  }

  /** Delays reading history until all requests that arrived together are answered, as in etcd. */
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
    this.#queueControl({ watchId: NO_WATCH, created: true, canceled: true, cancelReason }, revision);
  }

  /** Rechecks permissions within half of the budget. A watch with events is rechecked when polled, so it need not wait for this. */
  #checkSome(): void {
    while (this.#unchecked !== null && this.#spent <= this.#budget / 2) {
      const next = this.#unchecked.next();
      if (next.done === true) this.#unchecked = null;
      else this.#checkAgain(next.value);
    }
  }

  /** Cancels a watch whose keys the client may no longer read. */
  #checkAgain(watch: Watch): void {
    if (watch.checked === this.#authEpoch) return;
    watch.checked = this.#authEpoch;
    this.#spent += CHECK_COST;
    const denial = denialBy(() => this.#deps.permission.check(watch.range));
    if (denial !== null && this.#watches.get(watch.id) === watch) this.#cancel(watch.id, denial);
  }

  #cancel(watchId: string, cancelReason?: string): void {
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return;
    watch.watcher.close();
    this.#watches.delete(watchId);
    if (watch.progressNotify) this.#notifying--;
    this.#queueControl({ watchId, canceled: true, ...(cancelReason === undefined ? {} : { cancelReason }) }, this.#deps.store.revision);
  }

  /** Ends a watch because of compaction. Its ID stays in use until it is canceled, as in etcd. */
  #compacted(watch: Watch, compactRevision: number): void {
    watch.watcher.close();
    watch.isCompacted = true;
    this.#queueControl({ watchId: watch.id, canceled: true, compactRevision }, 0);
  }

  #queueControl(fields: Parameters<WatchEncoder["control"]>[0], revision: number): void {
    this.#controls.push(this.#deps.encoder.control(fields, revision));
  }

  /** Call this once per progress interval. Sends the current revision to watches that requested it and had no events in the interval. */
  progressInterval(): void {
    if (this.#closed || this.#notifying === 0) return;
    this.#unnotified ??= this.#watches.values();
    this.#wake();
  }

  /** Continues the progress notifications, within half of the budget and subject to backpressure. */
  #notifySome(): void {
    while (this.#unnotified !== null && this.#spent <= this.#budget / 2 && this.#controls.length < CONTROLS_MAX / 2) {
      const next = this.#unnotified.next();
      if (next.done === true) this.#unnotified = null;
      else this.#notify(next.value);
    }
  }

  #notify(watch: Watch): void {
    this.#spent += watch.progressNotify ? POLL_COST : SKIP_COST;
    if (!watch.progressNotify) return;
    const revision = this.#progressRevision();
    if (revision !== undefined && revision >= watch.startRevision && watch.quiet && watch.watcher.isSynced()) {
      this.#queueControl({ watchId: watch.id }, revision);
      watch.resumeAt = revision;
    }
    watch.quiet = true;
  }

  // ---- sending

  #ready(watch: Watch): void {
    if (watch.isReady || this.#closed) return;
    watch.isReady = true;
    this.#readyQueue.push(watch);
    this.#wake();
  }

  #wake(): void {
    if (this.#blocked || this.#closed || this.scheduled) return;
    this.#deps.schedule(this);
  }

  /**
   * Sends pending messages until backpressure or the budget stops it, and schedules another call for the remainder.
   * @param budget in bytes
   * @returns the cost
   */
  send(budget: number): number {
    this.#spent = 0;
    this.#budget = budget;
    if (this.#deps.permission.needsRecheck()) {
      this.#authEpoch++;
      this.#unchecked = this.#watches.values();
    }
    this.#checkSome();
    this.#notifySome();
    while (!this.#closed && !this.#blocked && this.#spent < budget) {
      const chunk = this.#gather();
      if (chunk === EMPTY) break;
      const shared = this.#shared;
      this.#shared = EMPTY;
      const isWritable = typeof chunk === "string" ? this.#sink.write(chunk) : this.#sink.write(chunk.text, chunk.messageBytes);
      if (!(shared === EMPTY ? isWritable : this.#sink.write(shared))) this.#block();
    }
    const isScanning = this.#unchecked !== null || this.#unnotified !== null;
    if (this.#readyQueue.length > 0 || this.#controls.length > 0 || this.#remainder !== null || isScanning) this.#wake();
    return this.#spent;
  }

  #block(): void {
    this.#blocked = true;
    this.#sink.onDrain(() => {
      this.#blocked = false;
      this.#wake();
    });
  }

  /** The next chunk to write; empty if there is nothing to send now. */
  #gather(): Bytes | MessageStart {
    const next = this.#remainder?.next();
    if (next?.done === false) {
      if (typeof next.value === "string") this.#spent += next.value === EMPTY ? ROUND_BYTES_MAX : next.value.length;
      return next.value;
    }
    this.#remainder = null;
    let text = this.#takeControls();
    const enough = () => text.length >= WRITE_BYTES_MAX || this.#spent >= this.#budget || this.#isInMessage;
    while (this.#readyQueue.length > 0 && !enough()) {
      const queue = this.#readyQueue;
      this.#readyQueue = [];
      for (let at = 0; at < queue.length; at++) {
        if (enough()) {
          this.#readyQueue = [...queue.slice(at), ...this.#readyQueue]; // skipped watches go first
          break;
        }
        const watch = queue[at]!;
        const added = this.#poll(watch);
        if (watch.isUnfinished) at--;
        this.#spent += POLL_COST + added.length;
        text = (text + added) as Bytes;
      }
    }
    if (
      this.#readyQueue.length === 0 &&
      !this.#isInMessage &&
      this.#starting === 0 &&
      this.#unchecked === null &&
      this.#progressRequests > 0 &&
      this.#areAllSynced()
    )
      text = (text + this.#progressResponses()) as Bytes;
    return text;
  }

  /** Whether the gathered output ends mid-message. */
  get #isInMessage(): boolean {
    return this.#remainder !== null || this.#shared !== EMPTY;
  }

  #takeControls(): Bytes {
    if (this.#controls.length === 0) return EMPTY;
    const text = this.#controls.join("") as Bytes;
    this.#controls = [];
    this.#resumeReading?.();
    this.#resumeReading = null;
    return text;
  }

  /** Takes and encodes the events of one watch, as part of a round. */
  #poll(watch: Watch): Bytes {
    const { encoder, fragmentPollBytes } = this.#deps;
    this.#checkAgain(watch);
    const taken = watch.watcher.take(watch.fragment ? fragmentPollBytes : POLL_BYTES_MAX);
    watch.isUnfinished = taken?.kind === "events" && taken.isUnfinished === true;
    if (taken === undefined) {
      watch.isReady = false;
      return EMPTY;
    }
    if (taken.kind === "compacted") {
      watch.isReady = false;
      this.#compacted(watch, taken.compactRevision);
      return this.#takeControls();
    }
    if (!watch.isUnfinished) this.#readyQueue.push(watch);
    this.#spent += (taken.keysSkipped ?? 0) * VERSION_COST;
    if (taken.events.length === 0) {
      this.#spent += EMPTY_POLL_COST;
      return EMPTY;
    }
    watch.quiet = false;
    watch.resumeAt = taken.events.at(-1)!.kv.modRevision + 1;
    this.#seenRevision = Math.max(this.#seenRevision, taken.revision);
    const isHistory = taken.events[0]!.kv.modRevision <= watch.createdAt;
    const encoded = isHistory
      ? encoder[watch.fragment ? "fragments" : "events"](watch.id, taken.revision, taken.events)
      : encoder.eachRevision(watch.id, taken.events, watch.fragment);
    if (typeof encoded === "string") return encoded;
    if ("shared" in encoded) {
      if (this.#watches.size > FEW_WATCHES) return (encoded.head + encoded.shared) as Bytes;
      this.#spent += (this.#shared = encoded.shared).length;
      return encoded.head;
    }
    this.#remainder = encoded;
    return EMPTY;
  }

  /** The revision for a progress notification; undefined if the client has already seen a later one. */
  #progressRevision(): number | undefined {
    const { queuedRevision = this.#deps.store.revision } = this.#deps.store;
    return queuedRevision < this.#seenRevision ? undefined : queuedRevision;
  }

  /** Whether progress can be reported now. If not, the stream resumes when the preceding events are available. */
  #areAllSynced(): boolean {
    if (this.#progressRevision() === undefined) {
      if (!this.#awaitsEvents) void this.#awaitEvents();
      return false;
    }
    this.#spent += this.#watches.size;
    for (const watch of this.#watches.values()) if (!watch.isCompacted && !watch.watcher.isSynced()) this.#ready(watch);
    return this.#readyQueue.length === 0;
  }

  async #awaitEvents(): Promise<void> {
    this.#awaitsEvents = true;
    await this.#deps.store.untilEventsQueued?.();
    this.#awaitsEvents = false;
    this.#wake();
  }

  /** Called when no watch has pending events, so everything up to that revision has been sent, and a client can resume from it. */
  #progressResponses(): Bytes {
    const revision = this.#progressRevision()!;
    // The response applies to all watches of the stream. As in etcd, none is sent while one of them has a future start revision.
    const isEarly = [...this.#watches.values()].some(({ startRevision }) => revision < startRevision);
    const response = isEarly ? EMPTY : this.#deps.encoder.control({ watchId: NO_WATCH }, revision);
    const text = response.repeat(this.#progressRequests) as Bytes;
    this.#progressRequests = 0;
    this.#resumeReading?.();
    this.#resumeReading = null;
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
    this.#deps.store.resumable?.delete(this);
    void this.#closeAll([...this.#watches.values()]);
    this.#watches.clear();
    this.#readyQueue = [];
    this.#controls = [];
    this.#remainder?.return();
    this.#remainder = null;
    this.#resumeReading?.();
    this.#resumeReading = null;
  }

  async #closeAll(watches: readonly Watch[]): Promise<void> {
    for (const [at, { watcher }] of watches.entries()) {
      if (at % CLOSE_BATCH === CLOSE_FIRST_BATCH) await this.#deps.pause();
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
