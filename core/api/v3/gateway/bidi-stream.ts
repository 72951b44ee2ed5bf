/**
 * Streams of requests with one reply each, as in etcd's JSON gateway: `/v3/lease/keepalive`. The stream ends with the request, or at an
 * invalid message. An error before the first reply is returned as a normal error reply.
 */
import { EMPTY } from "../../../bytes/bytes.ts";
import type { ApiReply, ApiRequest, Handler } from "../../http/exchange.ts";
import { jsonDecoder, jsonEncoder } from "../codec/json-codec.ts";
import { type Call, type BidiStreamMethod, callOfStream } from "../services/services.ts";
import { SinkWriter } from "../../http/sink-writer.ts";
import { StreamBody } from "./stream-body.ts";
import { STREAM_HEADERS, refusedStream, streamError, streamMessage, unreadableStream } from "./stream.ts";
import type { JsonOptions } from "./unary.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";

/** Requests contain a single number, so this leaves plenty of room for spaces and unknown fields. */
const MESSAGE_BYTES_MAX = 64 * 1024;

export function bidiStreamHandler<Request, Reply>(
  method: BidiStreamMethod<Request, Reply>,
  options: JsonOptions,
  scheduler: Scheduler,
): Handler {
  const { onInternalError, authenticator } = options;
  const decode = jsonDecoder(method.request);
  const encode = jsonEncoder(method.reply);
  const respond = async (message: Request, call: Call) => streamMessage(encode(await method.call(message, call)));

  const sendRemaining = async (body: StreamBody<Request>, call: Call, writer: SinkWriter): Promise<void> => {
    try {
      for await (const message of body.rest(scheduler)) {
        if (writer.isClosed) return;
        await writer.write(await respond(message, call));
      }
    } catch (error) {
      await writer.write(streamError(error, onInternalError, call.credentials));
    }
    writer.end();
  };

  return async (request: ApiRequest): Promise<ApiReply> => {
    let body: StreamBody<Request>;
    try {
      body = await StreamBody.open(request, decode, MESSAGE_BYTES_MAX);
    } catch (error) {
      return unreadableStream(error, onInternalError, request);
    }
    const { first } = body;
    if (first === undefined) return { status: 200, headers: STREAM_HEADERS, body: EMPTY };
    try {
      const call = callOfStream(request, authenticator, MESSAGE_BYTES_MAX);
      const line = await respond(first, call);
      const send = async (writer: SinkWriter): Promise<void> => {
        await writer.write(line);
        await sendRemaining(body, call, writer);
      };
      return { status: 200, headers: STREAM_HEADERS, body: (sink) => void send(new SinkWriter(sink)) };
    } catch (error) {
      return refusedStream(error, onInternalError, request);
    }
  };
}
