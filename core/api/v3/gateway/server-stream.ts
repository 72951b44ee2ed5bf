/** One request with a stream of replies, as in etcd's JSON gateway: one line each, only as fast as the client reads. */
import type { Bytes } from "../../../bytes/bytes.ts";
import type { ApiReply, ApiRequest, Handler } from "../../http/exchange.ts";
import { Cancellation } from "../services/cancellation.ts";
import { type JsonEncoder, jsonEncoder } from "../codec/json-codec.ts";
import type { ServerStreamMethod } from "../services/services.ts";
import { SinkWriter } from "../../http/sink-writer.ts";
import { STREAM_HEADERS, refusedStream, streamError, streamMessage } from "./stream.ts";
import { type JsonOptions, requestDecoder } from "./unary.ts";

export function serverStreamHandler<Request, Reply>(method: ServerStreamMethod<Request, Reply>, options: JsonOptions): Handler {
  const { onInternalError, authenticator } = options;
  const decode = requestDecoder(method, options);
  const encode = jsonEncoder(method.reply);
  return (request: ApiRequest): ApiReply => {
    try {
      const message = decode(request);
      const cancellation = new Cancellation();
      const call = { member: authenticator.memberFor(request), credentials: request, requester: request, bytesAtMost: request.body.length };
      const replies = method.call(message, call, cancellation);
      return {
        status: 200,
        headers: STREAM_HEADERS,
        body: (sink) =>
          void send(replies, encode, cancellation, new SinkWriter(sink), (error) => streamError(error, onInternalError, request)),
      };
    } catch (error) {
      return refusedStream(error, onInternalError, request);
    }
  };
}

async function send<Reply>(
  replies: AsyncIterable<Reply>,
  encode: JsonEncoder<Reply>,
  cancellation: Cancellation,
  writer: SinkWriter,
  lineOf: (error: unknown) => Bytes,
): Promise<void> {
  writer.onClose(() => cancellation.cancel());
  try {
    for await (const reply of replies) {
      if (writer.isClosed) return;
      await writer.write(streamMessage(encode(reply)));
    }
  } catch (error) {
    await writer.write(lineOf(error));
  }
  writer.end();
}
