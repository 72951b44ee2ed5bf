/** Who learns of which job's problem. */
import { expect, test } from "vitest";
import { LocalMember } from "../../test/support/members/local-member.ts";
import { localServices } from "../../test/support/members/local-services.ts";
import { EMPTY, ascii } from "../bytes/bytes.ts";
import { planTarget } from "../recipes/push/target.ts";
import { takeMessages } from "../recipes/queues/queue-take.ts";
import { enqueue } from "../recipes/queues/queue.ts";
import { putOp, txnOf } from "../recipes/requests.ts";
import type { JobFact, MemberFacts } from "../replica/cluster/member-facts.ts";
import { Scope } from "../tokens/scope.ts";
import { MemberStore } from "../local-store/member-store.ts";
import { reportJobs } from "./incident-jobs.ts";

const problem = "it keeps failing";
const jobProblems: readonly JobFact[] = [
  { job: "schedule", subject: "nightly", problem },
  { job: "target", subject: "mail", problem },
  { job: "target", subject: "orders", problem, namespace: "shop" },
  { job: "of a later release", subject: "x", problem },
];
const leader = { jobProblems } as MemberFacts;
const shop = { ...localServices(new LocalMember()), namespace: "shop" };
const main = { ...localServices(new LocalMember()), namespaceServices: () => [shop] };
const only = (kind: string, name: string) => ({ jobs: { count: 1, first: [{ kind, name, problem, queue: name }] } });

test("what the leader has seen is reported in its own store, and counted for administrators of the cluster", async () => {
  expect(await reportJobs(main, { user: "" }, leader)).toMatchObject({
    jobs: { count: 2 },
    namespaceJobs: [{ namespace: "shop", count: 1 }],
  });
  expect(await reportJobs(shop, { user: "" }, leader)).toEqual(only("target", "orders"));
});

test("a token sees only the jobs that it may read", async () => {
  const scope = new Scope({ restrictions: [{ allow: ["queues:mail:read"] }] });
  expect(await reportJobs(main, { user: "", scope }, leader)).toEqual(only("target", "mail"));
});

test("a user without roles learns of no job and no namespace", async () => {
  const member = new LocalMember();
  for (const name of ["root", "ann"]) await member.propose({ kind: "auth", change: { op: "userAdd", name, hash: null } });
  await member.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: "root" } });
  await member.propose({ kind: "auth", change: { op: "enable" } });
  const secured = { ...localServices(member), namespaceServices: () => [shop] };
  expect(await reportJobs(secured, { user: "ann" }, leader)).toEqual({ jobs: { count: 0, first: [] } });
});

test("stored problems are found without a leader, beyond the first page and among keys with invalid names", async () => {
  const services = localServices(new LocalMember());
  const store = new MemberStore(services.member, services);
  const value = ascii(JSON.stringify({ queue: "q", body: "", nextAtMs: null, problem }));
  for (const name of ["", "x".repeat(5_000), ...Array(150).keys()])
    await store.txn(txnOf([], [putOp(ascii(`/quorate/schedules/${name}`), value)]));
  const { count, first } = (await reportJobs(services, { user: "" }, undefined)).jobs;
  expect([count, first.length, first[0]]).toEqual([150, 50, { kind: "schedule", name: "0", problem }]);
});

test("a job without a target is reported once a message is due, unless a consumer takes its messages", async () => {
  const member = new LocalMember();
  const services = localServices(member);
  const context = { store: new MemberStore(member, services), host: services.host };
  const settings = { url: "https://app.test/", timeoutMs: 1_000, concurrency: 1, backoff: { minMs: 1_000, maxMs: 1_000 } };
  for (const [queue, protocol] of [
    ["jobs.new", "jobs"],
    ["hooks.a", undefined],
  ] as const) {
    const { operations } = await planTarget(context, queue, { settings: { ...settings, protocol }, author: {} });
    await context.store.txn(txnOf([], operations));
  }
  for (const queue of ["jobs.new", "jobs.old", "jobs.not.a.job", "jobs.taken", "hooks.b"]) await enqueue(context, queue, [EMPTY, EMPTY]);
  await enqueue(context, "jobs.old-delayed", [EMPTY], { delayMs: 5_000 });
  await takeMessages(context, "jobs.taken");
  const reported = async (): Promise<unknown[]> =>
    (await reportJobs(services, { user: "" }, undefined)).jobs.first
      .filter((job) => job.problem.includes("jobs.sync"))
      .map(({ name }) => name);
  expect(await reported()).toEqual(["jobs.old"]);
  member.advance(6_000);
  expect(await reported()).toEqual(["jobs.old-delayed", "jobs.old"]);
});

/** An app with the job `jobs.a`. Keys are written relative to `/quorate/`. */
async function startApp() {
  const member = new LocalMember();
  const outbound = { refusal: () => undefined } as unknown as NonNullable<typeof shop.outbound>;
  const app = { ...localServices(member, { outbound }), namespace: "shop" };
  const store = new MemberStore(member, app);
  const settings = {
    url: "https://app.test/",
    timeoutMs: 1_000,
    concurrency: 1,
    backoff: { minMs: 1_000, maxMs: 1_000 },
    protocol: "jobs",
  } as const;
  await store.txn(txnOf([], (await planTarget({ store, host: app.host }, "jobs.a", { settings, author: {} })).operations));
  const put = (key: string, value = {}) => store.txn(txnOf([], [putOp(ascii(`/quorate/${key}`), ascii(JSON.stringify(value)))]));
  const report = (allow?: string) =>
    reportJobs(app, { user: "", ...(allow && { scope: new Scope({ restrictions: [{ allow: [allow] }] }) }) }, undefined);
  const summary = async () => (await reportJobs({ ...main, namespaceServices: () => [app] }, { user: "" }, undefined)).namespaceFailures;
  return { member, put, report, summary };
}
const ID = "1".padStart(20, "0");

test("dead letters and critical services are counted for the cluster, and named only to readers", async () => {
  const { put, report, summary } = await startApp();
  await put("services/critical/a", { address: "critical.test", status: "passing" });
  expect(await summary()).toEqual([]);
  await put(`queues/jobs.a/x/${ID}`);
  for (const id of ["a", "b"]) await put(`services/api/${id}`, { address: "10.0.0.1", status: "critical" });
  expect(await summary()).toMatchObject([{ namespace: "shop", jobs: 0, deadLetters: 1, criticalServices: 1, onlyDefinedJobs: true }]);
  for (const queue of ["a%20b", "%zz", ""]) await put(`queues/${queue}/x/${ID}`);
  expect(await summary()).toMatchObject([{ deadLetters: 2, onlyDefinedJobs: false }]);
  expect((await report("queues:jobs.a:read")).deadLetters?.first).toEqual([{ queue: "jobs.a", count: 1 }]);
});

test("a job counts once, and a reader of only its schedule still learns of it", async () => {
  const { put, report, summary } = await startApp();
  await put("queues/jobs.a/target-health", { failing: { sinceMs: 0, lastMs: 60_000, count: 3, error: "HTTP 500" } });
  for (const name of ["jobs.a", "other"]) await put(`schedules/${name}`, { queue: "jobs.a", body: "", nextAtMs: null, problem: null });
  expect((await report()).jobs.first).toMatchObject([{ kind: "target" }]);
  expect((await report("schedules:other:read")).jobs.first).toMatchObject([{ name: "other" }]);
  await put("schedules/other", { queue: "jobs.a", body: "", nextAtMs: null, problem: "its token was revoked" });
  expect(await summary()).toMatchObject([{ jobs: 2 }]);
});

test("a message that keeps failing is reported after a minute, although others succeed", async () => {
  const { member, put, report } = await startApp();
  await put("push-failures/jobs.a/0");
  await put(`queues/jobs.a/d/${"9".repeat(15)}/5/${ID}!${member.nowMs.toString(36)}#3`);
  expect((await report()).jobs.count).toBe(0);
  member.advance(61_000);
  expect((await report()).jobs.first).toMatchObject([{ name: "jobs.a", problem: expect.stringContaining("keep failing") }]);
  await put("queues/jobs.a/target-paused");
  expect((await report()).jobs.count).toBe(0);
});
