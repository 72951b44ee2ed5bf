/**
 * The keys of messages in a queue. A message's key prefix is its state: it has exactly one key until it is acknowledged. In every state it
 * is identified by the number that it got when it was added.
 *
 *     i/<priority>/<item>                     visible; the value is the body
 *     d/<due>/<priority>/<item>               delayed; the value is the body
 *     f/<deadline>/<item>                     in flight; a line of JSON, and the body
 *     x/<item>                                dead; a line of JSON, and the body
 *     g/<group>                               the group is blocked; the number of its message in `f/`, and ` <due>` during a backoff
 *
 * A message of a group that waits for a retry stays in `f/`, with the due time as its deadline and without a receipt. Every release moves
 * an expired message back and unblocks its group in one transaction, so the order also holds for earlier clients that run this recipe.
 *
 * `<item>` is `<number>[!<put at, ms, base 36>][#<deliveries>][~<group>]`; times are 15 decimal digits of milliseconds since 1970. Messages
 * that are added by hand, as in-order keys of v2 under `i/5`, consist of the number alone. The message of a schedule has its scheduled time as
 * `<put at>`, marked by a leading zero, which earlier releases ignore.
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errConflict } from "../../errors.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";

const KIND = "queues";
export const TIME_DIGITS = 15;
export const PRIORITY_DEFAULT = 5;

export interface Item {
  /** 20 digits, or more if several were added together. */
  readonly id: string;
  /** When it was added, in milliseconds since 1970; null if unknown. */
  readonly putAt: number | null;
  /** Equal to `putAt`, if a schedule has added it. */
  readonly scheduledAt?: number | undefined;
  /** Number of deliveries. */
  readonly deliveries: number;
  readonly group: string | null;
}

export interface Held {
  readonly priority: number;
  /** Why the message is dead. */
  readonly reason?: string | undefined;
  /** Name of the consumer that has the message. */
  readonly consumer?: string | undefined;
  /** Set if no consumer has the message: it blocks its group until it is retried. */
  readonly backoff?: true;
}

export function queueKey(name: string, rest: string): Bytes {
  return (prefixOf(KIND, name) + rest) as Bytes;
}

export function timeDigits(ms: number): string {
  return Math.max(0, Math.ceil(ms)).toString().padStart(TIME_DIGITS, "0");
}

/** Times whose digits sort before these have passed. @param nowMs by the store's clock */
export function nowDigits(nowMs: number): string {
  return timeDigits(nowMs + 1);
}

/** The part after the number when an item is added. */
export function suffixOf({ putAt, scheduledAt, deliveries, group }: Omit<Item, "id">): string {
  const time = putAt === null ? "" : `!${scheduledAt === undefined ? "" : "0"}${putAt.toString(36)}`;
  return `${time}${deliveries === 0 ? "" : `#${deliveries}`}${group === null ? "" : `~${segmentOf(group, "group")}`}`;
}

export function itemText(item: Item): string {
  return item.id + suffixOf(item);
}

const ITEM = /^(\d{20}(?:\.\d+)?)(?:!([0-9a-z]+))?(?:#(\d+))?(?:~(.+))?$/;

/** @param key of a message in any state @returns undefined if it is not a message's key */
export function itemIn(key: Bytes): Item | undefined {
  const [, id, putAt, deliveries, group] = ITEM.exec(key.slice(key.lastIndexOf("/") + 1)) ?? [];
  if (id === undefined) return undefined;
  return {
    id,
    putAt: putAt === undefined ? null : Number.parseInt(putAt, 36),
    deliveries: Number(deliveries ?? 0),
    group: group === undefined ? null : nameOfSegment(group as Bytes),
    ...(putAt?.[0] === "0" && putAt !== "0" && { scheduledAt: Number.parseInt(putAt, 36) }),
  };
}

/** Whether a key is that of a message. Keys written by other programs are ignored. */
export function isItem({ key }: { readonly key: Bytes }): boolean {
  return itemIn(key) !== undefined;
}

/** Returns the segment before the item: a priority, a due time or a deadline. */
export function segmentBefore(key: Bytes, back = 1): string {
  return key.split("/").at(-1 - back) ?? "";
}

export function heldValue(held: Held, body: Bytes): Bytes {
  return (utf8Encode(JSON.stringify(held)) + "\n" + body) as Bytes;
}

/** @throws QuorateError `conflict` if another program wrote the value */
export function heldIn(value: Bytes): { readonly held: Held; readonly body: Bytes } {
  const end = value.indexOf("\n");
  try {
    return { held: JSON.parse(utf8Decode(value.slice(0, end) as Bytes)) as Held, body: value.slice(end + 1) as Bytes };
  } catch {
    throw errConflict("a message of the queue was written by another program");
  }
}

/** The value of a group's key while its message waits for a retry. */
export function backoffValue(id: string, dueMs: number): Bytes {
  return ascii(`${id} ${timeDigits(dueMs)}`);
}

/** @param group key of a group @returns when its message is retried, as digits; undefined if a consumer has it */
export function backoffEnd(group: { readonly value: Bytes }): string | undefined {
  return group.value.split(" ")[1];
}
