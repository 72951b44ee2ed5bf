/** Recipes in which many clients take part: one more joins and leaves, or reads the state. */
import { type Case, FILLERS, VALUE, register } from "./case.ts";
import { type MeasuredMember, forEachOf } from "./measured-member.ts";

/** @param join the request with which a client joins, and stays for an hour */
function fill({ send }: MeasuredMember, count: number, join: (id: number) => Parameters<MeasuredMember["send"]>): Promise<void> {
  return forEachOf(count, FILLERS, (at) => send(...join(at + 1)));
}

const shared: Case = {
  name: "shared locks",
  size: 70,
  unit: "holders",
  async run(member, size) {
    const limit = size + 1;
    await fill(member, size, () => ["POST", `/v1/semaphores/s?limit=${limit}&ttl=1h`]);
    await fill(member, size, () => ["POST", "/v1/rwlocks/r/read?ttl=1h"]);
    await member.measure("semaphore: acquire and release", async ({ q }) => (await q.semaphore("s", limit).acquire()).release());
    await member.measure("rwlock: read and release", async ({ q }) => (await q.rwlock("r").read()).release());
    await member.measureGet("/v1/semaphores/s");
  },
};

const names: Case = {
  name: "names",
  size: 300,
  unit: "of each kind",
  async run(member, size) {
    await fill(member, size, (id) => ["POST", `/v1/elections/n${id}?ttl=1h`, VALUE]);
    await fill(member, size, (id) => ["PUT", `/v1/barriers/n${id}`]);
    await fill(member, size, (id) => ["POST", `/v1/counters/n${id}`]);
    await member.measure("election: campaign and resign", async ({ q }) => (await q.election("e").campaign(VALUE)).resign());
    await member.measure("barrier: close and open", async ({ q }) => (await q.barrier("b").close(), q.barrier("b").open()));
    await member.measure("rendezvous: enter and leave", async ({ q }) => (await q.rendezvous("v", 1).enter()).leave());
    await member.measure("counter.add", ({ q }) => q.counter("n1").add(1n), { times: 200 });
    await member.measure("POST /v1/fences/f", ({ send }, at) => send("POST", "/v1/fences/f", { fence: at + 1 }));
    await member.measure("POST /v1/leases", ({ send }) => send("POST", "/v1/leases", { ttl: "1h" }));
    await member.measureGet("/v1/counters?limit=100");
    await member.measure("console: list of leases", ({ send }) => send("POST", "/v3/lease/leases", {}));
  },
};

const registries: Case = {
  name: "registries",
  size: 70,
  unit: "members",
  async run(member, size) {
    const node = { address: "192.0.2.7:80", capacity: 100 };
    await forEachOf(size, FILLERS, (at) => register(member, "web", `i${at}`));
    await fill(member, size, (id) => ["PUT", `/v1/groups/g/m${id}?ttl=1h`, { id }]);
    await fill(member, size, (id) => ["PUT", `/v1/pools/p/n${id}?ttl=1h`, node]);
    await member.send("PUT", "/v1/tasks/t", VALUE);
    await fill(member, size, (id) => ["PUT", `/v1/tasks/t/workers/w${id}?ttl=1h`, { percent: 1 }]);
    await member.measure("group: join and leave", async ({ q }) => (await q.group("g").join({})).leave());
    for (const path of ["services/web/pick", "pools/p/pick", "groups/g", "tasks/t"]) await member.measureGet(`/v1/${path}`);
    await member.measureCommand("service list");
  },
};

export const COORDINATION_CASES: readonly Case[] = [shared, names, registries];
