/** What operators do to dead letters, schedules and folders has the effect that they have confirmed, and the timeline names them. */
import { describe, expect, test } from "vitest";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { signIn } from "../../support/access/deployment.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

/** Sends a request to a follower as the user `app`, who may not write the keys of schedules or of requirements. */
async function send<T>(cluster: V1Cluster, method: string, path: string, body?: unknown, headers = {}): Promise<T> {
  const reply = await cluster.request(method, `/v1/${path}`, body, { ...signIn("app"), ...headers })(1);
  const text = await reply.text();
  expect(reply.ok, text).toBe(true);
  return JSON.parse(text || "{}") as T;
}

async function fail(cluster: V1Cluster, name: string): Promise<void> {
  for (const message of await cluster.client().queue(name).take({ max: 10 })) await message.nack({ dead: true });
}

async function addDead(cluster: V1Cluster, ...bodies: string[]): Promise<void> {
  await cluster.client().queue("q").putAll(bodies);
  await fail(cluster, "q");
}

const asRoot = ({ store }: V1Cluster["members"][number]) => ({ auth: { user: "root", revision: store.auth.revision } });

async function timeline(cluster: V1Cluster, name: string): Promise<string[]> {
  const { entries } = await send<ReplyOf<"GET /v1/timeline">>(cluster, "GET", `timeline?name=${name}`, undefined, signIn("root"));
  return entries.map(({ text, by }) => `${text} by ${by?.user}`).toReversed();
}

describe.each([
  ["DELETE", "dead", "deleted"],
  ["POST", "dead/redrive", "retried"],
])("%s %s with a count", (method, path, done) => {
  const countedPath = async (cluster: V1Cluster): Promise<string> => {
    const { dead, revision } = await cluster.client().queue("q").state();
    return `queues/q/${path}?count=${dead}&revision=${revision}`;
  };
  const listDead = (cluster: V1Cluster) => send<ReplyOf<"GET /v1/queues/{name}/dead">>(cluster, "GET", "queues/q/dead");

  test("spares later dead letters, also one between the others and in a repeat", () =>
    V1Cluster.run(async (cluster) => {
      const queue = cluster.client().queue("q");
      await queue.putAll(["a", "slow", "b"]);
      const [a, slow, b] = await queue.take({ max: 3 });
      for (const message of [a!, b!]) await message.nack({ dead: true });
      const counted = await countedPath(cluster);
      await slow!.nack({ dead: true });
      await addDead(cluster, "late");
      for (const _ of [1, 2]) expect(await send(cluster, method, counted, undefined, { "idempotency-key": "k" })).toEqual({ count: 2 });
      const failedAtMs = expect.any(Number) as number;
      expect(await listDead(cluster)).toMatchObject(["slow", "late"].map((body) => ({ body, failedAtMs })));
      expect((await timeline(cluster, "q")).slice(1)).toEqual([`had dead letters ${done} by app`]);
    }));

  test("still works after a compaction", () =>
    V1Cluster.run(async (cluster) => {
      await addDead(cluster, "a", "b");
      const counted = await countedPath(cluster);
      await addDead(cluster, "late");
      const [member] = cluster.members;
      await member!.propose({ kind: "compact", revision: (await cluster.client().queue("q").state()).revision }, asRoot(member!));
      expect(await send(cluster, method, counted)).toEqual({ count: 2 });
      expect(await listDead(cluster)).toMatchObject([{ body: "late" }]);
    }));

  test("includes a last delivery that had timed out, but none that times out later", () =>
    V1Cluster.run(async (cluster) => {
      const queue = cluster.client().queue("q");
      await send(cluster, "PUT", "queues/q", { maxDeliveries: 1 });
      await queue.putAll(["later", "counted"]);
      await queue.take({ visibility: "10s" });
      await queue.take({ visibility: "1s" });
      await cluster.time.sleep(2_000);
      const counted = await countedPath(cluster);
      await cluster.time.sleep(10_000);
      expect(await send(cluster, method, counted)).toEqual({ count: 1 });
      expect(await listDead(cluster)).toMatchObject([{ body: "later" }]);
    }));
});

test("a run by hand during a pause is the last run, and each action is an event with its user", () =>
  V1Cluster.run(async (cluster) => {
    await send(cluster, "PUT", "schedules/s", { every: "10s", queue: "q" });
    await send(cluster, "POST", "schedules/s/pause");
    await cluster.time.sleep(11_000);
    await send(cluster, "POST", "schedules/s/run");
    await cluster.time.sleep(1_000);
    await send(cluster, "POST", "schedules/s/resume");
    expect(await send(cluster, "GET", "schedules/s")).toMatchObject({ runs: [{ outcome: "queued" }, { outcome: "missed" }] });
    expect(await timeline(cluster, "s")).toEqual(["created", "paused", "run by hand", "resumed"].map((done) => `was ${done} by app`));
  }));

describe("the run of a schedule whose message is deleted", () => {
  async function startRun(cluster: V1Cluster): Promise<void> {
    await send(cluster, "PUT", "schedules/s", { every: "1h", queue: "q" });
    await send(cluster, "POST", "schedules/s/run");
  }

  async function outcome(cluster: V1Cluster): Promise<string> {
    return (await send<ReplyOf<"GET /v1/schedules/{name}">>(cluster, "GET", "schedules/s")).runs[0]!.outcome;
  }

  test.each(["queues/q/messages", "queues/q"])("is skipped after DELETE %s", (path) =>
    V1Cluster.run(async (cluster) => {
      await startRun(cluster);
      await send(cluster, "DELETE", path);
      expect(await outcome(cluster)).toBe("skipped");
    }),
  );

  test("has failed if its retry is cancelled", () =>
    V1Cluster.run(async (cluster) => {
      await startRun(cluster);
      const [message] = await cluster.client().queue("q").take();
      await message!.nack({ delay: "10m" });
      await send(cluster, "DELETE", `queues/q/delayed/${message!.id}`);
      expect(await outcome(cluster)).toBe("failed");
    }));
});

test("the timeline names who has required a service, and the member whose events it has", () =>
  V1Cluster.run(async (cluster) => {
    await send(cluster, "PUT", "required-services/api");
    expect(await timeline(cluster, "api")).toEqual(["is required by app"]);
    const member = cluster.members[1]!;
    const { seenBy } = await send<ReplyOf<"GET /v1/timeline">>(cluster, "GET", "timeline");
    expect(seenBy).toBe(member.members().find(({ id }) => id === member.memberId)!.name);
  }));

test("an undo can keep the keys that were created since, and be limited to some keys", () =>
  V1Cluster.run(async (cluster) => {
    for (const key of ["a", "b", "c"]) await send(cluster, "PUT", `kv/store/${key}`, "1");
    const { revision } = await send<{ revision: number }>(cluster, "DELETE", "kv/store/?prefix");
    for (const key of ["b", "new"]) await send(cluster, "PUT", `kv/store/${key}`, "2");
    const body = { prefix: "store/", since: revision - 1, keepNewer: true, only: ["store/a", "store/b", "store/new"] };
    const { keys } = await send<ReplyOf<"POST /v1/undo">>(cluster, "POST", "undo", body);
    expect(keys.map(({ action }) => action)).toEqual(["write", "keepNewer", "keepNewer"]);
    const client = cluster.client();
    expect(await Promise.all(["a", "b", "c", "new"].map(async (key) => (await client.kv.get(`store/${key}`))?.value))).toEqual([
      "1",
      "2",
      undefined,
      "2",
    ]);
  }));

test("a configuration with a value named __proto__ is rolled back", () =>
  V1Cluster.run(async (cluster) => {
    const publish = (value: string) => send<{ revision: number }>(cluster, "PUT", "config/c/__proto__", value);
    const [first, second] = [await publish("1"), await publish("2")];
    const body = `{"to":${first.revision},"if":{"__proto__":${second.revision}}}`;
    expect(await send(cluster, "POST", "config/c/rollback", body)).toMatchObject({ changed: ["__proto__"] });
  }));
