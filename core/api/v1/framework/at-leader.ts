/**
 * Requests that run at the leader, wherever they arrive. If each member read and compared the same key, the leader would see every change
 * first, and followers would lose nearly all races. In one place, the requests are queued or combined instead.
 *
 * The follower authenticates and validates the request. If the leader declines it, the follower handles it.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { type QuorateError, errInvalidAuthToken } from "../../../errors.ts";
import { whenAborted } from "../../../recipes/when-aborted.ts";
import { credentialCheckOf } from "../../../access/caller.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import type { RequestSource } from "../../../access/credentials.ts";
import { IDEMPOTENCY_KEY, SIGNIFICANT_HEADERS } from "../idempotency/idempotency-key.ts";
import { identifyCaller } from "./callers.ts";
import type { CheckedCall } from "./checked-call.ts";
import { type ClientRequest, sendToLeader } from "./leader-messages.ts";
import { passesOnRenewal } from "./leaderless.ts";
import { queryWithoutToken } from "./request-credentials.ts";

/** Whether this member has to offer a request to the leader. A request is never forwarded twice. */
export function isForLeader(call: CheckedCall): boolean {
  const { operation } = call;
  const { member } = call.services;
  if (call.request instanceof ForwardedRequest || member.forwarding?.isFollower() !== true) return false;
  return operation.runsAtLeader?.(call as never) === true || passesOnRenewal(operation, member);
}

/**
 * Returns the leader's reply; undefined if this member has to handle the request.
 * @throws QuorateError invalidAuthToken, and as `RequestForwarding.send`
 */
export async function forwardToLeader(call: CheckedCall): Promise<ApiReply | undefined> {
  const { operation, request, author, permissionsKey, services, hangUp: signal } = call;
  const sender = request.header(IDEMPOTENCY_KEY) === undefined ? call.caller : await identifyCaller(call);
  // While authentication is off, a password selects the idempotency keys, but the author stays anonymous.
  const named = author ?? (sender === call.caller ? undefined : call.caller);
  const caller = services.authenticator.describeCaller({ caller: sender, author: named, permissionsKey });
  if (caller === undefined) return undefined;
  const { method, path, query, body, source = {} } = request;
  const names = [IDEMPOTENCY_KEY, ...SIGNIFICANT_HEADERS, ...Object.keys(operation.headers?.shape ?? {})];
  const headers = Object.fromEntries(names.map((name) => [name, request.header(name)]));
  const content: ClientRequest = { method, path, query: queryWithoutToken(query), headers, body, source, caller };
  // The signal of a call also fires if its client has only half-closed the connection, and still reads.
  const gone = new AbortController();
  whenAborted(signal, () => void (request.isGone?.() === true && gone.abort(signal.reason)));
  // The leader checks a scoped token itself, but not an administrator of the default store who acts in a namespace.
  const check = sender.tokenId === undefined ? credentialCheckOf(sender) : undefined;
  const reply = await sendToLeader(services.member.forwarding!, content, gone.signal, check);
  // The leader may have declined because of a new password, which this member has applied by now.
  if (reply === undefined && call.caller.isLoggedIn?.() === false) throw errInvalidAuthToken();
  return reply;
}

/** A reply as it is sent to the follower. A call between members cannot carry chunks. */
export async function inOnePiece({ status, headers, body, sent }: ApiReply): Promise<ApiReply> {
  let whole = "";
  if (typeof body === "string") whole = body;
  else for await (const chunk of body as AsyncIterable<Bytes>) whole += chunk;
  sent?.();
  return { status, headers, body: whole as Bytes };
}

/** A request as the leader receives it. */
export class ForwardedRequest implements ApiRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly body: Bytes;
  readonly source: RequestSource;
  readonly caller: Bytes;
  /** Set once it has passed validation here too. It may not, if the follower has other limits or runs a newer release. */
  isAccepted = false;
  readonly #headers: ClientRequest["headers"];
  readonly #signal: AbortSignal;

  /** See `RequestHandler`. */
  constructor({ method, path, query, headers, body, source, caller }: ClientRequest, signal: AbortSignal) {
    this.method = method;
    this.path = path;
    this.query = query;
    this.body = body;
    this.source = source;
    this.caller = caller;
    this.#headers = headers;
    this.#signal = signal;
  }

  header(name: string): string | undefined {
    return this.#headers[name];
  }

  onHangUp(listener: (why?: QuorateError) => void): void {
    whenAborted(this.#signal, () => listener());
  }

  isGone(): boolean {
    return this.#signal.aborted;
  }
}
