/**
 * One request with one reply, as in etcd's JSON gateway. If the service returns its result without a promise, the reply is created
 * synchronously.
 */
import type { QuorateError } from "../../../errors.ts";
import type { Authenticator } from "../../../access/authenticator.ts";
import type { OnInternalError } from "../../http/error-table.ts";
import { v3Error } from "./error-reply.ts";
import type { ApiReply, ApiRequest, Handler } from "../../http/exchange.ts";
import { encodeAndReleaseKeys, releaseBodyWhenSent } from "../../http/late-replies.ts";
import type { OpenRequests } from "../../http/open-requests.ts";
import { withReadConsistency } from "../../local-reads.ts";
import { awaitsResponse } from "../../../access/requester.ts";
import { Cancellation } from "../services/cancellation.ts";
import { type GatewayRelease, inRelease } from "./gateway-release.ts";
import { type JsonEncoder, jsonDecoder, jsonEncoder } from "../codec/json-codec.ts";
import { LongReply } from "../services/long-reply.ts";
import { checkMessageSize, checkRequestSize } from "../codec/message-size.ts";
import type { MessageTable } from "../codec/message-table.ts";
import { type PartsLimit, DEFAULT_PARTS } from "../codec/request-parts.ts";
import { type UnaryMethod, type WaitingMethod, waitingError } from "../services/services.ts";

export interface JsonOptions {
  readonly maxRequestBytes: number;
  readonly onInternalError: OnInternalError;
  readonly authenticator: Authenticator;
  /** Ends waiting requests when the server stops. */
  readonly waits?: Pick<OpenRequests, "add"> | undefined;
  /** Default: 3.4. */
  readonly release?: GatewayRelease | undefined;
}

const HEADERS = Object.freeze({ "content-type": "application/json" });

export function unaryHandler<Request, Reply>(method: UnaryMethod<Request, Reply>, options: JsonOptions): Handler {
  const { onInternalError, authenticator, release = "3.4" } = options;
  const decode = requestDecoder(method, options);
  const encode = jsonEncoder(inRelease(method.reply, release));
  return (request: ApiRequest) => {
    try {
      const message = decode(request);
      const member = withReadConsistency(authenticator.memberFor(request), request);
      // JSON with base64 is never shorter than protobuf.
      const call = { member, credentials: request, requester: request, bytesAtMost: request.body.length };
      const answer = method.call(message, call);
      const isDeferred = answer instanceof Promise || answer instanceof LongReply;
      if (!isDeferred) return okReply(encode(answer));
      return Promise.resolve(answer)
        .then((reply) => (reply instanceof LongReply ? slicedReply(reply, request) : deferredReply(reply, encode)))
        .catch((error: unknown) => v3Error(error, onInternalError, request));
    } catch (error) {
      return v3Error(error, onInternalError, request);
    }
  };
}

/** Handles a request whose reply can take long. It is canceled if the client disconnects or the server stops. See `waitingError`. */
export function waitingHandler<Request, Reply>(method: WaitingMethod<Request, Reply>, options: JsonOptions): Handler {
  const { maxRequestBytes, onInternalError, authenticator } = options;
  const decode = requestDecoder(method, options);
  const encode = jsonEncoder(method.reply);
  return async (request: ApiRequest): Promise<ApiReply> => {
    let message: Request;
    try {
      message = decode(request);
    } catch (error) {
      return v3Error(error, onInternalError, request);
    }
    const cancellation = new Cancellation();
    request.onHangUp?.(() => cancellation.cancel());
    let stopped: QuorateError | undefined;
    const unregister = options.waits?.add((error) => {
      stopped = error;
      cancellation.cancel();
    });
    try {
      const bytesAtMost = request.body.length;
      checkRequestSize(method.request, message, bytesAtMost, maxRequestBytes);
      const call = { member: authenticator.memberFor(request), credentials: request, bytesAtMost };
      return okReply(encode(await method.call(message, call, cancellation)));
    } catch (error) {
      return v3Error(stopped ?? waitingError(error), onInternalError, request);
    } finally {
      unregister?.();
    }
  };
}

/** Decodes a message and checks its size. @throws QuorateError badJson, messageTooLarge */
export function requestDecoder<Request>(
  { request: table, parts = DEFAULT_PARTS }: { readonly request: MessageTable<Request>; readonly parts?: PartsLimit },
  { maxRequestBytes }: Pick<JsonOptions, "maxRequestBytes">,
): (request: ApiRequest) => Request {
  const decode = jsonDecoder(table, parts);
  return ({ body }) => {
    const message = decode(body);
    checkMessageSize(table, message, body.length, maxRequestBytes);
    return message;
  };
}

/** A reply that is too large to encode at once. Preparing it is canceled if its client has disconnected. */
async function slicedReply(reply: LongReply, request: ApiRequest): Promise<ApiReply> {
  await reply.prepare(() => awaitsResponse(request, reply.isOfWrite), request.source);
  return okReply(reply.json());
}

/** A reply that has waited in a promise, which retains it until the next full garbage collection. So a large one is emptied after use. */
function deferredReply<Reply>(reply: Reply, encode: JsonEncoder<Reply>): ApiReply {
  return releaseBodyWhenSent(okReply(encodeAndReleaseKeys(reply, encode)));
}

function okReply(body: ApiReply["body"]): ApiReply {
  return { status: 200, headers: HEADERS, body };
}
