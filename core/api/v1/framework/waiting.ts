/**
 * Waiting over HTTP: long polls, which return on a change or a timeout, and server-sent event streams, which `Last-Event-ID` resumes (HTML,
 * section 9.2).
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { errInternal, errNoLeader, errWaitCanceled, isQuorateError, isReason } from "../../../errors.ts";
import { asciiJson } from "../../../json/ascii-json.ts";
import type { ApiReply, ApiRequest, ReplySink } from "../../http/exchange.ts";
import { SinkWriter } from "../../http/sink-writer.ts";
import { Listing, isLarge, jsonSteps } from "./long-json.ts";
import { problemOf } from "../../http/problem.ts";
import type { V1Services } from "./services.ts";
import { scheduleChunks, scheduleEvent } from "./scheduled-events.ts";

/** Interval of comments on an idle stream, so that proxies do not close it. */
const PING_MS = 15_000;
/** Pings are aligned to this interval, so that a member with a thousand streams does not wake up for each. */
const PING_ALIGNMENT_MS = 1_000;
const PING = utf8Encode(": ping\n\n");
/** Without an ETag, middleware that computes one would wait for the end of the stream. No cache sends it back, because of `no-store`. */
export const STREAM_HEADERS = {
  // Without a charset: common clients compare the type exactly. Python's `requests` then assumes Latin-1, so events are ASCII.
  "content-type": "text/event-stream",
  "cache-control": "no-store",
  "x-accel-buffering": "no",
  etag: 'W/"stream"',
} as const;

/**
 * Runs `work` with a timeout. Its signal fires on timeout, when the client disconnects, or when the server stops.
 * @param isBusy postpones the timeout and a stop while it returns true
 * @returns undefined on timeout
 * @throws what `work` throws
 */
export async function within<T>(
  { after }: Pick<V1Services, "after">,
  ms: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
  isBusy = (): boolean => false,
): Promise<T | undefined> {
  const controller = new AbortController();
  const timedOut = Symbol("timeout");
  const hungUp = (): void => {
    if (!isReason(signal.reason, "stopped") || !isBusy()) return controller.abort(signal.reason);
    end();
    end = after(1, hungUp);
  };
  signal.addEventListener("abort", hungUp);
  if (isReason(signal.reason, "noLeader")) hungUp(); // the request has been answered already
  const expire = (): void => (isBusy() ? void (end = after(1, expire)) : controller.abort(timedOut));
  let end = after(ms, expire);
  try {
    const result = work(controller.signal);
    if (isReason(signal.reason, "stopped")) hungUp(); // the server has stopped before the wait began
    return await result;
  } catch (error) {
    if (controller.signal.reason === timedOut) return undefined;
    throw error;
  } finally {
    end();
    signal.removeEventListener("abort", hungUp);
  }
}

/** Whether the client requests a stream of events. */
export function wantsEvents(request: ApiRequest): boolean {
  return (
    request
      .header("accept")
      ?.split(",")
      .some((type) => type.trim().startsWith("text/event-stream")) === true
  );
}

export interface ServerEvent {
  /** Name of the event. Default: `message`. */
  readonly event?: string;
  /** Revision from which a resumed stream continues. */
  readonly id?: number;
  /** Sent as JSON. A `Listing` is emptied afterwards. */
  readonly data: unknown;
  /** Overrides `isLarge(data)`, for data whose size it cannot see. */
  readonly isLarge?: boolean;
  /**
   * What a small event was made from, if other streams may get it too. Events with the same source and ID must be equal, because only
   * the first is encoded.
   */
  source?: object | undefined;
}

/** The revision after which to resume a stream; undefined if the header is missing, or does not come from this API. */
export function lastEventId(request: ApiRequest): number | undefined {
  const text = request.header("last-event-id");
  return text !== undefined && /^\d{1,16}$/.test(text) ? Number(text) : undefined;
}

/** The interval of comments for a client that accepts `waitMs` of silence: whole seconds, from 1 to 15. */
export function heartbeatFor(waitMs: number): number {
  return Math.min(Math.max(waitMs - (waitMs % PING_ALIGNMENT_MS), PING_ALIGNMENT_MS), PING_MS);
}

export interface StreamOptions {
  /** Interval of comments, at least a second. Default: 15 s. */
  readonly pingMs?: number | undefined;
  /** Returns the lines to send instead of the usual comment, if any. */
  readonly heartbeat?: () => string | undefined;
}

type EventProducer = (signal: AbortSignal) => AsyncIterable<ServerEvent>;

/**
 * Streams the events of `source` until it ends. The signal fires if the client disconnects first, or the member has no leader. An error is
 * sent as a last event named `error`, with the problem as its data; after a status other than 200, `EventSource` would not reconnect. A slow
 * client receives events only as fast as it reads them.
 */
export function eventStream(services: V1Services, source: EventProducer, options: StreamOptions = {}): ApiReply {
  return { status: 200, headers: { ...STREAM_HEADERS }, body: (sink) => void send(services, sink, source, options) };
}

async function send(
  services: V1Services,
  sink: ReplySink,
  source: EventProducer,
  { pingMs = PING_MS, heartbeat }: StreamOptions,
): Promise<void> {
  const writer = new SinkWriter(sink);
  const hungUp = new AbortController();
  writer.onClose(() => hungUp.abort(errWaitCanceled()));
  let isBusy = false;
  let isOver = false;
  let endPing = (): void => {};
  const ping = (): void => {
    const inMs = pingMs - Math.floor(services.monotonicMs() % PING_ALIGNMENT_MS);
    endPing = services.after(inMs, () => void services.scheduler.run("watch", "pings", pingNow));
  };
  const pingNow = (): void => {
    if (isOver) return;
    if (!isBusy) sink.write(utf8Encode(heartbeat?.() ?? PING));
    ping();
  };
  const writeShared = async (event: ServerEvent): Promise<void> => {
    const bytes = await scheduleEvent(services.scheduler, () => encodeShared(event), lengthOf);
    if (isOver) return;
    isBusy = true;
    await writer.write(bytes);
    isBusy = false;
  };
  const write = async (event: ServerEvent): Promise<void> => {
    const nextChunk = scheduleChunks(services, formatEvent(event), event.isLarge ?? isLarge(event.data));
    for (let isLast = false; !isLast && !writer.isClosed;) {
      const next = await nextChunk();
      if (isOver) return;
      isLast = next.done === true;
      isBusy = true;
      await writer.write(next.value as Bytes);
    }
    isBusy = false;
    if (event.data instanceof Listing) event.data.drop(); // otherwise retained until the next event
  };
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    endPing();
    sink.end();
  };
  ping();
  // Does not wait for the source, whose cleanup may need a leader. Clients discard an event that is cut short.
  const unsubscribe = services.member.onLeaderless?.(() => {
    const error = errNoLeader();
    hungUp.abort(error);
    if (!isBusy && !writer.isClosed) sink.write(asciiJson(`event: error\ndata: ${JSON.stringify(problemOf(error))}\n\n`));
    end();
  });
  try {
    if (isOver) return;
    for await (const event of source(hungUp.signal)) {
      if (writer.isClosed || isOver) break;
      await (event.source === undefined ? write(event) : writeShared(event));
    }
  } catch (error) {
    const known = isQuorateError(error) ? error : undefined;
    if (known === undefined) services.onInternalError(error);
    if (!writer.isClosed) await write({ event: "error", data: problemOf(known ?? errInternal()) });
  } finally {
    unsubscribe?.();
    end();
  }
}

/** A write wakes its watchers one after the other, so it is enough to keep one event. */
let latestShared: { readonly source: object | undefined; readonly id: number | undefined; readonly bytes: Bytes } | undefined;

function encodeShared(event: ServerEvent): Bytes {
  const { source, id, data } = event;
  const isSame = latestShared !== undefined && latestShared.source === source && latestShared.id === id;
  if (!isSame) latestShared = { source, id, bytes: asciiJson(`${headOf(event)}${JSON.stringify(data)}\n\n`) };
  return latestShared!.bytes;
}

const lengthOf = ({ length }: Bytes): number => length;

const headOf = ({ event, id }: ServerEvent): string =>
  `${event === undefined ? "" : `event: ${event}\n`}${id === undefined ? "" : `id: ${id}\n`}data: `;

/** Nearly always a single chunk. The last chunk is the return value. */
function* formatEvent(event: ServerEvent): Generator<Bytes, Bytes, void> {
  let head = headOf(event);
  for (const chunks = jsonSteps(event.data); ; head = "") {
    const { done, value } = chunks.next();
    if (done === true) return asciiJson(`${head}${value}\n\n`);
    yield asciiJson(head + value);
  }
}

/** Removes a request from a queue. @returns false if it was no longer queued */
export function leave<T>(queue: T[], one: T): boolean {
  const at = queue.indexOf(one);
  if (at >= 0) queue.splice(at, 1);
  return at >= 0;
}
