/** Operations that free space must work in a full store. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { readPublications } from "./config/publications.ts";
import { type LabClient, RecipeLab } from "../../test/support/recipes/recipe-lab.ts";
import { ascii } from "../bytes/bytes.ts";
import type { RecipeContext } from "./client-port.ts";
import { closeBarrier, openBarrier } from "./locks/barrier.ts";
import { publishConfig, readConfig } from "./config/config.ts";
import { Membership } from "../../client/registry/membership.ts";
import { acquireLock, breakLock, lockState } from "./locks/lock.ts";
import { enqueue } from "./queues/queue.ts";
import { acknowledge, extendMessage, rejectMessage } from "./queues/queue-flight.ts";
import { readGate, setGate } from "./queues/queue-gate.ts";
import { purgeDead, queueState, redriveDead } from "./queues/queue-state.ts";
import { takeMessages } from "./queues/queue-take.ts";
import { acquirePermits, semaphoreState } from "./locks/semaphore.ts";
import { registerService } from "../../client/registry/services.ts";
import { listServices } from "./registry/services.ts";
import { deleteCursor, moveCursor, publish } from "./queues/topic.ts";

const QUOTA_BYTES = 400_000;
const BODY = ascii("x".repeat(20_000));

let lab: RecipeLab;
let client: LabClient;
let context: RecipeContext;
beforeEach(async () => {
  lab = await RecipeLab.start();
  lab.quotaBytes = QUOTA_BYTES;
  client = lab.client();
  ({ context } = client);
});
afterEach(() => lab.close());

const isRefused = (work: Promise<unknown>) => expect(lab.run(work)).rejects.toMatchObject({ reason: "noSpace" });

/** Adds messages to the queue `q` until one is refused. @returns their number */
async function fill(): Promise<number> {
  for (let count = 0; ; count++) {
    try {
      await lab.run(enqueue(context, "q", [BODY]));
    } catch (error) {
      expect(error).toMatchObject({ reason: "noSpace" });
      return count;
    }
  }
}

test("a full queue can be emptied, whatever happens to its messages", async () => {
  const count = await fill();
  const take = async () => (await lab.run(takeMessages(context, "q", { visibilityMs: 5_000, consumer: "a worker" }))).messages[0]!;
  await lab.run(rejectMessage(context, "q", (await take()).receipt!, { delayMs: 0 }));
  await lab.run(rejectMessage(context, "q", (await take()).receipt!, { dead: true }));
  expect(await lab.run(redriveDead(context, "q"))).toBe(1);
  await lab.run(rejectMessage(context, "q", (await take()).receipt!, { dead: true }));
  expect(await lab.run(purgeDead(context, "q"))).toBe(1);
  await take(); // and forget it: it is delivered again
  await lab.advance(5_001);
  for (let left = count - 1; left > 0; left--) {
    const receipt = await lab.run(extendMessage(context, "q", (await take()).receipt!, 10_000));
    await lab.run(acknowledge(context, "q", receipt));
  }
  expect(await lab.run(queueState(context, "q"))).toMatchObject({ visible: 0, delayed: 0, inFlight: 0, dead: 0 });
  await lab.advance(15_000);
  expect(await fill()).toBe(count);
});

test("messages of groups, and of queues with a condition, can be taken as well", async () => {
  await lab.run(setGate(context, "gated", { kind: "size", size: 1, mode: "cycle", open: false }));
  await lab.run(enqueue(context, "gated", [BODY], { group: "g" }));
  await fill();
  const [message] = (await lab.run(takeMessages(context, "gated"))).messages;
  await lab.run(acknowledge(context, "gated", message!.receipt!));
  expect(await lab.run(readGate(context, "gated"))).toMatchObject({ open: false });
});

test("locks, permits, memberships and registrations can be released", async () => {
  const lock = await lab.run(acquireLock(context, "l"));
  await lab.run(acquireLock(lab.client().context, "broken"));
  const permit = await lab.run(acquirePermits(context, "s", { limit: 2 }));
  const member = await lab.run(Membership.join(context, "g", null));
  const service = await lab.run(registerService(context, "web", "1", { address: "10.0.0.1" }));
  await lab.run(closeBarrier(context, "b"));
  const event = await lab.run(publish(context, "t", ascii("event")));
  const cursor = await lab.run(moveCursor(context, "t", "reader", 0, { modRevision: 0 }));
  await fill();
  await isRefused(acquireLock(context, "another"));
  await lab.run(lock.release());
  await lab.run(breakLock(context, "broken"));
  await lab.run(permit.release());
  await lab.run(member.leave());
  await lab.run(service.drain("1s"));
  await lab.run(openBarrier(context, "b"));
  await lab.run(moveCursor(context, "t", "reader", event, cursor));
  await lab.run(deleteCursor(context, "t", "reader"));
  expect((await lab.run(lockState(context, "l"))).holder).toBeNull();
  expect((await lab.run(semaphoreState(context, "s"))).holders).toEqual([]);
  expect((await lab.run(listServices(context, "web"))).instances).toEqual([]);
});

test("values of a configuration can be deleted, also by the first client that writes within an hour", async () => {
  await lab.run(publishConfig(context, "app", [{ key: "a", value: ascii("1") }]));
  await fill();
  await lab.advance(2 * 3_600_000);
  await lab.run(publishConfig(lab.client().context, "app", [{ key: "a", value: null }]));
  expect((await lab.run(readConfig(context, "app"))).entries.size).toBe(0);
});

test("a configuration can be changed without a record, and a deletion frees its publications too", async () => {
  const keeper = { context, isFull: async () => true };
  const publish = (key: string, value: ReturnType<typeof ascii> | null, options = {}) =>
    publishConfig(context, "app", [{ key, value }], options);
  for (const key of ["a", "b"]) await lab.run(publish(key, ascii("1")));
  await fill();
  await isRefused(publish("a", ascii("2")));
  await lab.run(publish("a", ascii("2"), { keeper }));
  expect(await lab.run(readPublications(context, "app"))).toHaveLength(2);
  await lab.run(publish("b", null, { keeper }));
  expect(await lab.run(readPublications(context, "app"))).toEqual([]);
});
