import { afterEach, beforeEach, expect, test } from "vitest";
import { withEachFault } from "../../../test/support/recipes/each-fault.ts";
import { RecipeLab } from "../../../test/support/recipes/recipe-lab.ts";
import { deleteCounter, readCounter, setCounter } from "./counter.ts";

let lab: RecipeLab;
beforeEach(async () => {
  lab = await RecipeLab.start();
});
afterEach(() => lab.close());

test("a counter is set once, even if the response is lost", async () => {
  await withEachFault(
    async (one, { context }) => {
      const set = await one.run(setCounter(context, "c", 5n, 0));
      return [set.value, (await one.run(setCounter(context, "c", 6n, set.revision))).value];
    },
    (values) => expect(values).toEqual([5n, 6n]),
  );
});

test("if two clients set a counter to the same value with the same condition, only one succeeds", async () => {
  const [mine, other] = [lab.client(), lab.client()];
  // The first transaction is lost before it is carried out; before the second one, another client sets the counter.
  let tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "lose-request" : "none");
  const setting = setCounter(mine.context, "same", 5n, 0);
  await lab.run(setCounter(other.context, "same", 5n, 0));
  await expect(lab.run(setting)).rejects.toMatchObject({ reason: "conflict" });
});

test("setting a counter succeeds even if another client sets it afterwards, and a late attempt changes nothing", async () => {
  const [mine, other] = [lab.client(), lab.client()];
  let tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "lose-reply" : "none");
  const setting = setCounter(mine.context, "told", 5n, 0);
  await lab.advance(1);
  await lab.run(setCounter(other.context, "told", 6n));
  expect((await lab.run(setting)).value).toBe(5n);
  tries = 0;
  mine.fault = ({ kind }) => (kind === "txn" && tries++ === 0 ? "late" : "none");
  await lab.run(setCounter(mine.context, "told", 7n));
  await lab.run(setCounter(mine.context, "told", 8n));
  await lab.advance(10_000);
  expect((await lab.run(readCounter(mine.context, "told"))).value).toBe(8n);
});

test("a counter is set only if it has not changed, and can be deleted", async () => {
  const { context } = lab.client();
  const { revision } = await lab.run(setCounter(context, "c", 5n, 0));
  await expect(lab.run(setCounter(context, "c", 6n, 0))).rejects.toMatchObject({ reason: "conflict" });
  expect((await lab.run(setCounter(context, "c", 6n, revision))).value).toBe(6n);
  await lab.run(deleteCounter(context, "c"));
  expect(await lab.run(readCounter(context, "c"))).toMatchObject({ value: 0n, modRevision: 0 });
});
