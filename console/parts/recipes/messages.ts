/** The messages of a queue as the API lists them, and their parts as text. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";

type Listed<List extends "messages" | "delayed" | "dead" | "flight"> = ItemOf<ReplyOf<`GET /v1/queues/{name}/${List}`>>;

/** A message in any state, with the fields of all lists. */
export type Message = Listed<"messages"> & Partial<Listed<"delayed"> & Listed<"dead"> & Listed<"flight">>;

/** A body, with binary data in base64. */
export const bodyText = (body: Message["body"]): string => (typeof body === "string" ? body : `${body.base64} (base64)`);
