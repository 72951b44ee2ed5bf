/** What configuration requests read and leave behind. */
import { expect, test, vi } from "vitest";
import { ascii } from "../../../core/bytes/bytes.ts";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import { MemberStore } from "../../../core/local-store/member-store.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const VALUES = Object.fromEntries(Array.from({ length: 50 }, (_, n) => [`db/k${n}`, n]));

/** The status of a request, and the number of keys that it reads. */
async function measured(send: () => Promise<Response>): Promise<[status: number, keys: number]> {
  using range = vi.spyOn(MemberStore.prototype, "range");
  using txn = vi.spyOn(MemberStore.prototype, "txn");
  const { status } = await send();
  const ranges = range.mock.settledResults.flatMap((one) => (one.type === "fulfilled" ? [one.value] : []));
  const nested = txn.mock.settledResults.flatMap((one) => (one.type === "fulfilled" ? one.value.responses : []));
  return [status, [...ranges, ...nested].reduce((sum, one) => sum + ("kvs" in one ? one.kvs.length : 0), 0)];
}

test("a poll for unchanged values does not read them, and sees every change", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PATCH", "/v1/config/app", { set: VALUES })(0);
    const poll = async () => {
      const etag = (await cluster.request("GET", "/v1/config/app")(1)).headers.get("etag")!;
      return () => measured(() => cluster.request("GET", "/v1/config/app", undefined, { "if-none-match": etag })(1));
    };
    let again = await poll();
    expect(await again()).toEqual([304, 1]);
    await cluster.request("PUT", "/v1/config/other/a", "1")(0);
    expect(await again()).toEqual([304, 1]);
    for (const [method, key, body] of [
      ["PUT", "new", "1"],
      ["DELETE", "db%2Fk1"],
    ] as const) {
      for (const isCompacted of [false, true]) {
        await cluster.request("PUT", "/v1/config/app/db%2Fk1", "2")(0);
        again = await poll();
        await cluster.request(method, `/v1/config/app/${key}`, body)(0);
        if (isCompacted) await cluster.sync().then(() => cluster.lab.compact());
        expect((await again())[0]).toBe(200);
      }
    }
  }));

test.each(["d", "db", "db/", "db/k", "db/k1x", "x".repeat(256), "é".repeat(128)])("the missing value %s reads no other", (key) =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PATCH", "/v1/config/app", { set: VALUES })(0);
    expect(await measured(() => cluster.request("GET", `/v1/config/app/${encodeURIComponent(key)}`)(0))).toEqual([404, 0]);
  }),
);

test.each([
  ["abc", "%61bc"],
  ["a-z", "a%2d%7A"],
  ["a b", "a b"],
  ["a/b", "a%2fb"],
  ["é", "%c3%A9"],
  ["😀!", "%F0%9f%98%80!"],
  [".x", "%2Ex"],
  ["100%", "100%"],
  ["x".repeat(100), `${"x".repeat(99)}%78`],
])("the value %s is found under the key %s", (name, segment) =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PUT", `/v1/kv/${encodeURIComponent(`/quorate/config/app/${segment}`)}`, "7")(0);
    expect(await (await cluster.request("GET", `/v1/config/app/${encodeURIComponent(name)}`)(0)).text()).toBe("7");
  }),
);

test.each([
  ["without a key", (): Record<string, string> => ({})],
  ["with a request ID", (n: number) => ({ "idempotency-key": REQUEST_ID_PREFIX + `${n}`.repeat(24) })],
])("publishing a value and setting a counter %s write only their own keys", (_, headersOf) =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PUT", "/v1/config/app/a", "1", headersOf(1))(0);
    await cluster.request("PUT", "/v1/counters/c", { value: 1 }, headersOf(2))(0);
    const { kvs } = cluster.members[0]!.store.range(readOf(keysUnder(ascii("/"))));
    expect([kvs.map(({ key }) => key), cluster.lab.leases()]).toEqual([
      ["/quorate/config/app/a", "/quorate/counters/c", expect.stringMatching(/^\/quorate\/publications\/app\//)],
      [],
    ]);
  }),
);
