/** Repeated requests whose deliveries meet different conditions: a full store, a lost member, other permissions, an unfinished upgrade. */
import { expect, test, vi } from "vitest";
import { ascii } from "../../../core/bytes/bytes.ts";
import { errTimeout, errTooManyRequests } from "../../../core/errors.ts";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { keysUnder } from "../../../core/recipes/requests.ts";
import type { AuthChange } from "../../../core/store/auth/auth-change.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const ID = { "idempotency-key": REQUEST_ID_PREFIX + "5a".repeat(12) };
const KEY = { "idempotency-key": "mine" };
const as = (user: string): Record<string, string> => ({ authorization: `Basic ${btoa(`${user}:secret`)}` });
const statusOf = async (reply: Promise<Response>): Promise<number> => (await reply).status;
const jsonOf = async (reply: Promise<Response>) => (await (await reply).json()) as Record<string, string>;

/** Enables authentication. `ann` may use counters, and `bob` nothing. */
async function addUsers(cluster: V1Cluster): Promise<void> {
  const changes: AuthChange[] = [
    ...["root", "ann", "bob"].map((name) => ({ op: "userAdd", name, hash: "plain:secret" }) as const),
    { op: "userGrant", name: "root", role: "root" },
    { op: "roleAdd", name: "counting" },
    { op: "roleGrant", name: "counting", permission: { type: "readwrite", ...keysUnder(ascii("/quorate/counters/")) } },
    { op: "userGrant", name: "ann", role: "counting" },
    { op: "enable" },
  ];
  for (const change of changes) await cluster.members[0]!.propose({ kind: "auth", change });
  await cluster.sync();
}

/** Lets a member lose records of replies, as if it stopped right after the effect. */
function loseRecords(cluster: V1Cluster, at: number, count = Infinity): void {
  cluster.stopForwarding();
  const member = cluster.members[at]!;
  const propose = member.propose.bind(member);
  vi.spyOn(member, "propose").mockImplementation((body, attributes) =>
    body.kind === "request" && body.action === "record" && count-- > 0 ? Promise.reject(errTimeout()) : propose(body, attributes),
  );
}

test("a repeat that is refused does not revoke the lease of the first delivery", () =>
  V1Cluster.run(async (cluster) => {
    const put = cluster.request("PUT", "/v1/kv/a?ttl=60s", "1", KEY);
    const member = cluster.members[1]!;
    const propose = member.propose.bind(member);
    vi.spyOn(member, "propose").mockImplementation(async (body, attributes) => {
      if (body.kind === "txn") throw errTooManyRequests();
      return propose(body, attributes);
    });
    await Promise.all([put(1), put(2)]);
    expect(await statusOf(cluster.whileFull(() => put(0)))).toBe(201);
    expect(cluster.lab.keys("a")).toHaveLength(1);
  }));

test("a repeat does not extend the TTL of a key, and a failed condition leaves no lease", () =>
  V1Cluster.run(async (cluster) => {
    const put = cluster.request("PUT", "/v1/kv/a?ttl=10s", "1", KEY);
    await put(0);
    expect(await statusOf(cluster.request("PUT", "/v1/kv/a?ttl=1h", "2", { ...ID, "if-none-match": "*" })(1))).toBe(412);
    await cluster.time.sleep(8_000);
    await put(1);
    await cluster.time.sleep(4_000);
    expect([cluster.lab.keys(), cluster.lab.leases()]).toEqual([[], []]);
  }));

test.each(["PUT /v1/kv/a", "PUT /v1/kv/a?ttl=60s", "POST /v1/counters/c"])(
  "after a full store has refused %s, a late copy stays refused, but the caller's key can be used again",
  (line) =>
    V1Cluster.run(async (cluster) => {
      const [method, path] = line.split(" ") as [string, string];
      const [copy, retry] = [cluster.request(method, path, "{}", ID), cluster.request(method, path, "{}", KEY)];
      expect(await cluster.whileFull(async () => [await statusOf(copy(1)), await statusOf(retry(1))])).toEqual([507, 507]);
      expect([await statusOf(copy(2)), cluster.lab.keys()]).toEqual([507, []]);
      expect((await retry(2)).ok).toBe(true);
    }),
);

test("a repeat gets the outcome of a first delivery that was not yet committed when the store became full", () =>
  V1Cluster.run(async (cluster) => {
    const put = cluster.request("PUT", "/v1/kv/a", "1", KEY);
    const first = statusOf(put(0));
    await cluster.time.sleep(0);
    expect(cluster.lab.keys()).toEqual([]);
    Object.assign(cluster.members[0]!.store, { quotaBytes: 1 });
    expect([await statusOf(put(0)), await first]).toEqual([201, 201]);
  }));

test("a write with a TTL that is denied leaves no lease", () =>
  V1Cluster.run(
    async (cluster) => {
      await addUsers(cluster);
      expect(await statusOf(cluster.request("PUT", "/v1/kv/a?ttl=1h", "1", { ...ID, ...as("bob") })(1))).toBe(403);
      expect(cluster.lab.leases()).toEqual([]);
    },
    { isOpen: true },
  ));

test.each([
  ["POST", "/v1/leases", { id: "7", ttl: "60s" }],
  ["POST", "/v1/locks/l?id=7", undefined],
  ["PUT", "/v1/barriers/b?id=7&ttl=60s", undefined],
  ["PUT", "/v1/registrations/7", { kind: "groups", name: "g", id: "1", secret: "s", value: {} }],
])("without a key, %s %s is recognised by its lease in a full store", (method, path, body) =>
  V1Cluster.run(async (cluster) => {
    const deliver = cluster.request(method, path, body);
    const first = await jsonOf(deliver(0));
    expect([await jsonOf(cluster.whileFull(() => deliver(1))), cluster.lab.leases()]).toEqual([first, ["7"]]);
  }),
);

test("a reply that could not be recorded at once is recorded later", () =>
  V1Cluster.run(async (cluster) => {
    loseRecords(cluster, 1, 1);
    const add = cluster.request("POST", "/v1/counters/c", undefined, ID);
    expect(await jsonOf(add(1))).toEqual(await jsonOf(add(2)));
  }));

test("a claim whose answer was lost does not block the retry", () =>
  V1Cluster.run(async (cluster) => {
    cluster.stopForwarding();
    const member = cluster.members[1]!;
    const propose = member.propose.bind(member);
    vi.spyOn(member, "propose").mockImplementationOnce((...given) => propose(...given).then(() => Promise.reject(errTimeout())));
    const add = cluster.request("POST", "/v1/counters/c", undefined, ID);
    expect([await statusOf(add(1)), await jsonOf(add(2))]).toMatchObject([503, { value: 1 }]);
  }));

test("a late copy of a cancelled wait does not queue again", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", "/v1/locks/l?id=1&ttl=10m")(0);
    const wait = cluster.request("POST", "/v1/locks/l?id=7&wait=5s&queue", undefined, ID);
    const client = new AbortController();
    cluster.time.after(500, () => client.abort());
    await wait(1, client.signal);
    await cluster.request("DELETE", "/v1/locks/l/7")(1);
    expect([await statusOf(wait(2)), cluster.lab.leases()]).toEqual([410, ["1"]]);
  }));

test("a guarded write that has happened is reported as done after its lock was released", () =>
  V1Cluster.run(async (cluster) => {
    const { guard, lease } = await jsonOf(cluster.request("POST", "/v1/locks/l")(0));
    const publish = (key: string) => cluster.request("POST", "/v1/topics/t", "a", { "idempotency-key": key, "quorate-guard": guard! })(1);
    const first = await jsonOf(publish("one"));
    await cluster.request("DELETE", `/v1/locks/l/${lease}`)(0);
    expect([await jsonOf(publish("one")), await statusOf(publish("two"))]).toEqual([first, 409]);
  }));

test("a repeated acquisition does not take the lock again after its release", () =>
  V1Cluster.run(async (cluster) => {
    const acquire = cluster.request("POST", "/v1/locks/Grüße", undefined, KEY);
    const { lease } = await jsonOf(acquire(0));
    expect(await jsonOf(acquire(1))).toMatchObject({ lease });
    await cluster.request("DELETE", `/v1/locks/Grüße/${lease}`, undefined, KEY)(0);
    expect([await statusOf(acquire(2)), cluster.lab.leases()]).toEqual([410, []]);
  }));

test("an addition is recorded with its write, so its repeat gets the reply whatever happens to the member", () =>
  V1Cluster.run(async (cluster) => {
    loseRecords(cluster, 1);
    const add = cluster.request("POST", "/v1/counters/c", undefined, ID);
    const first = await jsonOf(add(1));
    expect([await jsonOf(add(2)), await cluster.client().counter("c").get()]).toEqual([first, 1n]);
  }));

test("a repeat of the client's request to set a counter succeeds, and does not undo a later change", () =>
  V1Cluster.run(
    async (cluster) => {
      const other = cluster.client().counter("c");
      const q = cluster.client(async (deliver) => {
        await deliver(0);
        await other.set(6n);
        return deliver(1);
      });
      expect([(await q.counter("c").set(5n, 0)).value, await other.get()]).toEqual([5n, 6n]);
    },
    { isOpen: true },
  ));

test("if a separate reply was never recorded, a deletion runs again", () =>
  V1Cluster.run(async (cluster) => {
    loseRecords(cluster, 1);
    const remove = cluster.request("DELETE", "/v1/counters/c", undefined, KEY);
    expect([await statusOf(remove(1)), await statusOf(remove(2))]).toEqual([204, 204]);
  }));

test.each([ID, KEY])("a recorded reply goes only to its user: %o", (key) =>
  V1Cluster.run(
    async (cluster) => {
      await addUsers(cluster);
      const remove = (headers: object) => statusOf(cluster.request("DELETE", "/v1/counters/c", undefined, { ...key, ...headers })(0));
      expect([await remove(as("ann")), await remove(as("bob")), await remove({})]).toEqual([204, 403, 401]);
    },
    { isOpen: true },
  ),
);

test("an addition needs no further permission and happens once", () =>
  V1Cluster.run(
    async (cluster) => {
      await addUsers(cluster);
      const add = cluster.request("POST", "/v1/counters/c", undefined, { ...ID, ...as("ann") });
      expect([await statusOf(add(1)), await statusOf(add(2))]).toEqual([200, 200]);
      expect(cluster.lab.keys("/quorate/counters/")).toMatchObject([{ value: "1" }]);
    },
    { isOpen: true },
  ));

test("the client retries a refused part of a batch so that the store recognises it", () =>
  V1Cluster.run(async (cluster) => {
    let requests = 0;
    const q = cluster.client(async (deliver) => {
      const reply = await deliver(0);
      if (requests++ > 0) return reply;
      const { results } = (await reply.json()) as { results: object[] };
      return Response.json({
        results: [results[0], { problem: { status: 503, code: "no_leader", detail: "no leader", outcome: "none" } }],
      });
    });
    await Promise.all(["a", "b"].map((value) => q.txn().append("log/", value).commit()));
    expect(cluster.lab.keys("log/").map(({ value }) => value)).toEqual(["a", "b"]);
  }));
