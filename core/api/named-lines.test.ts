import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { RecipeLab } from "../../test/helpers/recipe-lab.ts";
import { ascii } from "../bytes/bytes.ts";
import { errNoLeader } from "../errors.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { setQueue } from "../recipes/queues/queue-settings.ts";
import { enqueue } from "../recipes/queues/queue.ts";
import { enterRendezvous } from "../recipes/locks/rendezvous.ts";
import { isReadOnly } from "../store/mvcc/transaction.ts";
import { NamedLines } from "./named-lines.ts";
import { QueueTakes } from "./v1/operations/queues/queue-takes.ts";

test.each([1, 3])("%d at a time work under a name, in order, and other names do not wait", async (width) => {
  const lines = new NamedLines();
  const begun: string[] = [];
  let [running, most] = [0, 0];
  const work = async (n: number): Promise<void> => {
    begun.push(`a${n}`);
    most = Math.max(most, ++running);
    await setImmediate();
    running--;
    if (n === 1) throw new Error("the others go on");
  };
  const all = Promise.allSettled([0, 1, 2, 3, 4].map((n) => lines.run("a", () => work(n), { width })));
  await lines.run("b", () => Promise.resolve(begun.push("b")));
  await all;
  expect([most, begun.indexOf("b"), begun.filter((one) => one !== "b").join(), lines.size]).toEqual([width, width, "a0,a1,a2,a3,a4", 0]);
});

test("urgent work goes before those who wait", async () => {
  const lines = new NamedLines();
  const begun: number[] = [];
  await Promise.all([0, 1, 2].map((n) => lines.run("a", () => Promise.resolve(begun.push(n)), { isUrgent: n === 2 })));
  expect(begun).toEqual([0, 2, 1]);
});

test("without a leader, those who wait are refused with the first", async () => {
  const lines = new NamedLines();
  let begun = 0;
  const all = await Promise.allSettled([0, 1, 2].map(() => lines.run("a", () => (begun++, Promise.reject(errNoLeader())))));
  expect([begun, lines.size]).toEqual([1, 0]);
  expect(all).toMatchObject(Array.from({ length: 3 }, () => ({ reason: { reason: "noLeader" } })));
});

const takes = new QueueTakes();

test.each<[string, (context: RecipeContext, n: number) => Promise<unknown>]>([
  ["additions to a queue with a maximum", (context) => enqueue(context, "bounded", [ascii("message")])],
  ["takes of different users", (context, n) => takes.take(`user ${n}`, context, "full", {})],
  ["parties of a rendezvous", (context) => enterRendezvous(context, "r", 2)],
])("40 %s at once need few attempts", async (_, act) => {
  const lab = await RecipeLab.start();
  onTestFinished(() => lab.close());
  const client = lab.client();
  const context = { ...client.context, host: { ...client.context.host, inLine: new NamedLines().run } };
  await lab.run(setQueue(context, "bounded", { maxLength: 100 }));
  await lab.run(
    enqueue(
      context,
      "full",
      Array.from({ length: 40 }, () => ascii("message")),
    ),
  );
  client.latencyMs = () => 1;
  const txn = vi.spyOn(context.store, "txn");
  await lab.run(Promise.all(Array.from({ length: 40 }, (__, n) => act(context, n))));
  const attempts = txn.mock.calls.filter(([request]) => !isReadOnly(request)).length;
  expect(attempts).toBeGreaterThanOrEqual(40);
  expect(attempts).toBeLessThanOrEqual(80);
});
