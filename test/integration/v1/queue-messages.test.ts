/** The list of a queue's messages, and the lookup by ID. queue-list-costs.test.ts has their costs. */
import { expect, test } from "vitest";
import type { FindMessagesOptions, FullClient } from "../../../client/all.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

/** Reads all pages. @returns the state and body of each message */
async function listAll(q: FullClient, options: FindMessagesOptions = {}): Promise<string[]> {
  const all: string[] = [];
  for (let after: string | undefined; ;) {
    const page = await q.queue("q").messages({ limit: 1, ...options, after });
    if (page.length === 0) return all;
    all.push(...page.map(({ state, value }) => `${state} ${value}`));
    after = page.at(-1)!.cursor;
  }
}

test("every message is listed once, by state and group, and is found by its ID after a compaction", () =>
  V1Cluster.run(
    async (cluster) => {
      const q = cluster.client();
      const queue = q.queue("q");
      const group = "kunde/ä~1";
      await queue.configure({ maxDeliveries: 2 });
      const taken = async (value: string, visibility: "1h" | "1s", more = {}) => {
        await queue.put(value, more);
        return (await queue.take({ visibility }))[0]!;
      };
      await (await taken("dead", "1h", { group })).nack({ dead: true, reason: "bad" });
      const failing = await taken("failing", "1h", { group });
      await failing.nack({ delay: "2h" });
      await (await taken("retry", "1h")).nack({ delay: "3h" });
      await taken("running", "1h", { group: `x~${group}` });
      await (await taken("timed out twice", "1h")).nack({ delay: "0s" });
      await queue.take({ visibility: "1s" });
      await taken("timed out", "1s");
      const [blocked] = await queue.putAll(["blocked 1", "blocked 2"], { group });
      await queue.put("due", { delay: "1s", priority: 1 });
      await queue.put("later", { delay: "1h", group });
      await cluster.time.sleep(2_000);
      await cluster.lab.compact();

      const delayed = ["delayed later", "retrying failing", "retrying retry"];
      const visible = ["due", "timed out", "blocked 1", "blocked 2"].map((value) => `visible ${value}`);
      expect(await listAll(q)).toEqual(["inFlight running", ...delayed, ...visible, "dead dead", "dead timed out twice"]);
      expect(await listAll(q, { state: "retrying" })).toEqual(delayed.slice(1));
      expect(await listAll(q, { state: "retrying", group })).toEqual([delayed[1]]);
      expect(await listAll(q, { group })).toEqual([...delayed.slice(0, 2), ...visible.slice(2), "dead dead"]);
      for (const { cursor: _, ...listed } of await queue.messages()) expect(await queue.message(listed.id)).toEqual(listed);
      expect(await queue.message(blocked!)).toMatchObject({ group, waits: [{ reason: "group", behind: failing.id }] });
      expect(await queue.dead.list()).toMatchObject([{ reason: "bad" }, { reason: "maxDeliveries", failedAtMs: expect.any(Number) }]);
      await expect(queue.messages({ state: "visible", after: blocked })).rejects.toMatchObject({ reason: "badField" });
    },
    { allow: ["queues:q:manage"] },
  ));

test("pages cover any number of delayed messages that are due", () =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    const values = Array.from({ length: 300 }, (_, n) => String(n));
    for (let n = 0; n < 300; n += 50) await q.queue("q").putAll(values.slice(n, n + 50), { delay: "1m" });
    await cluster.time.sleep(61_000);
    expect(await listAll(q, { state: "visible", limit: 30 })).toEqual(values.map((value) => `visible ${value}`));
  }));

test("an ID that is not in the queue is gone or unknown, as long as the history can tell", () =>
  V1Cluster.run(async (cluster) => {
    const q = cluster.client();
    const queue = q.queue("q");
    const [id, other] = [await queue.put("a"), await q.queue("other").put("b")];
    await (await queue.take())[0]!.ack();
    const states = () =>
      Promise.all([id, String(Number(id)), other, `${id}.0001`, "999999"].map(async (one) => (await queue.message(one)).state));
    expect(await states()).toEqual(["gone", "gone", "unknown", "unknown", "unknown"]);
    await cluster.lab.compact();
    expect(await states()).toEqual(["absent", "absent", "absent", "absent", "unknown"]);
    await expect(queue.message("nonsense")).rejects.toMatchObject({ reason: "badField" });
  }));
