/**
 * An app that uses locks and jobs while its cluster is upgraded. Two instances take invoice numbers under one lock, and enqueue a job
 * for each. They have the client of this build, because clients are upgraded first. One lock is held, and one job keeps failing,
 * throughout.
 */
import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { expect } from "vitest";
import * as z from "zod";
import * as sdk from "../../../client/all.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

/** What each instance and the jobs have to get done between two steps. */
const PROGRESS = 3;
/** The defaults would leave a job whose member has stopped waiting for minutes. */
const DELIVERY = { timeout: "10s", backoff: { min: "1s", max: "1s" }, maxAttempts: 1_000 };

function createInstance(endpoints: readonly string[], onRun: (job: "send" | "blocked") => void) {
  const q = sdk.connect({ endpoints });
  const jobs = sdk.defineJobs(
    {
      send: sdk.job({ input: z.number(), ...DELIVERY }, async ({ input, txn }) => {
        await txn().put(`sent/${input}`, "").commit();
        onRun("send");
      }),
      blocked: sdk.job(DELIVERY, () => onRun("blocked")),
    },
    { client: q, secret: "a signing secret for the tests", onError: () => {} },
  );
  return { q, jobs, issued: [] as { number: number; fence: bigint }[] };
}

type Instance = ReturnType<typeof createInstance>;

export class InvoiceApp {
  readonly #instances: readonly [Instance, Instance];
  readonly #server: Server;
  #longHold: sdk.LockHold | undefined;
  #running: Promise<void>[] = [];
  #isPaused = false;
  #isBlocked = true;
  #sent = 0;
  #hasBlockedRun = false;
  #lastError: unknown;

  private constructor(endpoints: readonly string[]) {
    const onRun = (job: "send" | "blocked"): void => {
      if (job === "send") this.#sent++;
      else if (this.#isBlocked) throw new Error("not before the upgrade has ended");
      else this.#hasBlockedRun = true;
    };
    this.#instances = [createInstance(endpoints, onRun), createInstance(endpoints, onRun)];
    let requests = 0;
    const fetch = (request: Request): Promise<Response> => this.#instances[requests++ % 2]!.jobs.fetch(request);
    this.#server = serve({ fetch, hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false }) as Server;
  }

  /** Serves and declares the jobs. */
  static async start(endpoints: readonly string[]): Promise<InvoiceApp> {
    const app = new InvoiceApp(endpoints);
    await once(app.#server, "listening");
    const [{ q, jobs }] = app.#instances;
    const url = `http://127.0.0.1:${(app.#server.address() as AddressInfo).port}/jobs`;
    // A new cluster refuses targets until its leader has seen all members.
    await expect.poll(() => jobs.sync({ url, log: () => {} }).then(({ problem }) => ({ problem }))).toEqual({ problem: undefined });
    await jobs.blocked.enqueue();
    app.#longHold = await q.lock("long", { ttl: "1h", read: ["long"] });
    return app;
  }

  start(): void {
    this.#isPaused = false;
    this.#running = this.#instances.map((instance) => this.#issueNumbers(instance));
  }

  /** Resolves when no number is being issued. Jobs continue. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all(this.#running);
  }

  /** Waits until both instances have issued further numbers, and further jobs have run. */
  async more(): Promise<void> {
    const count = (): number[] => [...this.#instances.map(({ issued }) => issued.length), this.#sent];
    const before = count();
    await untilTrue(() => count().every((now, index) => now >= before[index]! + PROGRESS), {
      what: () => `numbers and jobs advance from ${before.join()}: ${count().join()}; last error: ${String(this.#lastError)}`,
    });
  }

  async #issueNumbers({ q, jobs, issued }: Instance): Promise<void> {
    while (!this.#isPaused) {
      try {
        await q.withLock("invoices", { read: ["invoice"], ttl: "10s" }, async (hold, { values }) => {
          const number = Number(values.invoice?.value ?? 0) + 1;
          const { succeeded } = await hold.txn().put("invoice", `${number}`).enqueue(jobs.send, number).commitAndRelease();
          if (succeeded) issued.push({ number, fence: hold.fence });
        });
      } catch (error) {
        // A call can fail while a member stops. If it took effect, its number is in the store, and its job must run too.
        if (!(error instanceof sdk.QuorateError)) throw error;
        this.#lastError = error;
      }
    }
  }

  /** Lets all jobs finish, and compares the store with what the instances were told. */
  async expectNothingLostOrRepeated(): Promise<void> {
    const [, { q, jobs }] = this.#instances;
    this.#isBlocked = false;
    for (const { queue } of [jobs.send, jobs.blocked])
      await expect.poll(() => q.queue(queue).state(), { message: queue }).toMatchObject({ visible: 0, delayed: 0, inFlight: 0 });
    expect(this.#hasBlockedRun, "the job that failed throughout has run").toBe(true);

    const issued = this.#instances.flatMap((instance) => instance.issued).toSorted((a, b) => a.number - b.number);
    expect(
      issued.filter(({ number }, index) => number === issued[index - 1]?.number),
      "numbers issued twice",
    ).toEqual([]);
    expect(
      issued.filter(({ fence }, index) => fence <= (issued[index - 1]?.fence ?? 0n)),
      "fences out of order",
    ).toEqual([]);
    const last = (await q.kv.get("invoice"))!;
    expect(last.version, "writes of the last number").toBe(Number(last.value));
    expect(issued.at(-1)!.number).toBeLessThanOrEqual(last.version);

    const commits = new Map<string, number>();
    for await (const { key, version } of q.keys("sent/").list()) commits.set(key, version);
    const numbers = Array.from({ length: last.version }, (_, index) => `${index + 1}`);
    expect(
      numbers.filter((number) => !commits.has(number)),
      "jobs lost",
    ).toEqual([]);
    expect(
      numbers.filter((number) => commits.get(number) !== 1),
      "jobs that committed twice",
    ).toEqual([]);

    await expect(q.lock("long", { wait: 0 })).rejects.toMatchObject({ reason: "held" });
    expect(await this.#longHold!.txn().put("long", "still held").commit()).toMatchObject({ succeeded: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close();
    this.#server.closeAllConnections();
    await this.pause();
    await this.#longHold?.release();
  }
}
