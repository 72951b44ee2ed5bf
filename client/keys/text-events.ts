/** A codec for the messages of a subscription whose source has text keys and values. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { EventBytes, MessageDeadEvent, SubscriptionEvent } from "../../core/recipes/push/subscription-events.ts";
import { type SyncCodec, json, text } from "./values.ts";

/** A message of a subscription, with its keys and values as text. */
export type TextSubscriptionEvent = SubscriptionEvent<string> | MessageDeadEvent<string>;

/** The messages of a subscription, with keys and values as text. Reading a `key` or `value` that is not UTF-8 throws `badValue`. */
export const textEvents: SyncCodec<TextSubscriptionEvent> = {
  encode: (event) => json().encode(event),
  decode(body) {
    const event = json<SubscriptionEvent | MessageDeadEvent>().decode(body);
    if ("key" in event || "value" in event) decodeFields(event);
    if (event.type === "config.changed") event.changes.forEach(decodeFields);
    if (event.type === "election.changed" && event.leader !== null) decodeFields(event.leader);
    return event as TextSubscriptionEvent;
  },
};

function decodeFields(fields: { key?: EventBytes; value?: EventBytes | null }): void {
  for (const name of ["key", "value"] as const) {
    const field = fields[name];
    if (typeof field !== "object" || field === null) continue;
    // A handler that does not use these bytes still gets its event.
    Object.defineProperty(fields, name, { get: () => text.decode(atob(field.base64) as Bytes) });
  }
}
