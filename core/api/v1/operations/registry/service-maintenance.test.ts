import { afterEach, beforeEach, expect, test } from "vitest";
import { startTestStore } from "../../../../../test/helpers/deployed-test-store.ts";
import type { TestClient, TestStore } from "../../../../../testing/test-store.ts";
import { listMarks, setMaintenance } from "../../../../recipes/registry/maintenance.ts";
import { serviceTarget } from "../../../../recipes/registry/registration.ts";
import { registerEntry } from "../../../../recipes/registry/register-entry.ts";

const INFO = { address: "a" };
const KEY = "/quorate/services/shop/one";

let store: TestStore;
let q: TestClient["q"];
beforeEach(async () => {
  store = await startTestStore({ probe: () => "HTTP 500" });
  ({ q } = store.client());
});
afterEach(() => store[Symbol.asyncDispose]());

async function send(method: string, path: string, body?: object): Promise<number> {
  const init = { method, headers: { "quorate-secret": "s" }, ...(body && { body: JSON.stringify(body) }) };
  return (await store.client().network.fetch(`http://store/v1/services/shop/one${path}`, init)).status;
}
const mark = () => store.run(send("PUT", "/maintenance"));
const unmark = () => store.run(send("DELETE", "/maintenance"));
const listed = () => store.run(q.services.list("shop"));
const statuses = async () => (await listed()).map(({ status }) => status);
const states = async () => (await store.run(listMarks(q))).map(({ state }) => state);

test("the mark survives heartbeats, updates and a restart, and its end shows the latest status", async () => {
  const first = await store.run(q.services.register("shop", "one", INFO));
  expect([await mark(), await mark()]).toEqual([204, 204]);
  await store.advance(60_000);
  await store.run(first.update({ status: "passing", port: 1 }));
  expect(await statuses()).toEqual(["draining"]);
  await store.run(first.drain("1s"));
  expect(await states()).toEqual(["absent"]);
  await store.run(q.services.register("shop", "one", { ...INFO, status: "warning" }));
  // Releases before 0.7 read only this.
  expect(store.keys()[KEY]).toContain('"status":"draining"');
  await unmark();
  expect([await statuses(), await states()]).toEqual([["warning"], []]);
});

test("it survives expiry, checks and changes over HTTP, and a renewal writes nothing", async () => {
  const register = () => store.run(send("PUT", "", { ...INFO, check: { url: "http://a/", failAfter: 1 } }));
  await register();
  await mark();
  await store.advance(60_000);
  expect(await listed()).toEqual([]);
  await register();
  await store.advance(5_000);
  const before = await listed();
  await register();
  expect(await listed()).toEqual(before);
  await store.run(send("PATCH", "", { status: "warning" }));
  expect(await listed()).toMatchObject([{ status: "draining", maintenance: { reported: "warning" } }]);
  await unmark();
  expect(await statuses()).toEqual(["critical"]);
});

test("a drain does not remove a marked instance that has restarted meanwhile", async () => {
  await store.run(send("PUT", "", INFO));
  await mark();
  const drained = send("DELETE", "?drain=5s");
  await store.advance(1_000);
  await store.run(send("PUT", "", INFO));
  await store.run(drained);
  expect(await statuses()).toEqual(["draining"]);
});

test("an unknown ID is refused, and an overwritten instance is reported and can be marked again", async () => {
  expect(await mark()).toBe(404);
  for (const expected of [[], ["overwritten"]]) {
    await store.run(q.kv.put(KEY, JSON.stringify(INFO)));
    expect(await states()).toEqual(expected);
    await mark();
    expect(await states()).toEqual(["applied"]);
  }
});

test("a registration notices that the mark was removed after it was read", async () => {
  await store.run(send("PUT", "", INFO));
  await mark();
  await store.run(send("DELETE", ""));
  const late = store.client().q;
  late.store.txn = async (request) => {
    await setMaintenance(q, { name: "shop", id: "one" }, false);
    return q.store.txn(request);
  };
  await store.run(registerEntry(late, { ...serviceTarget("shop", "one"), secret: "s" }, INFO, "0"));
  expect(await statuses()).toEqual(["passing"]);
});
