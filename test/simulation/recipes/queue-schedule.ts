/** One seeded run of a queue under the faults of schedule.ts, with checks of every message at every revision. */
import { ascii } from "../../../core/bytes/bytes.ts";
import { Membership } from "../../../client/registry/membership.ts";
import { type Gate, gateIn, removeGate, setGate } from "../../../core/recipes/queues/queue-gate.ts";
import { itemIn } from "../../../core/recipes/queues/queue-keys.ts";
import { enqueue } from "../../../core/recipes/queues/queue.ts";
import { acknowledge, extendMessage, rejectMessage } from "../../../core/recipes/queues/queue-flight.ts";
import { takeMessages } from "../../../core/recipes/queues/queue-take.ts";
import type { Revision } from "../../../testing/memory-member.ts";
import { checkQueueKeys } from "../sdk/queue-invariants.ts";
import { expected, runActors } from "./actors.ts";

const PREFIX = "/quorate/queues/q/";
const CONDITION = `${PREFIX}condition`;
const GATES = [
  { kind: "size", size: 4 },
  { kind: "has", item: "signal" },
  { kind: "members", group: "crew", size: 2 },
] as const;
const GROUPS = [undefined, undefined, "a", "b"];
/** Maximum number of takes after which all messages must have been taken and acknowledged. */
const DRAIN_TAKES = 1_000;

/** @returns the violations, and the number of accepted and acknowledged messages */
export async function runQueue(seed: number): Promise<{ readonly faults: readonly string[]; accepted: number; acknowledged: number }> {
  const accepted = new Set<string>();
  const acknowledged: string[] = [];
  let keys = 0;
  const { lab, faults } = await runActors(seed, "queue", async ({ context }, { rng, isFaulty, faults: wrong }) => {
    const put = async (): Promise<void> => {
      const idempotencyKey = rng.hit(0.5) ? `${seed}.${++keys}` : undefined;
      const options = {
        idempotencyKey,
        group: rng.pick(GROUPS),
        priority: rng.int(3, 6),
        delayMs: rng.hit(0.2) ? rng.int(1, 3_000) : 0,
        item: rng.hit(0.1) ? "signal" : undefined,
      };
      const bodies = Array.from({ length: rng.int(1, 3) }, (_, n) => ascii(`${keys}.${n}`));
      const ids = await enqueue(context, "q", bodies, options);
      for (const id of ids) accepted.add(id);
      if (idempotencyKey === undefined) return;
      const again = await enqueue(context, "q", bodies, options);
      if (again.join() !== ids.join())
        wrong.push(`the request with key ${idempotencyKey} was stored as ${ids.join()} and again as ${again.join()}`);
    };
    const work = async (): Promise<void> => {
      const { messages } = await takeMessages(context, "q", { max: rng.int(1, 3), visibilityMs: rng.int(500, 4_000) });
      for (const { id, receipt } of messages) {
        await context.host.sleep(rng.exponential(400));
        try {
          const act = rng.pick(["ack", "ack", "ack", "nack", "extend", "forget"] as const);
          if (act === "nack") await rejectMessage(context, "q", receipt!, { delayMs: rng.int(0, 1_000) });
          if (act !== "ack" && act !== "extend") continue;
          const last = act === "ack" ? receipt! : await extendMessage(context, "q", receipt!, 2_000);
          await acknowledge(context, "q", last);
          acknowledged.push(id);
        } catch (error) {
          expected(error, "receiptExpired");
        }
      }
    };
    const visit = async (): Promise<void> => {
      await using _ = await Membership.join(context, "crew", null, { ttl: "5s" });
      await context.host.sleep(rng.exponential(1_000));
    };
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(300));
      try {
        if (rng.hit(0.02)) await setGate(context, "q", { ...rng.pick(GATES), mode: rng.pick(["latch", "cycle"]), open: false });
        else if (rng.hit(0.1)) await visit();
        else await (rng.hit(0.45) ? put() : work());
      } catch (error) {
        expected(error);
      }
    }
  });
  const { context } = lab.client();
  faults.push(...checkGate(lab.history), ...checkOrder(lab.history));
  await lab.run(removeGate(context, "q"));
  for (let n = 0; n < DRAIN_TAKES && lab.keys(PREFIX).length > 0; n++) {
    const { messages } = await lab.run(takeMessages(context, "q", { max: 50 }));
    for (const { id, receipt } of messages) {
      await lab.run(acknowledge(context, "q", receipt!));
      acknowledged.push(id);
    }
    await lab.advance(1_000);
  }
  const left = lab.keys(PREFIX).filter(({ key }) => !key.startsWith(`${PREFIX}x/`));
  if (left.length > 0) faults.push(`messages remain that no worker receives: ${left.map(({ key }) => key).join(", ")}`);
  if (new Set(acknowledged).size < acknowledged.length) faults.push("a message was acknowledged twice");
  faults.push(...checkPlaces(lab.history, accepted, acknowledged), ...checkQueueKeys(lab.history));
  await lab.close();
  return { faults, accepted: accepted.size, acknowledged: acknowledged.length };
}

/**
 * Checks that a message is in one place at a time and never returns after it was removed, and that at most one message of each group is in
 * flight.
 */
export function checkPlaces(history: readonly Revision[], accepted: ReadonlySet<string>, acknowledged: readonly string[]): string[] {
  const faults: string[] = [];
  const places = new Map<string, Set<string>>();
  const gone = new Set<string>();
  for (const { revision, events } of history) {
    const touched = new Set<string>();
    for (const { type, kv } of events) {
      const item = /^[idfx]\//.test(kv.key.slice(PREFIX.length)) && kv.key.startsWith(PREFIX) ? itemIn(kv.key) : undefined;
      if (item === undefined) continue;
      const at = places.get(item.id) ?? new Set();
      places.set(item.id, at);
      touched.add(item.id);
      if (type === "put") at.add(kv.key);
      else at.delete(kv.key);
    }
    for (const id of touched) {
      const at = places.get(id)!;
      if (at.size > 1) faults.push(`revision ${revision}: message ${id} is in two places: ${[...at].join(" and ")}`);
      if (at.size > 0 && gone.has(id)) faults.push(`revision ${revision}: message ${id} returned after it was removed`);
      if (at.size === 0) gone.add(id);
    }
    const flights = [...places.values()].flatMap((at) => [...at].filter((key) => key.startsWith(`${PREFIX}f/`)));
    const groups = flights.flatMap((key) => itemIn(key as never)?.group ?? []);
    if (new Set(groups).size < groups.length)
      faults.push(`revision ${revision}: two messages of one group are in flight: ${flights.join(", ")}`);
  }
  for (const id of accepted) if (!places.has(id)) faults.push(`message ${id} was accepted, but never stored`);
  for (const id of acknowledged) if (!gone.has(id)) faults.push(`message ${id} was acknowledged, but still exists`);
  return faults;
}

/**
 * Checks that a worker always takes the first visible message of its group, ordered by priority and then by age. Messages without a group
 * are treated as one group.
 */
export function checkOrder(history: readonly Revision[]): string[] {
  const faults: string[] = [];
  const visible = new Map<string, string | null>();
  for (const { revision, events } of history) {
    const isTaken = events.some(isTaking);
    for (const { type, kv } of events) {
      const item = kv.key.startsWith(`${PREFIX}i/`) ? itemIn(kv.key) : undefined;
      if (item === undefined) continue;
      if (type === "put") visible.set(kv.key, item.group);
      else visible.delete(kv.key);
      if (type === "put" || !isTaken) continue;
      const before = [...visible].find(([key, group]) => group === item.group && key < kv.key);
      if (before !== undefined) faults.push(`revision ${revision}: ${kv.key} was taken before ${before[0]}`);
    }
  }
  return faults;
}

/** Checks that no message is taken while the gate is closed, and that it opens only after its condition was met since it was closed. */
function checkGate(history: readonly Revision[]): string[] {
  const faults: string[] = [];
  const there = new Set<string>();
  const under = (prefix: string): number => [...there].filter((key) => key.startsWith(prefix) && !key.endsWith("/.left")).length;
  let shut: Gate | undefined;
  let hasHeld = false;
  for (const { revision, events } of history) {
    for (const { type, kv } of events) {
      if (shut !== undefined && type === "put" && kv.key.startsWith(`${PREFIX}f/`) && events.some(isTaking)) {
        faults.push(`revision ${revision}: ${kv.key} was taken while the gate was closed`);
      }
      if (kv.key === CONDITION) {
        const gate = type === "put" ? gateIn(kv.value) : undefined;
        if (shut !== undefined && gate?.open && !hasHeld) faults.push(`${revision}: ${JSON.stringify(shut)} opens`);
        shut = gate === undefined || gate.open ? undefined : gate;
        hasHeld = false;
      }
      if (type === "put") there.add(kv.key);
      else there.delete(kv.key);
    }
    if (shut?.kind === "size") hasHeld ||= under(`${PREFIX}i/`) >= shut.size;
    if (shut?.kind === "has") hasHeld ||= under(`${PREFIX}n/${shut.item}`) > 0;
    if (shut?.kind === "members") hasHeld ||= under(`/quorate/groups/${shut.group}/`) >= shut.size;
  }
  return faults;
}

/** Whether a change takes a message. Extending the time of a message in flight does not count. */
function isTaking({ type, kv }: Revision["events"][number]): boolean {
  return type === "delete" && kv.key.startsWith(`${PREFIX}i/`);
}
