/** Says why a message is not being delivered. It follows the checks of a take, and those of push-lane.ts, from what is stored. */
import { nextRequestAtMs, readHealth } from "../../../../leader/push-health.ts";
import { diagnoseTarget } from "../../../../leader/push-problems.ts";
import { recentStarts, roomIn } from "../../../../recipes/push/rate-window.ts";
import { rateKey, targetKeys } from "../../../../recipes/push/target-keys.ts";
import { type TargetState, targetIn } from "../../../../recipes/push/target.ts";
import { holdOf } from "../../../../recipes/queues/queue-gate.ts";
import { backoffEnd, conditionKey, groupKey } from "../../../../recipes/queues/queue-keys.ts";
import type { MessageWait } from "../../../../recipes/queues/queue-status.ts";
import { readOf } from "../../../../recipes/requests.ts";
import { objectIn } from "../../../../recipes/stored.ts";
import { timeOfDeadline } from "../../../../recipes/timestamps.ts";
import { selectMessages } from "./message-pages.ts";
import type { Entry, QueueView } from "./queue-view.ts";

/** The push target of the queue, if it has one. */
export const targetOf = (view: QueueView): TargetState | undefined => targetIn(view.name, view.range(readOf(targetKeys(view.name))).kvs);

/** Returns the reasons of each message. Those that concern the whole queue are read once. */
export async function waitsOf(view: QueueView, entries: readonly Entry[]): Promise<MessageWait[][]> {
  const waits = ({ state }: Entry): boolean => state !== "inFlight" && state !== "dead";
  if (!entries.some(waits)) return entries.map(() => []);
  const target = targetOf(view);
  const lasting = await lastingWaits(view, target);
  const limits = target !== undefined && entries.some(({ state }) => state === "visible") ? await limitsReached(view, target) : [];
  return entries.map((entry) => {
    if (!waits(entry)) return [];
    if (entry.state !== "visible") {
      const untilMs = view.timeOf(entry.key);
      const own =
        entry.state === "delayed"
          ? ({ reason: "delay", text: "its delay to end" } as const)
          : ({ reason: "retry", text: "its next attempt" } as const);
      return [{ ...own, untilMs }, ...lasting];
    }
    const all = [...groupWait(view, entry), ...lasting, ...limits];
    return all.length > 0 ? all : [{ reason: "consumer", text: target === undefined ? "a consumer to take it" : "its turn to be pushed" }];
  });
}

function groupWait(view: QueueView, { item: { id, group } }: Entry): MessageWait[] {
  const kv = group ? view.read(groupKey(view.name, group)) : undefined;
  const behind = kv?.value.split(" ")[0];
  if (kv === undefined || behind === id) return [];
  const end = backoffEnd(kv);
  const text = `the message ${behind} ahead of it in its group, which ${end === undefined ? "was taken and has not finished" : "has failed and waits for a retry"}`;
  return [{ reason: "group", text, behind, untilMs: end === undefined ? undefined : timeOfDeadline(view.call.services.host, Number(end)) }];
}

/** What does not end by itself. */
async function lastingWaits(view: QueueView, target: TargetState | undefined): Promise<MessageWait[]> {
  const { context, services, signal } = view.call;
  const found: MessageWait[] = [];
  const held = await holdOf(context, view.name, view.read(conditionKey(view.name)), { signal, serializable: true });
  if (held !== undefined) found.push({ reason: "condition", text: `the condition of its queue, which waits for ${held.waitsFor}` });
  if (target === undefined) return found;
  if (target.paused) found.push({ reason: "paused", text: "its target, which is paused" });
  const { problem, failingSince } = diagnoseTarget(services, target);
  if (problem !== null && failingSince === undefined) found.push({ reason: "stopped", text: `its target, which has stopped: ${problem}` });
  return found;
}

async function limitsReached(view: QueueView, target: TargetState): Promise<MessageWait[]> {
  const { member, host } = view.call.services;
  const { rate, concurrency } = target.settings;
  const found: MessageWait[] = [];
  const nextAtMs = nextRequestAtMs(readHealth(member.store, view.name), target);
  if (nextAtMs > view.timestampMs)
    found.push({
      reason: "unavailable",
      text: "its target, which is down or has asked for a pause",
      untilMs: Math.ceil(timeOfDeadline(host, nextAtMs)),
    });
  const starts = view.read(rateKey(view.name));
  const room = rate && roomIn(rate, recentStarts(rate, starts && objectIn(starts.value), view.timestampMs));
  if (rate !== undefined && room?.free === 0) {
    const text = `the rate of its target, which is ${rate.limit} in ${rate.perMs / 1_000} s`;
    found.push({ reason: "rate", text, untilMs: timeOfDeadline(host, room.retryAtMs) });
  }
  if ((await selectMessages(view, { state: "inFlight", limit: concurrency })).length === concurrency)
    found.push({ reason: "concurrency", text: `the concurrency of its target, which is ${concurrency} and in use` });
  return found;
}
