/** The messages that the v1 API of a follower sends to that of the leader. Their encoding is described in docs/formats/peer.md. */
import type { Bytes } from "../../../bytes/bytes.ts";
import type { CredentialCheck, RequestForwarding } from "../../../replica/member.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import type { RequestSource } from "../../../access/credentials.ts";

/** A client's request, which the leader handles in place of the follower. See at-leader.ts. */
export interface ClientRequest extends Pick<ApiRequest, "method" | "path" | "query" | "body"> {
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly source: RequestSource;
  /** From `Authenticator.describeCaller`. */
  readonly caller: Bytes;
}

/** Begins or ends a loan of the leader's permits for a key. See leader-permits.ts. */
export type PermitRequest = { readonly borrow: string; readonly key: string; readonly permits: number } | { readonly release: string };

/** The kinds differ by their fields, because released members send no tag. */
export type LeaderMessage = ClientRequest | PermitRequest;

/** What the leader answers to a message that it accepts. */
export type LeaderReply<Message extends LeaderMessage> = Message extends PermitRequest ? true : ApiReply;

/** Tells the kinds of message apart. */
export function isPermitRequest(message: LeaderMessage): message is PermitRequest {
  return "borrow" in message || "release" in message;
}

/** See `RequestForwarding.send`, which knows nothing of the content. @returns undefined if the leader has declined the message */
export function sendToLeader<Message extends LeaderMessage>(
  forwarding: RequestForwarding,
  message: Message,
  signal: AbortSignal,
  checkCredentials?: CredentialCheck,
): Promise<LeaderReply<Message> | undefined> {
  const sent: LeaderMessage = message;
  const bytes = isPermitRequest(sent) ? 0 : 2 * sent.body.length;
  return forwarding.send(message, bytes, signal, checkCredentials) as Promise<LeaderReply<Message> | undefined>;
}
