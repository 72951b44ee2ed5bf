import { afterEach, beforeEach, expect, test } from "vitest";
import { RecipeLab } from "../../../test/support/recipes/recipe-lab.ts";
import { deleteCounter, readCounter, setCounter } from "./counter.ts";

let lab: RecipeLab;
beforeEach(async () => {
  lab = await RecipeLab.start();
});
afterEach(() => lab.close());

test("a counter is set only if it has not changed, and can be deleted", async () => {
  const { context } = lab.client();
  const { revision } = await lab.run(setCounter(context, "c", 5n, 0));
  await expect(lab.run(setCounter(context, "c", 6n, 0))).rejects.toMatchObject({ reason: "conflict" });
  expect((await lab.run(setCounter(context, "c", 6n, revision))).value).toBe(6n);
  await lab.run(deleteCounter(context, "c"));
  expect(await lab.run(readCounter(context, "c"))).toMatchObject({ value: 0n, modRevision: 0 });
});
