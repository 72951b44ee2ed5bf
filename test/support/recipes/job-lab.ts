/** A job on a test store, and the tests of its retries, which also run with the stores of earlier releases. */
import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import * as current from "../../../client/all.ts";
import type { TestStore } from "../../../testing/test-store.ts";
import { startTestStore } from "./deployed-test-store.ts";

export const url = "https://app.test/jobs";
export const secret = "a signing secret for the tests";
export const MINUTE = 60_000;
export const EMPTY = { visible: 0, delayed: 0, inFlight: 0, dead: 0 };

type ClientOf = (store: TestStore) => current.FullClient;

/** Starts a store, and serves and declares the job `mail`. */
export async function setUp(starting = startTestStore({ allow: ["queues:jobs.*:manage"] }), clientOf?: ClientOf) {
  const store = await starting;
  onTestFinished(() => store[Symbol.asyncDispose]());
  const q = clientOf?.(store) ?? store.client().q;
  const handler = vi.fn<() => unknown>();
  const define = (sdk = current, input: z.ZodType = z.number(), options: current.JobOptions = {}) =>
    sdk.defineJobs({ mail: sdk.job({ input, ...options }, handler) }, { client: q, secret, onError: () => {} });
  const jobs = define();
  store.serve(url, jobs.fetch);
  const sync = async (set = jobs) => (await store.run(set.sync({ url, log: () => {} }))).problem;
  const problem = await sync();
  const queue = q.queue("jobs.mail");
  const enqueue = async (waitMs: number) => (await store.run(jobs.mail.enqueue(1)), store.advance(waitMs));
  const [state, attempts] = [() => store.run(queue.state()), () => store.run(queue.target.attempts())];
  return { store, jobs, handler, problem, define, sync, enqueue, state, attempts };
}

/** What must work with the stores of all releases that have jobs. */
export function testRetryControl(start: () => Promise<TestStore> | undefined, clientOf?: ClientOf): void {
  test.each([0, 1_000])("a run of %i ms can ask for a later retry, or for none", async (durationMs) => {
    const { store, handler, enqueue, state, attempts } = await setUp(start(), clientOf);
    const fail = (error: Error) => handler.mockImplementationOnce(() => store.time.sleep(durationMs).then(() => Promise.reject(error)));
    fail(new current.RetryAfterError("busy", "10m"));
    fail(new current.RetryAfterError("busy", new Date(store.client().q.host.clockMs() + 20 * MINUTE)));
    fail(new current.PermanentError("closed", { cause: "410" }));
    await enqueue(9 * MINUTE);
    expect(handler).toHaveBeenCalledTimes(1);
    await store.advance(10 * MINUTE);
    expect(handler).toHaveBeenCalledTimes(2);
    await store.advance(2 * MINUTE);
    expect(await state()).toMatchObject({ ...EMPTY, dead: 1 });
    expect((await attempts())[0]).toMatchObject({ deliveries: 3, response: "PermanentError: closed\nCaused by: 410" });
  });

  test("maxAttempts applies until it is removed", async () => {
    const { store, jobs, handler, define, sync, enqueue, state } = await setUp(start(), clientOf);
    handler.mockRejectedValue(new Error("broken"));
    const limited = define(current, z.number(), { maxAttempts: 2 });
    store.serve(url, limited.fetch);
    await sync(limited);
    await enqueue(MINUTE);
    expect([await state(), handler.mock.calls.length]).toMatchObject([{ ...EMPTY, dead: 1 }, 2]);
    store.serve(url, jobs.fetch);
    await sync();
    await enqueue(MINUTE);
    expect(await state()).toMatchObject({ delayed: 1, dead: 1 });
  });
}
