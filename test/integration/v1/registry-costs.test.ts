/** Registries: the log entries and leases of a registration, and picks that do not read all entries. */
import { expect, test, vi } from "vitest";
import { MemberStore } from "../../../core/local-store/member-store.ts";
import { REQUEST_ID_PREFIX } from "../../../core/recipes/request-id.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const SECRET = { "quorate-secret": "s" };

const enter = (cluster: V1Cluster, path: string, more: object = {}): Promise<Response> =>
  cluster.request("PUT", `/v1/${path}?ttl=1h`, { address: "a", ...more }, SECRET)(1);

async function picked(cluster: V1Cluster, path: string): Promise<string | undefined> {
  return ((await (await cluster.request("GET", `/v1/${path}`)(0)).json()) as { id?: string }).id;
}

test.each(["services", "pools", "groups"])(
  "each change in %s but a leave is one entry with a request ID, and a repeat gets the same reply",
  (kind) =>
    V1Cluster.run(async (cluster) => {
      const registration = { kind, name: "a", id: "i", secret: "s" };
      const steps: readonly (readonly [string, string, unknown?])[] = [
        ["PUT", `${kind}/a/i?ttl=1h`, { address: "a" }],
        ["PUT", `${kind}/a/i?ttl=1h`, { address: "b" }],
        ["PUT", `${kind}/a/i?ttl=30m`, { address: "b" }],
        ["PUT", "registrations/7", { ...registration, value: { address: "c" } }],
        ["PUT", "registrations/7", { ...registration, value: { address: "d" } }],
        ["DELETE", `${kind}/a/i`],
      ];
      for (const [n, [method, path, body]] of steps.entries()) {
        const headers = { ...SECRET, "idempotency-key": REQUEST_ID_PREFIX + `${n}f`.padEnd(24, "0") };
        const deliver = cluster.request(method, `/v1/${path}`, body, headers);
        const send = (member: number) => deliver(member).then(async (reply) => [reply.status, await reply.text()] as const);
        const before = cluster.members[0]!.status().appliedIndex;
        const first = await send(0);
        await cluster.time.sleep(20);
        const found = [first[0] < 300, cluster.members[0]!.status().appliedIndex - before, cluster.lab.leases().length];
        expect(found, path).toEqual(method === "DELETE" ? [true, 2, 0] : [true, 1, 1]);
        expect(await send(1), path).toEqual(first);
      }
      expect([cluster.lab.leases(), cluster.members[0]!.store.keyCount()]).toEqual([[], 0]);
    }),
);

test("an entry that is replaced again and again has one lease", () =>
  V1Cluster.run(async (cluster) => {
    for (const kind of ["services", "pools", "groups"]) {
      for (let n = 0; n < 3; n++)
        expect((await cluster.request("PUT", `/v1/${kind}/a/i?ttl=1h`, { address: `a${n}` })(n)).status).toBe(201);
    }
    await cluster.sync();
    expect(cluster.lab.leases()).toHaveLength(3);
  }));

test("the former lease of an entry stays if it has another key", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("PUT", "/v1/registrations/7", { kind: "services", name: "a", id: "i", secret: "s", value: { address: "a" } })(0);
    await cluster.request("PUT", "/v1/kv/other?lease=7", "v")(0);
    expect((await enter(cluster, "services/a/i")).status).toBe(200);
    expect((await cluster.request("GET", "/v1/kv/other")(0)).status).toBe(200);
  }));

test("concurrent registrations of one owner with different TTLs all succeed", () =>
  V1Cluster.run(async (cluster) => {
    await enter(cluster, "services/a/i");
    const put = (ttl: string, n: number) => cluster.request("PUT", `/v1/services/a/i?ttl=${ttl}`, { address: `a${n}` }, SECRET)(n);
    const replies = await Promise.all(["30m", "1h", "1h"].map(put));
    expect(replies.map(({ status }) => status)).toEqual([200, 200, 200]);
    await cluster.sync();
    expect(cluster.lab.leases()).toHaveLength(1);
  }));

test.each(["services", "pools"])("a pick from %s sees each change at once, and reads one key", (kind) =>
  V1Cluster.run(async (cluster) => {
    const pick = () => picked(cluster, `${kind}/a/pick`);
    for (let n = 0; n < 20; n++) await enter(cluster, `${kind}/a/i${n}`, { weight: 0 });
    expect(await pick()).toBeUndefined();
    const range = vi.spyOn(MemberStore.prototype, "range");
    try {
      await enter(cluster, `${kind}/a/i3`);
      expect(await pick()).toBe("i3");
      await enter(cluster, `${kind}/a/new`);
      await cluster.request("DELETE", `/v1/${kind}/a/i3`, undefined, SECRET)(2);
      await cluster.request("PUT", "/v1/kv/unrelated", "v")(0);
      expect([await pick(), await pick()]).toEqual(["new", "new"]);
      const results = await Promise.all(range.mock.results.map(({ value }) => value as ReturnType<MemberStore["range"]>));
      expect(Math.max(...results.map(({ kvs }) => kvs.length))).toBe(1);
    } finally {
      range.mockRestore();
    }
    await enter(cluster, `${kind}/a/new`, { weight: 0 });
    await enter(cluster, `${kind}/a/i4`);
    await cluster.sync();
    await cluster.lab.compact();
    expect(await pick()).toBe("i4");
  }),
);

test("picks follow the weights, the zone and the load", () =>
  V1Cluster.run(async (cluster) => {
    await enter(cluster, "pools/a/light", { weight: 1, zone: "near" });
    await enter(cluster, "pools/a/heavy", { weight: 9, inflight: 100, zone: "far" });
    const heavyIn = async (query: string): Promise<number> => {
      const ids = await Promise.all(Array.from({ length: 100 }, () => picked(cluster, `pools/a/pick?${query}`)));
      return ids.filter((id) => id === "heavy").length;
    };
    expect(await heavyIn("strategy=weighted")).toSatisfy((count: number) => count > 75 && count < 100);
    expect([await heavyIn("strategy=p2c"), await heavyIn("strategy=zone&zone=far"), await heavyIn("strategy=zone&zone=none")]).toEqual([
      0, 100, 0,
    ]);
  }));

test("a drain leaves an instance that has registered again meanwhile", () =>
  V1Cluster.run(async (cluster) => {
    await enter(cluster, "services/a/i");
    const drained = cluster.request("DELETE", "/v1/services/a/i?drain=2s", undefined, SECRET)(0);
    await cluster.time.sleep(500);
    const refusal = await (await cluster.request("GET", "/v1/services/a/pick")(0)).json();
    expect(refusal).toMatchObject({ status: 404, detail: 'the service "a" has no matching instance' });
    await enter(cluster, "services/a/i", { address: "restarted" });
    expect([(await drained).status, await picked(cluster, "services/a/pick")]).toEqual([204, "i"]);
  }));

test.each([500, 20_000])("the %i routes in the meta of an instance are passed on without being parsed", (length) =>
  V1Cluster.run(async (cluster) => {
    const meta = { team: "a", routes: Array.from({ length: 2 }, () => Array.from({ length: length / 2 }, () => ({ route: 1 }))) };
    for (const id of ["i", "j"]) await enter(cluster, `services/a/${id}`, { meta, status: "critical", tags: ["t", id] });
    await cluster.sync();
    const read = async (path: string): Promise<string> => (await cluster.request("GET", `/v1/${path}`)(0)).text();
    using parse = vi.spyOn(JSON, "parse");
    for (const path of ["services/a/pick?status=critical&tag=t", "services/a", "services"])
      expect((await read(path)).includes(JSON.stringify(meta)), path).toBe(true);
    expect(await read("services?format=prometheus")).toContain('"__meta_quorate_meta_team":"a"}');
    expect(await read("incident")).toContain('"status":"critical"');
    expect(parse.mock.calls.filter(([text]) => text.includes('"route"')).length).toBe(0);
  }),
);

test("a service that Envoy names several times is listed once", () =>
  V1Cluster.run(async (cluster) => {
    const reply = await cluster.request("POST", "/v3/discovery:endpoints", { resource_names: ["a", "b", "a"] })(0);
    expect(await reply.json()).toMatchObject({ resources: [{ cluster_name: "a" }, { cluster_name: "b" }] });
  }));
