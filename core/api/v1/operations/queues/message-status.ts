/** Lists the messages of a queue, or looks one up, with their bodies, errors and reasons to wait. */
import { withErrors } from "../../../../leader/message-errors.ts";
import { readAttempts } from "../../../../leader/push-log.ts";
import { withPermit } from "../../../../recipes/permits.ts";
import { messageErrorKey } from "../../../../recipes/push/target-keys.ts";
import { STATE, heldIn, isDeadKey, isInFlightKey, itemIn, prioritySegment, visiblePrefix } from "../../../../recipes/queues/queue-keys.ts";
import type { AbsentMessage, MessageStatus } from "../../../../recipes/queues/queue-status.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import { writtenAt } from "../../../../replica/read-keys.ts";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { PAGE_BYTES_MAX } from "../../framework/fields.ts";
import type { Call } from "../../framework/operation.ts";
import { scanHistory } from "../../history/past-changes.ts";
import { keysWith } from "./key-search.ts";
import { type Selection, selectMessages } from "./message-pages.ts";
import { targetOf, waitsOf } from "./message-waits.ts";
import { type Entry, type QueueView, withView } from "./queue-view.ts";

/** For searches that use `keysWith`. */
const exclusively = <T>({ services }: Call, name: string, search: () => Promise<T>): Promise<T> =>
  withPermit(services.host, `search ${name}`, search);

/** Returns a page, which ends early if the bodies are large. @throws QuorateError permissionDenied, badField */
export function listMessages(call: Call, name: string, selection: Selection): Promise<(MessageStatus & { cursor: string })[]> {
  const list = () => withView(call, name, async (view) => statusesOf(view, await selectMessages(view, selection)));
  return selection.group === undefined ? list() : exclusively(call, name, list);
}

async function statusesOf<E extends Entry>(view: QueueView, entries: readonly E[]): Promise<(MessageStatus & Omit<E, keyof Entry>)[]> {
  const { services, member } = view.call;
  const waits = await waitsOf(view, entries);
  const messages: (MessageStatus & Omit<E, keyof Entry>)[] = [];
  let bytes = 0;
  for (const [at, { key, item, state, ...more }] of entries.entries()) {
    const kv = view.read(key);
    if (kv === undefined) continue;
    if ((bytes += kv.value.length) > PAGE_BYTES_MAX && messages.length > 0) break;
    const { held, body } = isInFlightKey(key) || isDeadKey(key) ? heldIn(kv.value) : { held: undefined, body: kv.value };
    const hasTimedOut = state === "dead" && !isDeadKey(key);
    const hasFailed = state === "dead" || state === "retrying";
    messages.push({
      id: item.id,
      state,
      body,
      deliveries: item.deliveries,
      priority: held?.priority ?? Number(prioritySegment(key)),
      group: item.group ?? undefined,
      addedAtMs: item.putAt ?? undefined,
      ...((state === "delayed" || state === "retrying") && { dueAtMs: view.timeOf(key) }),
      ...(state === "inFlight" && { consumer: held?.consumer, until: view.timeOf(key) }),
      ...(state === "dead" && { reason: hasTimedOut ? "maxDeliveries" : held?.reason }),
      ...(hasFailed && { failedAtMs: hasTimedOut ? view.timeOf(key) : writtenAt(services.member.store, kv.modRevision) }),
      waits: waits[at]!,
      ...more,
    });
  }
  return [...withErrors(services, member.store, view.name, messages)];
}

/** Returns the message with an ID, or what is known about its absence. @throws QuorateError permissionDenied */
export function findMessage(call: Call, name: string, id: string): Promise<MessageStatus | AbsentMessage> {
  const find = async (view: QueueView): Promise<MessageStatus | AbsentMessage> => {
    let entry = [...Array.from({ length: 10 }, (_, priority) => visiblePrefix(priority)), STATE.dead].reduce<Entry | undefined>(
      (found, place) => found ?? view.entryAt(place, id),
      undefined,
    );
    const added = entry === undefined ? await keyAsAdded(view, id) : undefined;
    if (added && view.read(added) !== undefined) entry = view.entryOf(added);
    entry ??= (await searchIn(view, STATE.inFlight, id)) ?? (await searchIn(view, STATE.delayed, id));
    const target = targetOf(view);
    const attempts = target === undefined ? [] : readAttempts(call.services.member.store, target).filter((one) => one.id === id);
    if (entry === undefined) {
      const finishedAtMs = attempts.find(({ outcome }) => outcome === "delivered")?.at;
      if (finishedAtMs !== undefined) return { id, state: "finished", finishedAtMs };
      return { id, state: added || attempts.length > 0 ? "gone" : added === null ? "unknown" : "absent" };
    }
    const message = (await statusesOf(view, [entry]))[0]!;
    const error = view.read(messageErrorKey(name, id));
    return {
      ...message,
      failedAtMs: message.failedAtMs ?? attempts[0]?.at ?? (error && writtenAt(call.services.member.store, error.modRevision)),
    };
  };
  return exclusively(call, name, () => withView(call, name, find));
}

/** An ID begins with the revision that added the message. @returns null if that added no such message; undefined if it is compacted */
async function keyAsAdded(view: QueueView, id: string): Promise<Bytes | null | undefined> {
  const revision = Number.parseInt(id, 10);
  if (revision < 1 || revision > view.revision) return null;
  if (revision <= view.call.services.member.store.compactedRevision) return undefined;
  let key: Bytes | null = null;
  const isKnown = await scanHistory(view.call, { ...keysUnder(view.prefix), noPut: false, after: revision - 1, revision }, (events) => {
    key ??= events.find(({ kv }) => itemIn(kv.key)?.id === id)?.kv.key ?? null;
  });
  return isKnown ? key : undefined;
}

async function searchIn(view: QueueView, state: typeof STATE.inFlight | typeof STATE.delayed, id: string): Promise<Entry | undefined> {
  for await (const key of keysWith(view, state, keysUnder(view.key(state)), `/${id}`)) if (itemIn(key)?.id === id) return view.entryOf(key);
  return undefined;
}
