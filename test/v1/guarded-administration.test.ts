/** A former holder's guard also stops operations that write as root, or without a transaction. */
import { expect, onTestFinished, test } from "vitest";
import { TestStore } from "../../testing/test-store.ts";
import { startTestStore } from "../helpers/deployed-test-store.ts";

/** Takes a lock, and returns functions that send requests with and without its guard. */
async function holding(store: TestStore) {
  onTestFinished(() => store[Symbol.asyncDispose]());
  const { network } = store.client();
  const send = async (method: string, path: string, body?: object, headers = {}): Promise<string> => {
    const init = { method, headers, ...(body && { body: JSON.stringify(body) }) };
    const response = await store.run(network.fetch(`http://store/v1/${path}`, init));
    return `${response.status} ${await store.run(response.text())}`;
  };
  const [, guard] = /"guard":"(.*?)"/.exec(await send("POST", "locks/deploy?id=1&ttl=1h"))!;
  return {
    send,
    guarded: (method: string, path: string, body?: object) => send(method, path, body, { "quorate-guard": guard }),
    release: () => send("DELETE", "locks/deploy/1"),
  };
}

const STALE = /^409 .*stale_holder/;

test("expired instances are removed only while the lock is held", async () => {
  const store = await startTestStore();
  const { send, guarded, release } = await holding(store);
  for (const name of ["first", "second"]) await send("PUT", `services/${name}/a?ttl=2s`, { address: "10.0.0.1" });
  await store.advance(4_000);
  expect(await guarded("DELETE", "expired-services/first")).toMatch(/^204/);
  await release();
  expect(await guarded("DELETE", "expired-services/second")).toMatch(STALE);
  expect((await send("GET", "expired-services")).match(/first|second/g)).toEqual(["second"]);
});

test("a schedule is paused and resumed only while the lock is held", async () => {
  const { send, guarded, release } = await holding(await startTestStore());
  await send("PUT", "schedules/nightly", { every: "1d", queue: "reports" });
  expect(await guarded("POST", "schedules/nightly/pause")).toMatch(/^204/);
  await release();
  expect(await guarded("POST", "schedules/nightly/resume")).toMatch(STALE);
  expect(await send("GET", "schedules/nightly")).toContain('"paused":true');
});

test("a former holder changes no role", async () => {
  const { send, guarded, release } = await holding(await TestStore.start());
  const [granted, other] = [{ allow: ["queues:a:put"] }, { allow: ["queues:b:put"] }];
  expect(await guarded("PUT", "roles/shop")).toMatch(/^200/);
  expect(await guarded("POST", "roles/shop/grant", granted)).toMatch(/^200/);
  await release();
  const late = [
    await guarded("PUT", "roles/other"),
    await guarded("POST", "roles/shop/grant", other),
    await guarded("POST", "roles/shop/revoke", granted),
  ];
  expect(late).toEqual(late.map(() => expect.stringMatching(STALE)));
  expect(await send("GET", "roles/shop")).toContain(JSON.stringify(granted));
});
