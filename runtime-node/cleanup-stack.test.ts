import { expect, test } from "vitest";
import { CleanupStack } from "./cleanup-stack.ts";

test("steps run once, in reverse order, even after one has failed", async () => {
  const [stack, done] = [new CleanupStack(), [] as string[]];
  stack.defer(() => done.push("storage"));
  stack.defer(() => Promise.reject(new Error("failed")));
  stack.defer(() => Promise.resolve().then(() => done.push("listener")));
  await Promise.all([stack.close(), stack.close()].map((closing) => expect(closing).rejects.toThrow("failed")));
  expect(done).toEqual(["listener", "storage"]);
});
