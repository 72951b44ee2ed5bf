/** Options that a call does not know, as programs without type checks can pass them. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type FullClient, defineJobs, enqueue, job, text } from "../../../client/all.ts";
import { EMPTY } from "../../../core/bytes/bytes.ts";
import { exclusive, idempotent } from "../../../quorate-client/hono/hono.ts";
import type { TestStore } from "../../../testing/test-store.ts";
import { startTestStore } from "../../helpers/deployed-test-store.ts";

let store: TestStore;
let q: FullClient;
beforeAll(async () => {
  store = await startTestStore({ allow: ["queues:c:manage"] });
  ({ q } = store.client());
});
afterAll(() => store[Symbol.asyncDispose]());

async function nack(options: object): Promise<void> {
  await q.queue("returned").put("");
  const [message] = await q.queue("returned").take();
  await message!.nack(options);
}

test.each<[string, string, (options: object) => unknown]>([
  ["job.enqueue", "runAt", (options) => defineJobs({ ignoring: job({}, String) }, { client: q }).ignoring.enqueue(undefined, options)],
  ["queue.put", "ttl", (options) => q.queue("a").put("", options)],
  ["txn.enqueue", "idempotencyKey", (options) => q.txn().enqueue(q.queue("a"), "", options).commit()],
  ["enqueue", "key", (options) => enqueue(q, "a", [EMPTY], options)],
  ["nack", "retry", nack],
  ["publish", "group", (options) => q.topic("a", text).publish("", options)],
  ["lock", "retries", (options) => q.withLock("a", options, async () => {})],
  ["lock", "permits", (options) => q.withLock("a", options, async () => {})],
  ["session", "timeout", (options) => q.session(options)],
  ["keys.get", "revision", (options) => q.kv.get("a", options)],
  ["keys.put", "session", (options) => q.kv.put("a", "", options)],
  ["keys.update", "lease", (options) => q.kv.update("a", () => "", options)],
  ["keys.delete", "prefix", (options) => q.kv.delete("a", options)],
  ["keys.all", "after", (options) => q.keys("a").all(options)],
  ["keys.watch", "from", (options) => q.keys("a").watch(options).next()],
  ["nearCache", "signal", (options) => q.nearCache(q.keys("a"), options)],
  ["txn.put", "ifRevision", (options) => q.txn().put("a", "", options)],
  ["txn.append", "ttl", (options) => q.txn().append("a", "", options)],
  ["queue", "maxDeliveries", (options) => q.queue("c", options)],
  ["queue.configure", "maxLenght", (options) => q.queue("c").configure(options)],
  ["take", "limit", (options) => q.queue("c").take(options)],
  ["consume", "batch", (options) => q.queue("c").consume(async () => {}, { ...options, signal: AbortSignal.abort() })],
  ["drain", "max", (options) => q.queue("c").drain(String, options)],
  ["exclusive", "owner", (options) => exclusive(q, "a", options)],
  ["idempotent", "header", (options) => idempotent(q, { ...options, owner: () => "ada" })],
  ["counter", "min", (options) => (q as unknown as { counter(name: string, more: object): unknown }).counter("a", options)],
  ["job", "overlap", (options) => job(options, String)],
])("%s warns once that it ignores %s", async (_, option, call) => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  for (const _time of [1, 2]) await store.run(Promise.resolve(call({ [option]: 5_000 })));
  expect(warn.mock.calls.flat().filter((line) => /ignores/.test(line))).toEqual([
    expect.stringContaining(`ignores the option "${option}"`),
  ]);
});

test("known and undefined options cause no warning", async () => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  const { signal } = new AbortController();
  const options = { delay: "1m", priority: 1, group: "g", itemName: "i", idempotencyKey: "k", signal, other: undefined };
  await store.run(q.queue("b").put("", options));
  expect(warn).not.toHaveBeenCalled();
});

test("a put refuses a lease that is no session, instead of writing a key that never expires", async () => {
  const unawaited = q.session();
  await expect(q.kv.put("temporary", "", { lease: unawaited as never })).rejects.toThrow("lease must be a session");
  await (await unawaited)[Symbol.asyncDispose]();
});
