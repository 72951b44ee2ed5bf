import { expect, test, vi } from "vitest";
import { TestStore } from "./test-store.ts";

test("an idle store skips the time between its deadlines", async () => {
  await using store = await TestStore.start();
  const { network } = store.client();
  const put = (path: string, body: object) =>
    store.run(network.fetch(`http://store.test/v1/${path}`, { method: "PUT", body: JSON.stringify(body) }));
  const seconds: number[] = [];
  const receive = (): Response => (seconds.push(Math.floor(store.time.now / 1_000)), new Response());
  store.serve("https://app.test", receive);
  const target = { url: "https://app.test/" };
  await put("kv/a?ttl=30m", {});
  await put("subscriptions/expiry", { source: { prefix: "a" }, target });
  await put("schedules/report", { cron: "0 20 * * *", queue: "reports", target });
  using steps = vi.spyOn(store.time, "settle");
  await store.advance(86_400_000);
  expect(seconds).toEqual([30 * 60, 20 * 3_600]);
  expect(steps.mock.calls.length).toBeLessThan(1_000);
});
