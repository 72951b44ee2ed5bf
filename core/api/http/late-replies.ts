/**
 * A long-pending promise is promoted to the old generation, so it retains its value until the next full GC, and the minor GCs before that
 * copy it. For queued list reads, this would take a third of their time. Large replies therefore release their keys and bodies as early as
 * possible.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { FEW_BYTES } from "../../store/mvcc/read-budget.ts";
import type { ApiReply } from "./exchange.ts";

/** Encodes a message, and releases its keys if it is large. The message must not be used afterwards. */
export function encodeAndReleaseKeys<Message>(message: Message, encode: (message: Message) => Bytes): Bytes {
  const text = encode(message);
  if (text.length > FEW_BYTES && Object.hasOwn(message as object, "kvs")) Object.assign(message as object, { kvs: [] });
  return text;
}

/** Makes a large reply release its body once sent. @param reply is mutated, and must not be shared between requests */
export function releaseBodyWhenSent(reply: ApiReply): ApiReply {
  if (typeof reply.body !== "string" || reply.body.length <= FEW_BYTES) return reply;
  return Object.assign(reply, { sent: () => void Object.assign(reply, { body: EMPTY }) });
}
