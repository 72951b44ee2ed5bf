/** The transaction that hands visible messages to consumers, and acknowledges the ones that they have processed. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import type { Compare, Operation, TxnRequest } from "../../store/command.ts";
import { receiptOf } from "./queue-flight.ts";
import { STATE, conditionKey, groupKey, heldValue, inFlightKey, itemIn, prioritySegment, queueKey, visiblePrefix } from "./queue-keys.ts";
import type { Receipt } from "./queue-outcome.ts";
import type { Ready, Seen } from "./queue-scan.ts";
import { createdAt, deleteOp, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../requests.ts";

/** Operations, and comparisons, in a claim: for each message, for each acknowledgement, and in addition. */
const CLAIM_OPS = 3;
const ACKNOWLEDGEMENT_OPS = 2;
const CLAIM_OPS_BESIDE = 11;
/** See `Store.opsMax`. */
const OPS_MAX = 128;

export interface Message {
  /** ID of the message. */
  id: string;
  /** Content of the message. */
  body: Bytes;
  /** Number of deliveries, including this one. */
  deliveries: number;
  /** Priority with which the message was added. */
  priority: number;
  /** Group with which the message was added; null if it has none. */
  group: string | null;
  /** For the message of a schedule: the time for which it was scheduled, in ms since 1970. */
  scheduledAt?: number | undefined;
  /** To acknowledge the message; null after `pop`, which has removed it. */
  receipt: string | null;
}

/** A message that is being claimed. Its receipt depends on the revision of the claim. */
export type Claimed = Omit<Message, "receipt">;

/** Maximum number of messages whose claims fit into one transaction, beside some acknowledgements. */
export function claimsMax(opsMax = OPS_MAX, acknowledgements = 0): number {
  return Math.floor((opsMax - CLAIM_OPS_BESIDE - ACKNOWLEDGEMENT_OPS * acknowledgements) / CLAIM_OPS);
}

/** @param ready with its body */
export function claimedOf({ kv, item, body }: Ready): Claimed {
  const { id, group, scheduledAt } = item;
  return { id, body: body!, deliveries: item.deliveries + 1, priority: Number(prioritySegment(kv.key)), group, scheduledAt };
}

/** The key of a message once it is claimed. @param deadline see `timeDigits` */
export function flightKeyOf(name: string, { item }: Ready, deadline: string): Bytes {
  return inFlightKey(name, deadline, { ...item, deliveries: item.deliveries + 1 });
}

/** @param flight its key; null if it was removed @param revision of the claim */
export function messageOf(claimed: Claimed, flight: Bytes | null, revision: number): Message {
  const { id, body, deliveries, priority, group, scheduledAt } = claimed;
  const receipt = flight === null ? null : receiptOf(flight, revision);
  return { id, body, deliveries, priority, group, receipt, ...(scheduledAt !== undefined && { scheduledAt }) };
}

/** A message on its way to a consumer. */
export interface Handover {
  readonly ready: Ready;
  readonly claimed: Claimed;
  /** Its next key; null: it is removed. */
  readonly flight: Bytes | null;
  readonly consumer: string | undefined;
}

export interface Claim {
  readonly handovers: readonly Handover[];
  /** To acknowledge. */
  readonly receipts: readonly Receipt[];
  /** The scan that found the messages. */
  readonly seen: Seen;
  /** Revision of the condition, which is open; 0: there is none. */
  readonly conditionRevision: number;
  readonly beside: readonly Operation[];
}

/**
 * Claims messages as the first of those that are visible, all or none. Another message may have come before one of them since they were
 * read, because it was returned, became due, or has a higher priority. That one goes first, however long this client was suspended in
 * between (but see `Ready.guardEnd`). If the transaction fails, it reads the key of the first message.
 */
export function claimTxn(name: string, { handovers, receipts, seen, conditionRevision, beside }: Claim): TxnRequest {
  const compare: Compare[] = receipts.map(({ key, revision }) => modifiedAt(key, revision));
  const writes: Operation[] = receipts.map(({ key }) => deleteOp(oneKey(key)));
  const freed = new Set(receipts.flatMap(({ key }) => itemIn(key)!.group ?? []));
  const lastIn = new Map<string, Bytes>();
  for (const { ready, claimed, flight, consumer } of handovers) {
    const { id, body, priority, group } = claimed;
    const { key, modRevision } = ready.kv;
    compare.push(modifiedAt(key, modRevision));
    if (group !== null && !freed.has(group)) compare.push(createdAt(groupKey(name, group), 0));
    lastIn.set(seen.settings.fair === "weighted" ? visiblePrefix(priority) : STATE.visible, ready.guardEnd);
    writes.push(deleteOp(oneKey(key)));
    if (flight === null) continue;
    compare.push(createdAt(flight, 0));
    writes.push(putOp(flight, heldValue({ priority, consumer }, body)));
    if (group === null) continue;
    writes.push(putOp(groupKey(name, group), ascii(id)));
    freed.delete(group); // it passes to this message
  }
  for (const group of freed) writes.push(deleteOp(oneKey(groupKey(name, group))));
  for (const [statePrefix, end] of lastIn)
    compare.push({ key: queueKey(name, statePrefix), end, target: "mod", operator: "less", value: seen.revision + 1 });
  const [first] = handovers;
  if (first !== undefined) compare.push(modifiedAt(conditionKey(name), conditionRevision));
  return txnOf(compare, [...writes, ...beside], first === undefined ? [] : [rangeOp(oneKey(first.ready.kv.key), { keysOnly: true })]);
}
