/** The size of the records of idempotency keys and of publications, and their share of the quota. */
import { expect, test } from "vitest";
import { AuthorisedMember } from "../../../core/access/authorised-member.ts";
import { judgeRecords, recordBytes } from "../../../core/replica/space/record-space.ts";
import { senderOf } from "../../../core/api/v1/idempotency/idempotency-key.ts";
import { sha256 } from "../../../core/bytes/digest.ts";
import { publicationsPrefix } from "../../../core/recipes/config/publications.ts";
import { DEDUP_PREFIX } from "../../../core/recipes/dedup.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import type { Member } from "../../../core/replica/member.ts";
import type { KeyValue } from "../../../core/store/command.ts";
import { versionBytes } from "../../../core/store/mvcc/version.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { signIn } from "../../support/access/deployment.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const QUOTA_BYTES = 40_000;
const ADDITIONS = [
  ["POST", "/v1/queues/q", "job"],
  ["POST", "/v1/topics/t", "event"],
  ["POST", "/v1/counters/c", { add: 1 }],
  ["POST", "/v1/limits/l/subject?limit=1000&per=1h", undefined],
  ["PUT", "/v1/config/app/port", "80"],
] as const;

const recordsIn = ({ members }: V1Cluster): readonly KeyValue[] => members[0]!.store.range(readOf(keysUnder(DEDUP_PREFIX))).kvs;
const bytesOf = (kvs: readonly KeyValue[]): number => kvs.reduce((sum, kv) => sum + versionBytes(kv), 0);

function add(cluster: V1Cluster, key: string, member = 0, headers = {}): Promise<Response> {
  return cluster.request("POST", "/v1/counters/c", { add: 1 }, { "idempotency-key": key, ...headers })(member);
}

function setQuota({ store }: Member, bytes: number): void {
  Object.assign(store, { quotaBytes: bytes, clusterQuotaBytes: () => bytes });
}

/** Sends new keys until one is refused. */
async function fillShare(cluster: V1Cluster): Promise<Response> {
  for (const member of cluster.members) setQuota(member, QUOTA_BYTES);
  for (let n = 0; ; n++) {
    const reply = await add(cluster, `filler ${n}`);
    if (!reply.ok) return reply;
  }
}

test("the kept publications of all configurations take at most a sixteenth of the quota, and each keeps some", () =>
  V1Cluster.run(async (cluster) => {
    for (const member of cluster.members) setQuota(member, 800_000);
    const names = [..."abcdefgh"];
    for (let round = 0; round < 12; round++) {
      for (const name of names) await cluster.request("PUT", `/v1/config/${name}/page`, `"${round}${"x".repeat(2_000)}"`)(0);
    }
    const kept = names.map((name) => bytesOf(cluster.members[0]!.store.range(readOf(keysUnder(publicationsPrefix(name)))).kvs));
    expect(Math.min(...kept)).toBeGreaterThan(2_000);
    expect(kept.reduce((sum, bytes) => sum + bytes)).toBeLessThan(50_000);
  }));

test("a key takes one record", () =>
  V1Cluster.run(async (cluster) => {
    const before = recordsIn(cluster).length;
    await add(cluster, "key");
    expect(recordsIn(cluster)).toHaveLength(before + 1);
  }));

test("a single record answers the repeats of its owner, and does not suppress another caller", () =>
  V1Cluster.run(async (cluster) => {
    const totals: unknown[] = [];
    for (const member of [0, 1, 2])
      for (const caller of [{}, signIn("root")]) totals.push(await (await add(cluster, "same", member, caller)).json());
    expect(totals).toMatchObject([1, 2, 1, 2, 1, 2].map((value) => ({ value })));
  }));

test("the two records that a release before 0.10 has stored for a key apply to their owner alone", () =>
  V1Cluster.run(async (cluster) => {
    await add(cluster, "model");
    const { key, value } = recordsIn(cluster).at(-1)!;
    const shared = key.replace(await sha256("model"), await sha256("old"));
    const own = `${shared}/${(await sha256(senderOf({ user: "root" }))).slice(0, 32)}`;
    const success = [shared, own].map((name) => ({ op: "put", key: name, value }));
    expect((await cluster.request("POST", "/v1/txn", { success }, signIn("root"))(0)).status).toBe(200);
    const totals = [await (await add(cluster, "old", 0, signIn("root"))).json(), await (await add(cluster, "old")).json()];
    expect(totals).toMatchObject([{ value: 1 }, { value: 2 }]);
  }));

test("at half of the quota, only additions with a new key are refused, until older keys expire", () =>
  V1Cluster.run(async (cluster) => {
    const sendAll = async (key: string | undefined, member: number) => {
      const replies = [];
      for (const [method, path, body] of ADDITIONS) {
        const reply = await cluster.request(method, path, body, key === undefined ? {} : { "idempotency-key": key })(member);
        replies.push({ ok: reply.ok, body: await reply.text() });
      }
      return replies;
    };
    const allOk = ADDITIONS.map(() => ({ ok: true }));
    const first = await sendAll("first", 0);
    expect(first).toMatchObject(allOk);

    const refusal = await fillShare(cluster);
    expect(refusal.status).toBe(507);
    expect(await refusal.json()).toMatchObject({
      outcome: "none",
      limit: "idempotencyKeys",
      detail: expect.stringContaining("no space for a new idempotency key"),
    });
    expect(bytesOf(recordsIn(cluster)) / QUOTA_BYTES).toBeCloseTo(0.5, 1);

    const revision = await cluster.sync();
    for (const member of [0, 1]) {
      expect(await sendAll("new", member)).toEqual(ADDITIONS.map(() => ({ ok: false, body: expect.stringContaining("idempotencyKeys") })));
      expect(await sendAll("first", member)).toEqual(first);
    }
    expect((await add(cluster, "first", 0, signIn("root"))).status).toBe(507);
    expect((await cluster.request("POST", "/v1/counters/c", { add: 2 }, { "idempotency-key": "first" })(0)).status).toBe(422);
    expect(await cluster.sync()).toBe(revision);

    const q = cluster.client();
    expect(await sendAll(undefined, 1)).toMatchObject(allOk);
    await q.queue("q").put("with a request ID");
    await q.kv.put("a", "1", { idempotencyKey: "key-write" });
    await q.withLock("deploy", async () => {});
    await expect(q.queue("q").put("x", { idempotencyKey: "new" })).rejects.toMatchObject({
      reason: "noSpace",
      message: expect.stringContaining("idempotency key"),
    });

    const expiry = { kind: "leaseRevoke", id: recordsIn(cluster)[0]!.lease, term: 0 } as const;
    await new AuthorisedMember(cluster.members[0]!, { user: "root" }).propose(expiry);
    await cluster.lab.compact();
    expect(await sendAll("new", 0)).toMatchObject(allOk);
  }));

test("beyond the share, a repeat is recognised by a member that lags, and in a full store", () =>
  V1Cluster.run(async (cluster) => {
    const put = (key: string, member: number) => cluster.request("POST", "/v1/queues/q", "job", { "idempotency-key": key })(member);
    await fillShare(cluster);
    await cluster.lag(2);
    setQuota(cluster.members[0]!, 10 * QUOTA_BYTES);
    const first = await (await put("a", 0)).json();
    expect(await (await put("a", 2)).json()).toEqual(first);
    await cluster.whileFull(async () => {
      for (const member of [0, 1]) expect([await (await put("a", member)).json(), (await put("b", member)).status]).toEqual([first, 507]);
    });
  }));

test("a follower that is short of memory neither refuses new keys nor reports a full store", () =>
  V1Cluster.run(
    async (cluster) => {
      for (let n = 0; n < 100; n++) await add(cluster, `key ${n}`);
      await cluster.sync();
      const { store } = cluster.members[1]!;
      Object.assign(store, { quotaBytes: Math.floor(1.1 * store.sizeInUseBytes()) }); // as the memory guard does
      expect(recordBytes(store)).toBeGreaterThan(store.quotaBytes! / 2);

      expect((await cluster.request("POST", "/v1/queues/q", "job", { "idempotency-key": "new" })(1)).status).toBe(201);
      const incident = await cluster.request("GET", "/v1/incident", undefined, signIn("root"))(1);
      expect(incident.status).toBe(200);
      expect(await incident.json()).not.toHaveProperty("space");
    },
    { reportsShortages: true },
  ));

test("an empty store has no shortage of records if memory pressure has lowered its quota to nothing", () => {
  expect(judgeRecords(new StateMachine({ quotaBytes: 0 }))).toBe("ok");
});

test("a consumer that keeps returning a message does not fill the store with the records of its receipts", () =>
  V1Cluster.run(
    async (cluster) => {
      const queue = cluster.client().queue("q");
      await queue.configure({ maxDeliveries: 1_000 });
      await queue.put("job");
      setQuota(cluster.members[0]!, QUOTA_BYTES);
      for (let n = 0; n < 150; n++) await (await queue.take())[0]!.nack({ delay: 0 });
      expect(bytesOf(recordsIn(cluster)) / QUOTA_BYTES).toBeCloseTo(0.5, 1);
    },
    { allow: ["queues:q:manage"] },
  ));

test("the estimate follows records of very different sizes", () =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    for (let n = 0; n < 300; n++) await q.counter(n % 3 === 0 ? "z".repeat(250) : `a${n % 50}`).add(1, { idempotencyKey: `${n}` });
    expect(recordBytes(cluster.members[0]!.store) / bytesOf(recordsIn(cluster))).toBeCloseTo(1, 1);
  }));
