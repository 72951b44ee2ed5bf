/**
 * A promise that has waited long keeps its value until the next full collection of garbage, and the small collections before it copy all of
 * that. For lists that take turns, it would be a third of their time. So large replies let go of their keys and their text as soon as they can.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { FEW_BYTES } from "../../store/mvcc/read-budget.ts";
import type { ApiReply } from "./exchange.ts";

/** Encodes a message that nobody needs afterwards. */
export function encodeLate<Message>(message: Message, encode: (message: Message) => Bytes): Bytes {
  const text = encode(message);
  if (text.length > FEW_BYTES && Object.hasOwn(message as object, "kvs")) Object.assign(message as object, { kvs: [] });
  return text;
}

/** Lets a reply lose its body when it was sent. @param reply is changed, and must be for one request only */
export function forgetful(reply: ApiReply): ApiReply {
  if (typeof reply.body !== "string" || reply.body.length <= FEW_BYTES) return reply;
  return Object.assign(reply, { sent: () => void Object.assign(reply, { body: EMPTY }) });
}
