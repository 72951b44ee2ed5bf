/** The messages of a queue as the API lists them, and their parts as text. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";

/** Length of the excerpt of a message body. */
const SHOWN_MAX = 200;

type Listed<List extends "messages" | "delayed" | "dead" | "flight"> = ItemOf<ReplyOf<`GET /v1/queues/{name}/${List}`>>;

/** A message in any state, with the fields of all lists. */
export type Message = Listed<"messages"> & Partial<Listed<"delayed"> & Listed<"dead"> & Listed<"flight">>;

/** An ID without its padding. */
export const idText = (id: string): string => id.replace(/^0+/, "");

/** The start of a body. */
export function bodyText(body: Message["body"]): string {
  const text = typeof body === "string" ? body : `${body.base64} (base64)`;
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)} …` : text;
}
