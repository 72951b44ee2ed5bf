/** A rollout that nothing reports is not confirmed in silence. */
import { expect, onTestFinished, test } from "vitest";
import { acknowledgeConfig } from "../../core/recipes/config/rollout.ts";
import { startTestStore } from "../../test/helpers/deployed-test-store.ts";
import { setLogger } from "../all.ts";

test("whenRolledOut warns if no consumer has reported, and only then", async () => {
  const store = await startTestStore();
  const warnings: string[] = [];
  setLogger({ warn: (line) => warnings.push(line), info: () => {} });
  onTestFinished(async () => {
    setLogger(undefined);
    await store[Symbol.asyncDispose]();
  });
  const { q } = store.client();
  const revision = await store.run(q.config("gateway").set("greeting", "hello"));
  expect(await store.run(q.config("gateway").whenRolledOut(revision))).not.toBeNull();
  expect(warnings).toEqual([expect.stringContaining("gateway: no consumer has reported")]);
  await store.run(acknowledgeConfig(q, "gateway", "one", revision));
  await store.run(q.config("gateway").whenRolledOut(revision));
  expect(warnings).toHaveLength(1);
});
