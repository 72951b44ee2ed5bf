/** A warning is printed once for all clients, so this test needs a file in which no other call has caused it. */
import { expect, test, vi } from "vitest";
import { TestStore } from "../../../testing/test-store.ts";
import { type AcquireOptions, Session, acquireLock } from "../../../client/all.ts";

test("a call that waits without a timeout for a lock of its own session warns once", async () => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  await using store = await TestStore.start();
  const { q } = store.client();
  const session = await store.run(Session.open(q));
  const acquireTwice = async (name: string, options?: AcquireOptions): Promise<void> => {
    const first = await acquireLock(q, name, { session });
    const [second] = await Promise.all([acquireLock(q, name, { ...options, session }), first.release()]);
    await second.release();
  };

  await store.run(acquireTwice("bounded", { wait: "10s" }));
  expect(warn).not.toHaveBeenCalled();
  for (const name of ["a", "b"]) await store.run(acquireTwice(name));
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/^quorate: session already uses "a".*hold\.reenter\(\)/)]]);
});
