/** Each operation takes one request, even through a follower, for a user restricted to the keys of one name, and if it is refused. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Fetch, type FullClient, connect } from "../../../../client/all.ts";
import { breakLock, releaseLock } from "../../../../client/tiny.ts";
import { etcdWire } from "../../../../client/etcd.ts";
import { addUsers, call, tokenOf } from "../../../support/access/users.ts";
import { Cluster } from "../../../support/servers/start-cluster.ts";

const KINDS = ["locks", "rw", "counters", "tasks"];
const base64 = (text: string): string => Buffer.from(text).toString("base64");

let cluster: Cluster;
let q: FullClient;
let requests = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 3 });
  const leader = await cluster.untilLeader();
  const { process: server, url } = cluster.members.find(({ name }) => name !== leader)!;
  await addUsers(server);
  const root = await tokenOf(server, "root");
  for (const kind of KINDS) {
    const perm = { permType: "READWRITE", key: base64(`/quorate/${kind}/mine`), range_end: base64(`/quorate/${kind}/mine0`) };
    expect(await call(server, "auth/role/grant", { name: "r", perm }, root)).toBe("200 ok");
  }
  const counted: Fetch = (to, init) => {
    requests++;
    return fetch(to, init);
  };
  q = connect({ url, token: await tokenOf(server, "u"), fetch: counted });
});
afterAll(() => cluster.stop());

/** Returns the result of an operation, or the reason for its refusal. */
async function once<T>(operation: () => Promise<T>): Promise<T | string> {
  const before = requests;
  const result = await operation().catch((error: { readonly reason: string }) => error.reason);
  expect(requests - before).toBe(1);
  return result;
}

test("holds are taken over, changed and force-released", async () => {
  const [lock, writer] = [await q.lock("mine", { ttl: "1m" }), await q.rwlock("mine").write({ ttl: "1m" })];
  expect(await once(() => q.resume(lock.toJSON()))).toMatchObject({ fence: lock.fence });
  const taken = await q.resumeWrite(writer.toJSON());
  expect(await once(() => taken.downgrade())).toMatchObject({ mode: "read", fence: writer.fence });
  expect(await once(() => breakLock(q, "mine"))).toMatchObject({ lease: lock.lease });
  expect(await once(() => breakLock(q, "mine"))).toBeNull();
  expect(await once(() => q.resume(lock.toJSON()))).toBe("sessionLost");
  expect(await once(() => breakLock(q, "theirs"))).toBe("permissionDenied");
});

test("counters and tasks are set", async () => {
  const set = await once(() => q.counter("mine").set(5n));
  expect(set).toMatchObject({ value: 5n });
  expect(await once(() => q.counter("mine").set(6n, 1))).toBe("conflict");
  expect(await once(() => q.task("mine").direct("v1"))).toHaveProperty("revision");
  expect(await once(() => q.task("theirs").direct("v1"))).toBe("permissionDenied");
});

test("with etcd's wire, a recipe that only Quorate runs fails without a request", async () => {
  const etcd = connect({ url: "http://etcd", wire: etcdWire(), fetch: () => expect.unreachable() });
  const calls = [
    etcd.counter("c").add(1),
    etcd.limiter("l").reset("ann"),
    etcd.fence("f", 1n),
    etcd.queue("q").put("x"),
    etcd.topic("t").publish("x"),
    etcd.semaphore("s").delete(),
  ];
  await Promise.all(calls.map((one) => expect(one).rejects.toMatchObject({ reason: "unsupported" })));
});

test.each([
  ["v1", undefined],
  ["v3", etcdWire()],
])("a release over %s revokes its lease, unless that has a lock that the user cannot see", async (api, wire) => {
  const { process: server, url } = cluster.members[0]!;
  const root = connect({ url, token: await tokenOf(server, "root") });
  const user = connect({ url, wire, token: await tokenOf(server, "u") });
  const name = `mine-${api}`;
  await using session = await root.session({ ttl: "5m" });
  await root.lock(name, { session });
  const hidden = await root.lock("theirs", { session });
  await releaseLock(user, name, session.id);
  await hidden.renew();
  const { lease } = await user.lock(name, { wait: 0 });
  await releaseLock(user, name, lease);
  await expect(root.store.remaining(lease)).rejects.toMatchObject({ reason: "leaseNotFound" });
});
