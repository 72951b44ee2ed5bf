/**
 * `/v3/watch` of etcd's JSON gateway: reads requests, and writes one line of JSON for each reply, as long as the client is connected. The
 * end of the request, or an invalid message, only ends reading.
 */
import type { OnInternalError } from "../../http/error-table.ts";
import type { ApiReply, ApiRequest, Handler, ReplySink } from "../../http/exchange.ts";
import { jsonDecoder } from "../codec/json-codec.ts";
import { WATCH_REQUEST, type WatchRequestMessage } from "../codec/messages.ts";
import { DEFAULT_PARTS } from "../codec/request-parts.ts";
import { StreamBody } from "../gateway/stream-body.ts";
import { STREAM_HEADERS, refusedStream, streamError, unreadableStream } from "../gateway/stream.ts";
import { JSON_WATCH } from "./watch-format.ts";
import type { WatchStream } from "./watch-stream.ts";
import type { WatchService } from "./watch.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";

/** Tells proxies to forward each line immediately, and not to cache it. */
const HEADERS = Object.freeze({
  ...STREAM_HEADERS,
  "cache-control": "no-store, no-transform",
  "x-accel-buffering": "no",
});

const decode = jsonDecoder(WATCH_REQUEST, DEFAULT_PARTS);

export function watchHandler(service: WatchService, onInternalError: OnInternalError, scheduler: Scheduler): Handler {
  const open = (request: ApiRequest, body: StreamBody<WatchRequestMessage>, sink: ReplySink): void => {
    if (body.first === undefined) return sink.end(); // no request, and none can follow
    const fail = (error: unknown): void => {
      sink.write(streamError(error, onInternalError, request));
      sink.end();
    };
    const stream = service.open({ credentials: request, format: JSON_WATCH, sink, fail });
    read(body.first, body.rest(scheduler), stream).catch((error: unknown) => stream.fail(error));
  };
  return async (request: ApiRequest): Promise<ApiReply> => {
    let body: StreamBody<WatchRequestMessage>;
    try {
      body = await StreamBody.open(request, decode, service.messageBytesMax);
    } catch (error) {
      return unreadableStream(error, onInternalError, request);
    }
    try {
      service.checkServed();
    } catch (error) {
      return refusedStream(error, onInternalError, request);
    }
    return { status: 200, headers: HEADERS, isLines: true, body: (sink) => open(request, body, sink) };
  };
}

async function read(first: WatchRequestMessage, rest: AsyncIterable<WatchRequestMessage>, stream: WatchStream): Promise<void> {
  await stream.request(first);
  for await (const message of rest) {
    if (stream.isClosed) return;
    await stream.request(message);
  }
}
