/** A watch without events keeps up with the store's revision. */
import { expect, test } from "vitest";
import { startTestStore } from "../helpers/deployed-test-store.ts";

test("a quiet watch gets no reset when it reconnects after a compaction", async ({ onTestFinished }) => {
  const store = await startTestStore();
  onTestFinished(() => store[Symbol.asyncDispose]());
  const { q, network } = store.client();
  const steps = q.kv.under("quiet/").watch();
  await store.run(steps.next());
  const next = steps.next();
  for (const value of ["1", "2", "3"]) await store.run(q.kv.put("other", value));
  await store.advance(65_000);
  await store.compact();
  network.breakConnections();
  await store.advance(2_000);
  await store.run(q.kv.put("quiet/a", "1"));
  expect((await store.run(next)).value).toMatchObject({ kind: "changes" });
  await steps.return();
});
