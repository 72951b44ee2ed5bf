/** An idempotency key covers the headers that change the effect of a write. */
import { expect, test } from "vitest";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const KEY = { "idempotency-key": "order-17" };
const TXN = { success: [{ op: "append", prefix: "t/", value: "1" }] };
const PUT_KEY = ["PUT", "/v1/kv/a?ttl=1h", "1"] as const;
const DELETE_KEY = ["DELETE", "/v1/kv/a", undefined] as const;
const POST_TXN = ["POST", "/v1/txn", TXN] as const;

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

test.each([PUT_KEY, DELETE_KEY, POST_TXN])("%s %s with the receipt of another message is refused", (method, path, body) =>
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

test.each([PUT_KEY, POST_TXN])("a content type without an effect does not distinguish %s %s", (method, path, body) =>
  V1Cluster.run(async (cluster) => {
    for (const type of ["application/octet-stream", method === "PUT" ? "application/x-www-form-urlencoded" : "application/json"])
      expect((await cluster.request(method, path, body, { ...KEY, "content-type": type })(0)).ok).toBe(true);
  }),
);
