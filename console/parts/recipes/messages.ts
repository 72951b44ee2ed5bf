/** The messages of a queue as the API lists them, and their parts as text. */

/** Length of the excerpt of a message body. */
const SHOWN_MAX = 200;

/** A message in any state. */
export interface Message {
  readonly id: string;
  readonly body: string | { readonly base64: string };
  readonly deliveries: number;
  readonly priority: number;
  readonly reason?: string;
  /** The error of its last attempt. Only for those who manage the queue. */
  readonly error?: string;
  /** Set for a delayed message: when it becomes visible, in milliseconds since 1970. */
  readonly dueAtMs?: number;
  /** Set for a message in flight. */
  readonly consumer?: string;
  /** Redelivery time, in milliseconds since 1970. */
  readonly until?: number;
}

/** An ID without its padding. */
export const idText = (id: string): string => id.replace(/^0+/, "");

/** The start of a body. */
export function bodyText(body: Message["body"]): string {
  const text = typeof body === "string" ? body : `${body.base64} (base64)`;
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)} …` : text;
}
