/** The messages of a queue as the API lists them, and their parts as text. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";

/** A message in any state. */
export type Message = ItemOf<ReplyOf<"GET /v1/queues/{name}/messages">>;

/** A body, with binary data in base64. */
export const bodyText = (body: Message["body"]): string => (typeof body === "string" ? body : `${body.base64} (base64)`);
