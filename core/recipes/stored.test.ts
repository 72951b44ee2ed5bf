import { afterEach, beforeEach, expect, test } from "vitest";
import { RecipeLab } from "../../test/support/recipes/recipe-lab.ts";
import { ascii } from "../bytes/bytes.ts";
import type { RecipeContext } from "./client-port.ts";
import { configSchema, publishConfig } from "./config/config.ts";
import { readGroup } from "./registry/groups.ts";
import { limitRule } from "./counters/limit.ts";
import { enterRendezvous } from "./locks/rendezvous.ts";
import { putOp, txnOf } from "./requests.ts";
import { listSchedules, putSchedule } from "./queues/schedule.ts";
import { fireSchedules } from "./queues/schedule-firing.ts";
import { acquirePermits, semaphoreState } from "./locks/semaphore.ts";
import { publish, readRetention } from "./queues/topic.ts";

let lab: RecipeLab;
let context: RecipeContext;
beforeEach(async () => {
  lab = await RecipeLab.start();
  ({ context } = lab.client());
});
afterEach(() => lab.close());

const write = (key: string, value: string) => lab.run(context.store.txn(txnOf([], [putOp(ascii(key), ascii(value))])));

const USES: readonly (readonly [key: string, use: () => Promise<unknown>])[] = [
  ["/quorate/config/x/.schema", () => configSchema(context, "x")],
  ["/quorate/config/x/.schema", () => publishConfig(context, "x", [{ key: "a", value: ascii("1") }], { check: () => null })],
  ["/quorate/limits/x/.rule", () => limitRule(context, "x")],
  ["/quorate/rendezvous/x/gen", () => enterRendezvous(context, "x", 2)],
  ["/quorate/sem/x/limit", () => semaphoreState(context, "x")],
  ["/quorate/sem/x/limit", () => acquirePermits(context, "x")],
  ["/quorate/topics/x/retention", () => readRetention(context, "x")],
  ["/quorate/topics/x/retention", () => publish(context, "x", ascii("event"))],
];

test.each(USES)("a value in %s that no recipe has written is reported with the key", async (key, use) => {
  for (const value of ["null", '{"a":', "", "[]", "more"]) {
    await write(key, value);
    await expect(lab.run(use())).rejects.toMatchObject({ reason: "conflict", details: { key } });
  }
});

test("a hand-written limit with a trailing newline is accepted", async () => {
  await write("/quorate/sem/x/limit", "2\n");
  await lab.run(acquirePermits(context, "x", { permits: 2 }));
  expect(await lab.run(semaphoreState(context, "x"))).toMatchObject({ limit: 2, available: 0 });
});

test("a schedule that was written by hand stops no other", async () => {
  for (const name of ["%zz", "a"])
    await write(`/quorate/schedules/${name}`, name === "a" ? "{}" : '{"queue":"q","body":"","everyMs":1000}');
  await lab.run(putSchedule(context, "good", { everyMs: 1_000, queue: "q", body: "", catchUp: "none" }));
  const next = (_: unknown, after: number) => after + 1_000;
  const first = await lab.run(fireSchedules(context, next));
  expect(first).toBeGreaterThan(context.host.clockMs());
  const problems = (await lab.run(listSchedules(context))).map(({ name, problem }) => [name, problem]);
  expect(problems).toEqual([
    ["%zz", "written by another program"],
    ["a", "written by another program"],
    ["good", null],
  ]);
});

test("a value that is nested too deeply for a reply hides no other entry", async () => {
  const deep = `{"a":${"[".repeat(5_000)}${"]".repeat(5_000)}}`;
  for (const kind of ["groups", "schedules"]) await write(`/quorate/${kind}/x${kind === "groups" ? "/a" : ""}`, deep);
  await write("/quorate/groups/x/b", "{}");
  expect((await lab.run(readGroup(context, "x"))).members.map(({ id }) => id)).toEqual(["b"]);
  expect(JSON.stringify(await lab.run(listSchedules(context)))).toContain("written by another program");
});
