/** Jobs run when the app and the store are of different releases. */
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import * as z from "zod";
import * as current from "../../../client/all.ts";
import { TestStore } from "../../../testing/test-store.ts";
import { EMPTY, MINUTE, secret, testRetryControl, url } from "../../support/recipes/job-lab.ts";
import { NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../../support/project/release.ts";

const loadSdk = (release: string): Promise<typeof current> => import(join(unpackRelease(release), "client/all.ts"));

async function startStoreOf(release: string): Promise<TestStore> {
  const earlier: { TestStore: typeof TestStore } = await import(join(unpackRelease(release), "testing/test-store.ts"));
  return earlier.TestStore.start();
}

describe.skipIf(!hasRelease(NEWEST_RELEASE)).each([NEWEST_RELEASE])(`with the release %s (${NEEDS_HISTORY})`, (release) => {
  testRetryControl(
    () => startStoreOf(release),
    (store) => connectTo(current, store),
  );

  test("its app runs jobs with the store of this build", async () => {
    await using store = await TestStore.start();
    await expectJobsRun(await loadSdk(release), store);
  });

  test("its app runs jobs without input behind a check for cross-site forms", async () => {
    await expectNoForms(await loadSdk(release));
  });

  test("its store runs the jobs of an app of this build", async () => {
    await using store = await startStoreOf(release);
    await expectJobsRun(current, store);
  });
});

test("an app of this build runs jobs without input behind a check for cross-site forms", () => expectNoForms(current));

/** Like SvelteKit and Astro, the app refuses a POST with a type that a form can send, or with none. */
async function expectNoForms(sdk: typeof current): Promise<void> {
  await using store = await TestStore.start();
  const ran = new Set<string>();
  const jobs = sdk.defineJobs(
    { refresh: sdk.job({}, () => void ran.add("refresh")), tick: sdk.job({ every: "1m" }, () => void ran.add("tick")) },
    { client: store.client().q, secret },
  );
  const form = /^(?:$|text\/plain|multipart\/form-data|application\/x-www-form-urlencoded)/;
  store.serve(url, (request) =>
    form.test(request.headers.get("content-type") ?? "") ? new Response(null, { status: 403 }) : jobs.fetch(request),
  );
  expect((await store.run(jobs.sync({ url, log: () => {} }))).problem).toBeUndefined();
  await store.run(jobs.refresh.enqueue());
  await store.advance(2 * MINUTE);
  expect(ran).toEqual(new Set(["refresh", "tick"]));
}

/** The clients of a test store are those of its own release. */
function connectTo(sdk: typeof current, store: TestStore): current.FullClient {
  const { time } = store;
  const { q: own, network } = store.client();
  return sdk.connect({
    url: "http://store.test",
    fetch: network.fetch,
    platform: {
      monotonicMs: () => time.now,
      wallMs: () => own.host.clockMs(),
      sleep: (ms, signal) => time.sleep(ms, signal),
      randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    },
  });
}

/** Declares and runs a job with input and a cron job. The client and the route both come from `sdk`. */
async function expectJobsRun(sdk: typeof current, store: TestStore): Promise<void> {
  const { time } = store;
  const { q: own } = store.client();
  const q = connectTo(sdk, store);
  const runs: { order: string; deliveries: number }[] = [];
  const scheduled: number[] = [];
  const onError = vi.fn<() => void>();
  const jobs = sdk.defineJobs(
    {
      ship: sdk.job({ input: z.object({ order: z.string() }) }, async ({ input: { order }, message: { deliveries }, txn }) => {
        runs.push({ order, deliveries });
        if (order === "slow") await time.sleep(20_000);
        if (order === "failing" && deliveries === 1) throw new Error("the first attempt fails");
        await txn().put(`orders/${order}`, "shipped").commit();
      }),
      report: sdk.job({ cron: "*/5 * * * *" }, ({ scheduledAt }) => void scheduled.push(scheduledAt)),
    },
    { client: q, secret, onError },
  );
  store.serve(url, jobs.fetch);
  const firstRunAt = (Math.floor(own.host.clockMs() / (5 * MINUTE)) + 1) * 5 * MINUTE;
  expect((await store.run(jobs.sync({ url, log: () => {} }))).problem).toBeUndefined();

  await store.run(jobs.ship.enqueue({ order: "failing" }));
  await store.run(jobs.ship.enqueueAll([{ order: "quick" }, { order: "slow" }]));
  await store.run(q.txn().enqueue(jobs.ship, { order: "transactional" }).commit());
  await store.advance(firstRunAt + 6 * MINUTE - own.host.clockMs());

  expect(runs.toSorted((a, b) => a.order.localeCompare(b.order))).toEqual([
    { order: "failing", deliveries: 1 },
    { order: "failing", deliveries: 2 },
    { order: "quick", deliveries: 1 },
    { order: "slow", deliveries: 1 },
    { order: "transactional", deliveries: 1 },
  ]);
  expect(Object.keys(store.keys("orders/"))).toEqual(["orders/failing", "orders/quick", "orders/slow", "orders/transactional"]);
  expect(scheduled).toEqual([firstRunAt, firstRunAt + 5 * MINUTE]);
  expect(onError).toHaveBeenCalledOnce();
  for (const { queue } of [jobs.ship, jobs.report]) expect(await store.run(q.queue(queue).state()), queue).toMatchObject(EMPTY);
}
