/**
 * The layout of a queue's keys. A message's key prefix is its state: it has exactly one key until it is acknowledged. In every state it
 * is identified by the number that it got when it was added.
 *
 *     i/<priority>/<item>                     visible; the value is the body
 *     d/<due>/<priority>/<item>               delayed; the value is the body
 *     f/<deadline>/<item>                     in flight; a line of JSON, and the body
 *     x/<item>                                dead; a line of JSON, and the body
 *     g/<group>                               the group is blocked; the number of its message in `f/`, and ` <due>` during a backoff
 *     n/<name>                                the message that the condition waits for has been added
 *     n/<name>/d/<due>/<priority>/            the same for a delayed message, whose number is the revision of this key
 *     cfg, condition                          the settings and the condition, as JSON
 *     len                                     empty; written with each addition to a queue that has a maximum length
 *
 * A message of a group that waits for a retry stays in `f/`, with the due time as its deadline and without a receipt. One transaction
 * moves an expired message back and unblocks its group, so the order holds.
 *
 * `<item>` is `<number>[!<put at, ms, base 36>][#<deliveries>][~<group>]`; times are 15 decimal digits of milliseconds since 1970. Messages
 * that are added by hand, as in-order keys of v2 under `i/5`, consist of the number alone. The message of a schedule has its scheduled time as
 * `<put at>`, marked by a leading zero.
 *
 * Due times and deadlines are timestamps (../timestamps.ts). Only a message that waits for a time of day has that instead, marked by `#0`.
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errConflict } from "../../errors.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";

const KIND = "queues";
export const TIME_DIGITS = 15;
export const PRIORITY_DEFAULT = 5;

/** The states of a message, as the start of its key within the queue. */
export const STATE = { visible: "i/", delayed: "d/", inFlight: "f/", dead: "x/" } as const;
/** The other keys and prefixes within a queue. Those of its target are in ../push/target-keys.ts. */
export const PART = { groups: "g/", names: "n/", settings: "cfg", condition: "condition", length: "len" } as const;

export type MessageState = (typeof STATE)[keyof typeof STATE];
/** The states whose keys are ordered by time. */
export type TimedState = typeof STATE.delayed | typeof STATE.inFlight;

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

export const settingsKey = (name: string): Bytes => queueKey(name, PART.settings);
export const conditionKey = (name: string): Bytes => queueKey(name, PART.condition);
export const isConditionKey = (key: string): boolean => key.endsWith(`/${PART.condition}`) && key.startsWith(`/quorate/${KIND}/`);
export const groupKey = (name: string, group: string): Bytes => queueKey(name, PART.groups + segmentOf(group, "group"));

/** The start of the keys of one priority, within the queue. */
export const visiblePrefix = (priority: number | string): string => `${STATE.visible}${priority}/`;
/** The start of a delayed message's key, within the queue. */
export const delayedPrefix = (dueMs: number, priority: number): string => `${STATE.delayed}${timeDigits(dueMs)}/${priority}/`;

export const visibleKey = (name: string, priority: number | string, item: Item): Bytes =>
  queueKey(name, visiblePrefix(priority) + itemText(item));
/** @param deadline see `timeDigits` */
export const inFlightKey = (name: string, deadline: string, item: Item): Bytes =>
  queueKey(name, `${STATE.inFlight}${deadline}/${itemText(item)}`);
export const deadKey = (name: string, item: Item): Bytes => queueKey(name, STATE.dead + itemText(item));

/** The start of an item that has this number and a time. It matches no longer number. */
export const itemPrefix = (id: string): string => `${id}!`;

export function timeDigits(ms: number): string {
  return Math.max(0, Math.ceil(ms)).toString().padStart(TIME_DIGITS, "0");
}

/** Times whose digits sort before these have passed. @param nowMs by the store's clock */
export function nowDigits(nowMs: number): string {
  return timeDigits(nowMs + 1);
}

/** The part after the number when an item is added. @param isTimeOfDay see `hasTimeOfDay` */
export function suffixOf({ putAt, scheduledAt, deliveries, group }: Omit<Item, "id">, isTimeOfDay = false): string {
  const time = putAt === null ? "" : `!${scheduledAt === undefined ? "" : "0"}${putAt.toString(36)}`;
  return `${time}${deliveries === 0 && !isTimeOfDay ? "" : `#${deliveries}`}${group === null ? "" : `~${segmentOf(group, "group")}`}`;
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

/** @param rest a key within its queue @returns undefined if it is not in the range of a state */
export function parseState(rest: string): MessageState | undefined {
  return Object.values(STATE).find((state) => rest.startsWith(state));
}

/** @param rest the key of a message in a `TimedState`, within its queue @returns its due time or deadline */
export const parseTime = (rest: string): number => Number(rest.split("/")[1]);

/** @param key of a visible or delayed message */
export const prioritySegment = (key: Bytes): string => segmentBefore(key, 1);
/** @param key of a message in flight */
export const deadlineSegment = (key: Bytes): string => segmentBefore(key, 1);
/** @param key of a delayed message */
export const dueSegment = (key: Bytes): string => segmentBefore(key, 2);
/** @param key of a message */
export const isDeadKey = (key: Bytes): boolean => `${segmentBefore(key, 1)}/` === STATE.dead;
/** @param key of a message */
export const isInFlightKey = (key: Bytes): boolean => `${segmentBefore(key, 2)}/` === STATE.inFlight;

/** Whether the time in the key of a delayed message is a time of day, and not a timestamp. */
export const hasTimeOfDay = (key: Bytes): boolean => ITEM.exec(key.slice(key.lastIndexOf("/") + 1))?.[3] === "0";

/** Most keys are ruled out without parsing them. */
export const isScheduledMessage = (key: Bytes): boolean => key.includes("!0") && itemIn(key)?.scheduledAt !== undefined;

function segmentBefore(key: Bytes, back: number): string {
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
