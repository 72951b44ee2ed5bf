/** Recipes read local data before they write. A member that has missed a completed write must still answer as if it had seen it. */
import { describe, expect, test } from "vitest";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";
import { APP, signIn } from "../../support/access/deployment.ts";

type Request = Parameters<V1Cluster["request"]>;

interface Case {
  /** All members have applied these. */
  readonly known: readonly Request[];
  /** Completed, but the member under test has not received it yet. */
  readonly missed: Request;
  readonly request: Request;
  readonly status: number;
}

const REQUEST_ID = { "idempotency-key": REQUEST_ID_PREFIX + "a".repeat(24) };
const RULE: Request = ["PUT", "/v1/limits/l/.rule", { limit: 1, per: "1h" }];
const TAKE: Request = ["POST", "/v1/limits/l/s"];
const TAKE_WITH_ID: Request = ["POST", "/v1/limits/l/s", undefined, REQUEST_ID];
const TAKE_MORE: Request = ["POST", "/v1/limits/l/s?limit=9&per=1h"];
const RESET: Request = ["DELETE", "/v1/limits/l/s"];
const BOUND: Request = ["PUT", "/v1/queues/q", { maxLength: 2 }];
const ENQUEUE: Request = ["POST", "/v1/queues/q", "m"];
const LOCK: Request = ["POST", "/v1/locks/l?id=6"];
const TRY_LOCK: Request = ["POST", "/v1/locks/l?id=7"];
const PUBLISH: Request = ["PUT", "/v1/config/c/n", 1];
const schema = (type: string): Request => ["PUT", "/v1/config/c/.schema", { type: "object", properties: { n: { type } } }];
const fence = (token: number): Request => ["POST", "/v1/fences/f", { fence: token }];

const CASES: Readonly<Record<string, Case>> = {
  "the last token was taken": { known: [RULE], missed: TAKE, request: TAKE, status: 429 },
  "a limit was reset": { known: [RULE, TAKE], missed: RESET, request: TAKE, status: 200 },
  "a limit was reset, and the refusal would be recorded": { known: [RULE, TAKE], missed: RESET, request: TAKE_WITH_ID, status: 200 },
  "the first rule was stored": { known: [], missed: RULE, request: TAKE, status: 200 },
  "a rule was stored that the caller may not override": { known: [], missed: RULE, request: TAKE_MORE, status: 403 },
  "such a rule was deleted": { known: [RULE], missed: ["DELETE", "/v1/limits/l/.rule"], request: TAKE_MORE, status: 200 },
  "a lock was acquired": { known: [], missed: LOCK, request: TRY_LOCK, status: 423 },
  "a lock was released": { known: [LOCK], missed: ["DELETE", "/v1/locks/l/6"], request: TRY_LOCK, status: 201 },
  "a queue has become full": { known: [BOUND, ENQUEUE], missed: ENQUEUE, request: ENQUEUE, status: 429 },
  "a full queue has space again": {
    known: [BOUND, ENQUEUE, ENQUEUE],
    missed: ["POST", "/v1/queues/q/take?ack=auto"],
    request: ENQUEUE,
    status: 201,
  },
  "a message has arrived": { known: [], missed: ENQUEUE, request: ["POST", "/v1/queues/q/take?wait=1ms"], status: 200 },
  "a schema has become stricter": { known: [], missed: schema("string"), request: PUBLISH, status: 422 },
  "a schema was relaxed": { known: [schema("string")], missed: schema("number"), request: PUBLISH, status: 200 },
  "a newer holder has overtaken a known token": { known: [fence(1)], missed: fence(3), request: fence(1), status: 409 },
  "a newer holder has overtaken a new token": { known: [fence(1)], missed: fence(3), request: fence(2), status: 409 },
};

describe.each([
  ["forwards what it can", true],
  ["decides by itself", false],
])("a lagging member that %s", (_, forwards) => {
  test.each(Object.entries(CASES))("knows that %s", (__, { known, missed, request, status }) =>
    V1Cluster.run(async (cluster) => {
      if (!forwards) cluster.stopForwarding();
      for (const one of known) expect((await cluster.request(...one)(1)).ok).toBe(true);
      await cluster.lag(1);
      expect((await cluster.request(...missed)(0)).ok).toBe(true);
      expect((await cluster.request(...request)(1)).status).toBe(status);
    }),
  );
});

test.each<[string, (guard: string) => Request]>([
  ["by itself", () => ["DELETE", "/v1/locks/a/77"]],
  ["with a transaction", (guard) => ["POST", "/v1/txn?release", { success: [] }, { "quorate-guard": guard }]],
])("a release %s keeps another hold of its lease that the member has not seen", (_, release) =>
  V1Cluster.run(async (cluster) => {
    const { guard } = (await (await cluster.request("POST", "/v1/locks/a?id=77")(0)).json()) as { guard: string };
    await cluster.lag(1);
    expect((await cluster.request("POST", "/v1/locks/b?id=77")(0)).status).toBe(201);
    expect((await cluster.request(...release(guard))(1)).ok).toBe(true);
    expect(cluster.lab.keys("/quorate/locks/").map(({ key }) => key)).toEqual(["/quorate/locks/b/4d"]);
  }),
);

test("a revocation does not delete a key beyond the caller's roles that the member has not seen", () =>
  V1Cluster.run(async (cluster) => {
    const { guard } = (await (await cluster.request("POST", "/v1/locks/a?id=77")(0)).json()) as { guard: string };
    await cluster.lag(1);
    await cluster.request(
      "POST",
      "/v1/txn",
      { success: [{ op: "put", key: "/quorate/other", value: "v", lease: "77" }] },
      signIn("root"),
    )(0);
    const headers = { ...signIn(APP), ...REQUEST_ID, "quorate-guard": guard };
    expect((await cluster.request("DELETE", "/v1/leases/77", undefined, headers)(1)).status).toBe(403);
    expect(cluster.lab.keys("/quorate/other")).toHaveLength(1);
  }));
