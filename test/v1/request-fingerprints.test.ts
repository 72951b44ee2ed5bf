/** An idempotency key covers the headers that change the effect of a write, and records of releases before 0.4 are still recognised. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import type { SeenFacts } from "../../core/replica/member-facts.ts";
import { V1Cluster } from "../helpers/v1-cluster.ts";

const KEY = { "idempotency-key": "order-17" };
const TXN = { success: [{ op: "append", prefix: "t/", value: "1" }] };
const WRITES = [
  ["PUT", "/v1/kv/a?ttl=1h", "1"],
  ["POST", "/v1/kv/a/", "1"],
  ["DELETE", "/v1/kv/a", undefined],
  ["POST", "/v1/txn", TXN],
  ["POST", "/v1/batch", { txns: [TXN, TXN] }],
  ["DELETE", "/v1/queues/q/dead", undefined],
] as const;

test.each([
  ["if-match", '"1"'],
  ["if-none-match", "*"],
  ["quorate-guard", "gone@1"],
  ["content-type", "text/html"],
])("a put that adds or drops %s is a different request", (name, value) =>
  V1Cluster.run(async (cluster) => {
    const put = async (key: string, headers = {}): Promise<number> =>
      (await cluster.request("PUT", `/v1/kv/${key}`, "1", { "idempotency-key": key, ...headers })(1)).status;
    const header = { [name]: value };
    expect([await put("a"), await put("a", header), await put("a")]).toEqual([201, 422, 201]);
    const first = await put("b", header);
    expect([await put("b"), await put("b", header)]).toEqual([422, first]);
  }),
);

test.each([WRITES[0], WRITES[2], WRITES[3]])("%s %s with the receipt of another message is refused", (method, path, body) =>
  V1Cluster.run(async (cluster) => {
    const statuses: number[] = [];
    for (const job of ["a", "b"]) {
      await cluster.request("POST", "/v1/queues/q", job)(0);
      const [{ receipt }] = (await (await cluster.request("POST", "/v1/queues/q/take?visibility=1h")(0)).json()) as [{ receipt: string }];
      statuses.push((await cluster.request(method, path, body, { ...KEY, "quorate-ack": receipt })(0)).status);
    }
    expect(statuses).toEqual([method === "PUT" ? 201 : 200, 422]);
  }),
);

test.each([WRITES[0], WRITES[3]])("a content type without an effect does not distinguish %s %s", (method, path, body) =>
  V1Cluster.run(async (cluster) => {
    for (const type of ["application/octet-stream", method === "PUT" ? "application/x-www-form-urlencoded" : "application/json"])
      expect((await cluster.request(method, path, body, { ...KEY, "content-type": type })(0)).ok).toBe(true);
  }),
);

const EARLIER = {} as SeenFacts;
const UPGRADED = { fingerprintsHeaders: true } as SeenFacts;
const sha256 = (text: string): Buffer => createHash("sha256").update(text).digest();

test("writes have the fingerprint of releases before 0.4 until all members are upgraded", () =>
  V1Cluster.run(
    async (cluster) => {
      const put = async (key: string, headers = {}): Promise<number> =>
        (await cluster.request("PUT", `/v1/kv/${key}`, "1", { "idempotency-key": key, ...headers })(0)).status;
      cluster.facts = EARLIER;
      await put("a", { "if-none-match": "*" });
      const session = { client: `once ${sha256("\na").toString("base64")}`, sequence: 1 + sha256("PUT\n/v1/kv/a\n\n1").readUIntBE(0, 6) };
      expect(cluster.members[0]!.store.recorded!(session)).toMatchObject({ ok: true });
      cluster.facts = UPGRADED;
      await cluster.time.sleep(5_000);
      expect([await put("b"), await put("b", { "if-none-match": "*" })]).toEqual([201, 422]);
    },
    { isOpen: true },
  ));

test.each(WRITES)("a repeat of %s %s is recognised by a member that prefers the other fingerprint", (method, path, body) =>
  V1Cluster.run(async (cluster) => {
    const send = async (key: string, member: number): Promise<unknown> => {
      cluster.facts = member === 0 ? EARLIER : UPGRADED;
      const reply = await cluster.request(method, path, body, { "idempotency-key": key })(member);
      expect(reply.ok).toBe(true);
      return reply.json();
    };
    expect(await send("a", 0)).toEqual(await send("a", 1));
    expect(await send("b", 1)).toEqual(await send("b", 0));
  }),
);
