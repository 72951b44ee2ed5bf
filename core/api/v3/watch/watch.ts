/**
 * The watch streams of a member, for all formats. Sending takes place in rounds over all streams with pending messages. Events of one batch
 * of commands are sent with one write per stream, and encoded once for all of them.
 */
import { errInvalidAuthToken, errNotForLearner } from "../../../errors.ts";
import { errStalled } from "../../../replica/cluster/leadership.ts";
import type { Member } from "../../../replica/member.ts";
import type { Authenticator } from "../../../access/authenticator.ts";
import { SecretFilter } from "../../../access/secret-filter.ts";
import { WatchPermission } from "../../../access/watch-permission.ts";
import type { ReplySink } from "../../http/exchange.ts";
import type { Credentials } from "../../../access/credentials.ts";
import { WatchEncoder } from "./watch-encoder.ts";
import type { WatchFormat } from "./watch-format.ts";
import { ROUND_BYTES_MAX, WatchStream } from "./watch-stream.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";

/** Calls a function repeatedly, the first time after one interval. @returns a function that stops the timer */
export type Every = (intervalMs: number, call: () => void) => () => void;

export interface WatchDeps {
  readonly authenticator: Authenticator;
  readonly member: Member;
  /** Limit for requests. Also limits messages that create watches, and the size of fragments. */
  readonly maxRequestBytes: number;
  /** Interval at which idle watches with `progress_notify` receive the current revision. etcd's interval is ten minutes. */
  readonly progressIntervalMs: number;
  readonly every: Every;
  readonly scheduler: Pick<Scheduler, "pause">;
}

/** The client, format and connection of a stream. */
export interface WatchOpening {
  readonly credentials: Credentials;
  readonly format: WatchFormat;
  readonly sink: ReplySink;
  /** Ends the stream because of an error. */
  readonly fail: (error: unknown) => void;
}

/** Headroom on top of the request size limit, as in etcd's message limit (`grpcOverheadBytes`). */
const ENVELOPE_BYTES = 512 * 1024;
/** Streams served per round before yielding to the event loop. */
const ROUND_STREAMS_MAX = 256;

export class WatchService {
  readonly #deps: WatchDeps;
  readonly #encoders = new Map<WatchFormat, WatchEncoder>();
  readonly #streams = new Set<WatchStream>();
  /** Stops the progress timer; null if no stream is open, so that no timer keeps the host awake. */
  #endProgress: (() => void) | null = null;
  /** Maximum size of a message that creates a watch. */
  readonly messageBytesMax: number;
  #due: WatchStream[] = [];
  /**
   * Cost since the last yield to the event loop. A fast client drains synchronously, so without this its stream could starve all other
   * work.
   */
  #spent = 0;
  /** Whether a round is scheduled or running. */
  #isRunning = false;

  constructor(deps: WatchDeps) {
    this.#deps = deps;
    this.messageBytesMax = deps.maxRequestBytes + ENVELOPE_BYTES;
  }

  /** Number of open streams, for metrics. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /** Stops the timer. Streams end with their connections. */
  stop(): void {
    this.#endProgress?.();
    this.#endProgress = null;
  }

  /** @throws QuorateError notForLearner; noLeader if the member is stalled */
  checkServed(): void {
    if (this.#deps.member.isLearner) throw errNotForLearner();
    if (this.#deps.member.status().isStalled === true) throw errStalled();
  }

  /** Opens a stream that answers requests until its sink is closed. */
  open({ credentials, format, sink, fail }: WatchOpening): WatchStream {
    const { authenticator, member } = this.#deps;
    const caller = authenticator.callerOf(credentials);
    const stream = new WatchStream(sink, {
      store: member.store,
      permit: (range) => authenticator.checkRead(credentials, range),
      permission: new WatchPermission(member.store.auth, caller),
      secrets: new SecretFilter(member.store, caller),
      encoder: this.#encoderOf(format),
      fragmentPollBytes: this.messageBytesMax,
      schedule: (one) => this.#schedule(one),
      pause: this.#deps.scheduler.pause,
      fail,
    });
    this.#streams.add(stream);
    this.#endProgress ??= this.#deps.every(this.#deps.progressIntervalMs, () => {
      for (const one of this.#streams) one.progressInterval();
    });
    const unsubscribe = caller.onRevoked?.(() => {
      stream.send(ROUND_BYTES_MAX); // cancels the watches, with the reason
      stream.fail(errInvalidAuthToken());
    });
    const stopWaiting = member.onStalled?.(() => stream.fail(errStalled()));
    sink.onClose(() => {
      unsubscribe?.();
      stopWaiting?.();
      this.#streams.delete(stream);
      if (this.#streams.size === 0) this.stop();
      stream.close();
    });
    return stream;
  }

  #encoderOf(format: WatchFormat): WatchEncoder {
    let encoder = this.#encoders.get(format);
    if (encoder === undefined) {
      encoder = new WatchEncoder(this.#deps.member, format, this.messageBytesMax);
      this.#encoders.set(format, encoder);
    }
    return encoder;
  }

  #schedule(stream: WatchStream): void {
    if (stream.scheduled) return;
    stream.scheduled = true;
    this.#due.push(stream);
    if (this.#isRunning) return;
    this.#isRunning = true;
    if (this.#spent < ROUND_BYTES_MAX) queueMicrotask(() => this.#round());
    else this.#roundLater();
  }

  #roundLater(): void {
    void this.#deps.scheduler.pause().then(() => {
      this.#spent = 0;
      this.#round();
    });
  }

  /** Serves the streams that are due, as far as the limits of a round allow. Those that become due in the meantime come last. */
  #round(): void {
    const due = this.#due;
    this.#due = [];
    let at = 0;
    for (const encoder of this.#encoders.values()) encoder.beginRound();
    for (; at < due.length && at < ROUND_STREAMS_MAX && this.#spent < ROUND_BYTES_MAX; at++) {
      const stream = due[at]!;
      stream.scheduled = false;
      try {
        this.#spent += stream.send(ROUND_BYTES_MAX - this.#spent);
      } catch (error) {
        stream.fail(error);
      }
    }
    for (const encoder of this.#encoders.values()) encoder.endRound(at === due.length);
    if (at < due.length) this.#due = [...due.slice(at), ...this.#due];
    this.#isRunning = this.#due.length > 0;
    if (this.#isRunning) this.#roundLater();
  }
}
