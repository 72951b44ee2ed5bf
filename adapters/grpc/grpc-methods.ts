/**
 * Serves methods over gRPC: how the messages of a call are handled, by the kind of its method. The JSON gateway in `core/api/v3` serves the
 * same methods.
 */
import type { Authenticator } from "../../core/access/authenticator.ts";
import type { OnInternalError } from "../../core/api/http/error-table.ts";
import { encodeAndReleaseKeys } from "../../core/api/http/late-replies.ts";
import { FREE_BYTES, withReservation } from "../../core/flow/memory-budget.ts";
import { Cancellation } from "../../core/api/v3/services/cancellation.ts";
import { LongReply } from "../../core/api/v3/services/long-reply.ts";
import { MemoryReply } from "../../core/api/v3/services/memory-reply.ts";
import { checkRequestSize } from "../../core/api/v3/codec/message-size.ts";
import type { MessageTable } from "../../core/api/v3/codec/message-table.ts";
import { type ProtobufDecoder, protobufDecoder, protobufEncoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { type PartsLimit, DEFAULT_PARTS } from "../../core/api/v3/codec/request-parts.ts";
import {
  type Call,
  type BidiStreamMethod,
  type Method,
  type ServerStreamMethod,
  type UnaryMethod,
  type WaitingMethod,
  type WatchMethod,
  callOfStream,
  waitingError,
} from "../../core/api/v3/services/services.ts";
import { SinkWriter } from "../../core/api/http/sink-writer.ts";
import { GRPC_WATCH } from "../../core/api/v3/watch/watch-format.ts";
import type { WatchService } from "../../core/api/v3/watch/watch.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { errTooManyRequests } from "../../core/errors.ts";
import { unreachable } from "../../core/invariant.ts";
import type { GrpcCall } from "./grpc-call.ts";
import { statusOf } from "./grpc-status.ts";

/** Starts a call and handles it until its end. */
export type CallStarter = (call: GrpcCall) => void;

export interface MethodDeps {
  readonly watch: WatchService;
  readonly authenticator: Authenticator;
  readonly maxRequestBytes: number;
  readonly onInternalError: OnInternalError;
}

export function starterOf(method: Method, deps: MethodDeps): CallStarter {
  switch (method.kind) {
    case "unary":
      return unary(method, deps);
    case "waiting":
      return waiting(method, deps);
    case "serverStream":
      return serverStream(method, deps);
    case "bidiStream":
      return bidiStream(method, deps);
    case "watch":
      return watch(method, deps);
    default:
      return unreachable(method);
  }
}

const decoderOf = <Request>(method: { readonly request: MessageTable<Request>; readonly parts?: PartsLimit }): ProtobufDecoder<Request> =>
  protobufDecoder(method.request, method.parts ?? DEFAULT_PARTS);

function unary<Request, Reply>(method: UnaryMethod<Request, Reply>, deps: MethodDeps): CallStarter {
  const decode = decoderOf(method);
  const encode = protobufEncoder(method.reply);
  const answerTo = (call: GrpcCall, text: Bytes) => method.call(decode(text), calledBy(call, text, deps));
  return (call) =>
    readOne(call, (text) => {
      const answer =
        text.length <= FREE_BYTES ? answerTo(call, text) : withReservation(call.requestBudget, text.length, () => answerTo(call, text));
      if (answer === undefined) return call.fail(errTooManyRequests());
      if (!(answer instanceof Promise) && !(answer instanceof LongReply)) return call.reply(encode(answer));
      Promise.resolve(answer)
        .then((reply) => (reply instanceof LongReply ? replyInSlices(call, reply) : call.reply(encodeAndReleaseKeys(reply, encode))))
        .catch((error: unknown) => call.fail(error));
    });
}

/** A long response holds its result in memory, so a connection gets only a few at a time. Queued ones may be cancelled. */
function replyInSlices(call: GrpcCall, reply: LongReply): Promise<void> {
  return call.longReplies.run(async () => {
    await reply.prepare(() => !call.isOver, call.source);
    await call.replyInChunks(reply.bytes, reply.protobuf());
  });
}

/** Errors of the method are reported as through the JSON gateway: see `waitingError`. */
function waiting<Request, Reply>(method: WaitingMethod<Request, Reply>, deps: MethodDeps): CallStarter {
  const decode = decoderOf(method);
  const encode = protobufEncoder(method.reply);
  const answer = async (request: Request, call: GrpcCall, text: Bytes): Promise<void> => {
    const cancellation = cancellationOf(call);
    try {
      checkRequestSize(method.request, request, text.length, deps.maxRequestBytes);
      call.reply(encode(await method.call(request, calledBy(call, text, deps), cancellation)));
    } catch (error) {
      call.fail(waitingError(error));
    }
  };
  return (call) => readOne(call, (text) => void answer(decode(text), call, text));
}

/** Sends replies only as fast as the client reads them. */
function serverStream<Request, Reply>(method: ServerStreamMethod<Request, Reply>, deps: MethodDeps): CallStarter {
  const decode = decoderOf(method);
  const encode = protobufEncoder(method.reply);
  const send = async (replies: AsyncIterable<Reply>, call: GrpcCall, cancellation: Cancellation): Promise<void> => {
    const writer = new SinkWriter(call);
    writer.onClose(() => cancellation.cancel());
    for await (const reply of replies) {
      if (writer.isClosed) return;
      if (call.compresses || !(reply instanceof MemoryReply)) await writer.write(await call.framed(encode(reply)));
      else if (!call.writeMemory(reply)) await writer.drained();
    }
    writer.end();
  };
  return (call) =>
    readOne(call, (text) => {
      const cancellation = new Cancellation();
      const replies = method.call(decode(text), calledBy(call, text, deps), cancellation);
      send(replies, call, cancellation).catch((error: unknown) => call.fail(error));
    });
}

function bidiStream<Request, Reply>(method: BidiStreamMethod<Request, Reply>, deps: MethodDeps): CallStarter {
  const decode = decoderOf(method);
  const encode = protobufEncoder(method.reply);
  return (call) => {
    const writer = new SinkWriter(call);
    let by: Call | undefined;
    call.read({
      message: async (text) => {
        by ??= callOfStream(call, deps.authenticator, text.length);
        const reply = await method.call(decode(text), by);
        await writer.write(await call.framed(encode(reply)));
      },
      end: () => writer.end(),
    });
  };
}

/** A watch continues after the client has sent all its requests. It ends with the connection, or when the client cancels the call. */
function watch(method: WatchMethod, { watch: service }: MethodDeps): CallStarter {
  const decode = decoderOf(method);
  return (call) => {
    try {
      service.checkServed();
    } catch (error) {
      return call.fail(error);
    }
    const stream = service.open({ credentials: call, format: GRPC_WATCH, sink: call, fail: (error) => call.fail(error) });
    call.read({ message: (text) => stream.request(decode(text)), end: () => {} });
  };
}

/** Reads the only message of a request. Further messages are ignored. */
function readOne(call: GrpcCall, take: (text: Bytes) => void): void {
  let taken = false;
  call.read({
    message: (text) => {
      if (taken) return;
      taken = true;
      take(text);
    },
    end: () => {
      if (!taken) call.finish(statusOf("internal", "unexpected EOF"));
    },
  });
}

function calledBy(call: GrpcCall, text: Bytes, { authenticator }: MethodDeps): Call {
  return { member: authenticator.memberFor(call), credentials: call, requester: call, bytesAtMost: text.length };
}

function cancellationOf(call: GrpcCall): Cancellation {
  const cancellation = new Cancellation();
  call.onClose(() => cancellation.cancel());
  return cancellation;
}
