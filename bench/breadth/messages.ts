/** Queues, jobs, schedules, subscriptions and topics. */
import { type Case, FILLERS, VALUE, putInFlight } from "./case.ts";
import { type MeasuredMember, forEachOf } from "./measured-member.ts";

const QUEUE = "/v1/queues/q";
/** What `readJobs` of the console sends, every five seconds. */
const JOBS_PAGE = ["/v1/targets?details=true", "/v1/schedules", "/v1/subscriptions"];

/** Adds messages and takes them. @returns a function that reports each of them as failed */
async function takeAll(member: MeasuredMember, count: number): Promise<() => Promise<void>> {
  const queue = member.q.queue("q");
  await forEachOf(count / 50, 2, () => queue.putAll(Array<string>(50).fill(VALUE)));
  const taken: Awaited<ReturnType<typeof queue.take>> = [];
  while (taken.length < count) taken.push(...(await queue.take({ max: 100, visibility: "1h" })));
  return () => forEachOf(count, 64, (at) => taken[at]!.nack({ delay: "1h" }));
}

const retries: Case = {
  name: "queue retries",
  size: 2_000,
  unit: "messages",
  async run(member, size) {
    const failAll = await takeAll(member, size);
    await member.measure(`GET ${QUEUE}/delayed?limit=1, all in flight`, ({ send }) => send("GET", `${QUEUE}/delayed?limit=1`));
    await member.measureGet(`${QUEUE}/flight?limit=100`);
    await failAll();
    for (const path of ["/retries?limit=100", "/retries/count", "/delayed?limit=100", ""]) await member.measureGet(QUEUE + path);
    await member.measure(`POST ${QUEUE}/retries/run`, ({ send }) => send("POST", `${QUEUE}/retries/run`), { times: 0 });
  },
};

const groups: Case = {
  name: "queue groups",
  size: 300,
  unit: "groups in flight",
  async run(member, size) {
    const queue = member.q.queue("q");
    await forEachOf(size, 64, (at) => queue.put(VALUE, { group: `g${at}` }));
    for (let left = size; left > 0;) left -= (await queue.take({ max: 100, visibility: "1h" })).length;
    await member.measureGet(`${QUEUE}/delayed?limit=1`);
    await member.measure("queue.put, take and ack", async ({ q }, at) => {
      await q.queue("q").put(VALUE, { group: `other${at}` });
      await (await q.queue("q").take())[0]!.ack();
    });
  },
};

const deadLetters: Case = {
  name: "queue dead letters",
  size: 600,
  unit: "dead letters",
  async run(member, size) {
    await member.send("PUT", QUEUE, { maxDeliveries: 1 });
    const failAll = await takeAll(member, size);
    await failAll();
    await member.measureGet(`${QUEUE}/dead?limit=100`);
    await member.measure(`POST ${QUEUE}/batch and take, of 50`, (via) => putInFlight(via, "q"));
    await member.measure(`POST ${QUEUE}/dead/redrive`, ({ send }) => send("POST", `${QUEUE}/dead/redrive`), { times: 0 });
  },
};

const lists: Case = {
  name: "queue list",
  size: 100,
  unit: "queues and schedules",
  targets: { "quorate queue list": { requests: 10 } },
  async run(member, size) {
    await forEachOf(size, FILLERS, async (at) => {
      await member.send("POST", `/v1/queues/q${at}`, VALUE);
      await member.send("PUT", `/v1/schedules/s${at}`, { every: "24h", queue: `q${at}` });
    });
    for (const args of ["queue list", "schedule list"]) await member.measureCommand(args);
    await member.measure("POST /v1/schedules/s1/run", ({ send }) => send("POST", "/v1/schedules/s1/run"));
  },
};

const jobs: Case = {
  name: "jobs",
  size: 20,
  unit: "jobs",
  flags: ["--push-hosts=127.0.0.1"],
  async run(member, size) {
    await forEachOf(size, FILLERS, async (at) => {
      const name = `jobs.j${at}`;
      await member.send("PUT", `/v1/queues/${name}/target`, { url: `${member.url}/never-due` });
      await member.send("POST", `/v1/queues/${name}?delay=1h`, VALUE);
      if (at % 2 === 0) await member.send("PUT", `/v1/subscriptions/${name}`, { source: { prefix: `orders${at}/` } });
    });
    await member.measure("kv.put beside subscriptions", ({ q }) => q.kv.put("other", VALUE), { times: 200 });
    await member.measure("console: Overview", ({ send }) => send("GET", "/v1/incident?brief"), { times: 5 });
    await member.measure("console: Incident", ({ send }) => send("GET", "/v1/incident"), { times: 5 });
    await member.measure("console: Jobs", ({ send }) => Promise.all(JOBS_PAGE.map((path) => send("GET", path))), { times: 5 });
  },
};

const topics: Case = {
  name: "topics",
  size: 700,
  unit: "events",
  async run(member, size) {
    await forEachOf(size, 64, () => member.q.topic("t").publish(VALUE));
    await member.measure("topic.publish", ({ q }) => q.topic("t").publish(VALUE), { times: 200 });
    await member.measure("topic.read and ack of one event", async ({ q }) => {
      const { events } = await q.topic("t").read({ consumer: "mail", limit: 1 });
      await events[0]!.ack();
    });
    await member.measureGet("/v1/topics/t?after=0&limit=100");
  },
};

export const MESSAGE_CASES: readonly Case[] = [retries, groups, deadLetters, lists, jobs, topics];
