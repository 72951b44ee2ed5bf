/** A page of messages costs as much as the page, and a list of queues or jobs is one request. */
import { describe, expect, test, vi } from "vitest";
import { StoreReader } from "../../../core/store/store-reader.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const MESSAGES = 1_200;

interface Listed {
  readonly id: string;
  readonly receipt: string;
}

const run = (work: (cluster: V1Cluster) => Promise<void>): Promise<void> => V1Cluster.run(work, { isOpen: true });

async function send<T = Listed[]>(cluster: V1Cluster, method: string, path: string, body?: unknown): Promise<T> {
  const reply = await cluster.request(method, `/v1/${path}`, body)(0);
  expect(reply.ok, await reply.clone().text()).toBe(true);
  return (reply.status === 204 ? undefined : await reply.json()) as T;
}

/** Adds messages to the queue `q`, and takes them. */
async function putInFlight(cluster: V1Cluster, count: number, query = ""): Promise<Listed[]> {
  const taken: Listed[] = [];
  while (taken.length < count) {
    await send(cluster, "POST", `queues/q/batch${query}`, { messages: Array<string>(Math.min(count, 50)).fill("m") });
    taken.push(...(await send(cluster, "POST", "queues/q/take?max=50&visibility=1h")));
  }
  return taken;
}

const fail = (cluster: V1Cluster, { receipt }: Listed, delay: string) => send(cluster, "POST", "queues/q/nack", { receipt, delay });
const idsOf = (messages: readonly Listed[]): string[] => messages.map(({ id }) => id);

/** @returns the reply, and how many keys the member has read for it */
async function measure<T = Listed[]>(cluster: V1Cluster, path: string): Promise<{ reply: T; keys: number }> {
  using range = vi.spyOn(StoreReader.prototype, "range");
  using openRange = vi.spyOn(StoreReader.prototype, "openRange");
  const reply = await send<T>(cluster, "GET", path);
  const results = [...range.mock.results, ...openRange.mock.results].map(({ value }) => value as { kvs?: unknown[] });
  return { reply, keys: results.reduce((sum, { kvs }) => sum + Math.max(1, kvs?.length ?? MESSAGES), 0) };
}

test("a page of delayed messages does not read those in flight", () =>
  run(async (cluster) => {
    await putInFlight(cluster, MESSAGES);
    const [late, early] = [await putInFlight(cluster, 1, "?group=a"), await putInFlight(cluster, 1, "?group=b")];
    await fail(cluster, late[0]!, "3h");
    await fail(cluster, early[0]!, "2h");
    const { reply, keys } = await measure(cluster, "queues/q/delayed?limit=1");
    expect(idsOf(reply)).toEqual(idsOf(early));
    expect(keys).toBeLessThan(20);
    expect(idsOf(await send(cluster, "GET", "queues/q/delayed"))).toEqual(idsOf([...early, ...late]));
  }));

test("later pages and counts of retries read only what has changed", () =>
  run(async (cluster) => {
    const [spare, ...taken] = await putInFlight(cluster, MESSAGES);
    // The last ones are due first.
    await Promise.all(taken.map((message, at) => fail(cluster, message, `${at < 1_000 ? 120 : 10}m`)));
    const expectRetries = async (expected: readonly Listed[]): Promise<void> => {
      const page = await measure(cluster, "queues/q/retries?limit=3");
      const count = await measure<{ count: number }>(cluster, "queues/q/retries/count");
      expect([idsOf(page.reply), count.reply.count]).toEqual([idsOf(expected.slice(0, 3)), expected.length]);
      expect(page.keys + count.keys).toBeLessThan(30);
    };
    expect(idsOf(await send(cluster, "GET", `queues/q/retries?limit=2&after=${taken[998]!.id}`))).toEqual(idsOf(taken.slice(999, 1_001)));
    await expectRetries(taken);

    const [grouped] = await putInFlight(cluster, 1, "?group=a");
    await fail(cluster, grouped!, "2h");
    await fail(cluster, spare!, "2h");
    await send(cluster, "DELETE", `queues/q/delayed/${taken[0]!.id}`);
    await send(cluster, "POST", `queues/q/retries/${taken[1]!.id}/run`);
    await send(cluster, "POST", "queues/q?delay=1h", "never delivered");
    await expectRetries([spare!, ...taken.slice(2), grouped!]);

    await cluster.time.sleep(11 * 60_000);
    await expectRetries([spare!, ...taken.slice(2, 1_000), grouped!]);

    await send(cluster, "DELETE", `queues/q/delayed/${grouped!.id}`);
    await send(cluster, "POST", "queues/other", "a later revision");
    await cluster.lab.compact();
    expect(await send(cluster, "GET", "queues/q/retries/count")).toEqual({ count: 999 });
  }));

test("a lookup and the list of a group read the other messages at most once", () =>
  run(async (cluster) => {
    const add = async (query: string): Promise<string> => (await send<Listed>(cluster, "POST", `queues/q?${query}`, "m")).id;
    for (let count = 0; count < MESSAGES; count += 50)
      for (const query of ["group=other", "delay=1h"])
        await send(cluster, "POST", `queues/q/batch?${query}`, { messages: Array<string>(50).fill("m") });
    const [visible, delayed, cancelled] = [await add("group=a"), await add("group=a&delay=2h"), await add("group=a&delay=3h")];
    const cheap = async <T = Listed[]>(path: string): Promise<T> => {
      const { reply, keys } = await measure<T>(cluster, `queues/q/messages${path}`);
      expect(keys).toBeLessThan(40);
      return reply;
    };
    for (const id of [visible, delayed]) expect(await cheap(`/${id}`)).toMatchObject({ id });
    expect(idsOf(await send(cluster, "GET", "queues/q/messages?state=all&group=a"))).toEqual([delayed, cancelled, visible]);
    await send(cluster, "DELETE", `queues/q/delayed/${cancelled}`);
    const [urgent, last] = [await add("group=a&priority=0"), await add("group=a")];
    expect(idsOf(await cheap("?state=all&group=a"))).toEqual([delayed, urgent, visible, last]);
    await cluster.lab.compact();
    expect([await cheap(`/${delayed}`), await cheap(`/${cancelled}`)]).toMatchObject([{ state: "delayed" }, { state: "absent" }]);
  }));

describe("with details", () => {
  test("the lists of queues and of targets have the counts of each queue", () =>
    run(async (cluster) => {
      const [failed] = await putInFlight(cluster, 3);
      await fail(cluster, failed!, "2h");
      await send(cluster, "POST", "queues/q?delay=1h", "later");
      await send(cluster, "POST", "queues/r", "now");
      await send(cluster, "PUT", "queues/t/target", { url: "https://app.test/" });
      const [{ dueAtMs }] = await send<[{ dueAtMs: number }]>(cluster, "GET", "queues/q/delayed?limit=1");
      const none = { visible: 0, delayed: 0, retrying: 0, inFlight: 0, dead: 0, nextDueAtMs: null };
      expect(await send(cluster, "GET", "queues?details=true&limit=2")).toEqual({
        names: ["q", "r"],
        more: true,
        details: [
          { ...none, delayed: 2, retrying: 1, inFlight: 2, nextDueAtMs: dueAtMs },
          { ...none, visible: 1 },
        ],
      });
      expect(await send(cluster, "GET", "targets?details=true")).toMatchObject([{ queue: "t", counts: none }]);
    }));

  test("a caller sees only its own queues", () =>
    V1Cluster.run(async (cluster) => {
      for (const name of ["a", "b"]) await send(cluster, "POST", `queues/${name}`, "m");
      const { token } = await send<{ token: string }>(cluster, "POST", "tokens", { allow: ["queues:b:read"], ttl: "1h" });
      const reply = await cluster.request("GET", "/v1/queues?details", undefined, { authorization: `Bearer ${token}` })(0);
      expect(await reply.json()).toMatchObject({ names: ["b"], details: [{ visible: 1 }] });
    }));
});
