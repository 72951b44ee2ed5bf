/** The v1 API of three members in virtual time, for tests that choose where and how often each request is delivered. */
import { nextTick } from "../../adapters/cron/next-tick.ts";
import { type FullClient, connectAll } from "../../client/all.ts";
import { createApp } from "../../core/api/app/create-app.ts";
import { v1Routes } from "../../core/api/v1/routes.ts";
import { Xoshiro128 } from "../../core/raft/prng.ts";
import type { SeenFacts } from "../../core/replica/member-facts.ts";
import type { Replica } from "../../core/replica/replica.ts";
import { LATEST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import { STARTED_AT, storeOptions, randomBytes } from "../../testing/memory-member.ts";
import { VirtualTime } from "../../testing/virtual-time.ts";
import { LabCluster } from "./lab-cluster.ts";
import { localAuthenticator } from "./local-authenticator.ts";

const ORIGIN = "http://store.test";
const BODY_BYTES_MAX = 2 * 1024 * 1024;

/** Delivers a request to a member: 0 is the first leader, 1 and 2 are its followers. */
export type Deliver = (member: number, signal?: AbortSignal) => Promise<Response>;

export class V1Cluster implements AsyncDisposable {
  readonly time: VirtualTime;
  readonly lab: LabCluster;
  /** The first leader, then its followers. */
  readonly members: readonly Replica[];
  /** What the members report to each other. Default: they do not respond. */
  facts: SeenFacts | undefined;
  readonly #apps: readonly ReturnType<typeof createApp>["app"][];
  readonly #errors: unknown[] = [];
  #clients = 0;

  private constructor(time: VirtualTime, lab: LabCluster) {
    this.time = time;
    this.lab = lab;
    this.members = [...new Set([lab.leader!, "1", "2", "3"] as const)].map((id) => lab.replica(id));
    const onError = (error: unknown): void => void this.#errors.push(error);
    this.#apps = this.members.map((member) => {
      const platform = this.#platform(`member ${member.memberId}`);
      const routes = v1Routes({
        ...storeOptions(),
        ...platform,
        member,
        authenticator: localAuthenticator(member, platform.wallMs),
        after: (ms, act) => time.after(ms, act),
        onInternalError: onError,
        maxRequestBytes: BODY_BYTES_MAX,
        version: "test",
        nextTick,
        factsOf: () => Promise.resolve(this.facts),
        outbound: { refusal: () => undefined, send: () => Promise.resolve({ status: null, error: "ECONNREFUSED" }) },
      });
      return createApp({ member, routes, access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: BODY_BYTES_MAX, onError }).app;
    });
  }

  /** Runs a test on a new cluster, and moves time as far as it needs. @param rules version of the state machine */
  static async run<T>(work: (cluster: V1Cluster) => Promise<T>, rules = LATEST_STATE_VERSION): Promise<T> {
    const time = new VirtualTime();
    await using cluster = new V1Cluster(time, await LabCluster.start(time, 1));
    await time.run(cluster.members[0]!.propose({ kind: "rules", rules }).then(() => cluster.sync()));
    return await time.run(work(cluster));
  }

  #platform(name: string) {
    const { time } = this;
    const prng = new Xoshiro128(1, name);
    return {
      monotonicMs: () => time.now,
      wallMs: () => STARTED_AT + time.now,
      sleep: (ms: number, signal?: AbortSignal) => time.sleep(ms, signal),
      randomBytes: (count: number) => randomBytes(prng, count),
    };
  }

  /** Prepares a request. @param body sent as JSON, unless it is text */
  request(method: string, path: string, body?: unknown, headers: Readonly<Record<string, string>> = {}): Deliver {
    const text = body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body);
    return this.#deliver(ORIGIN + path, { method, headers, body: text });
  }

  #deliver(url: string, init: RequestInit): Deliver {
    return async (member, signal) => this.#apps[member]!.fetch(new Request(url, { ...init, ...(signal && { signal }) }));
  }

  /** A client whose requests other than GET go through a proxy. */
  client(proxy: (deliver: Deliver) => Promise<Response> = (deliver) => deliver(0)): FullClient {
    return connectAll({
      url: ORIGIN,
      platform: this.#platform(`client ${this.#clients++}`),
      fetch: (url, init) => (init.method === "GET" ? this.#deliver(url, init)(0) : proxy(this.#deliver(url, { ...init, signal: null }))),
    });
  }

  /** Waits until every member has applied what is committed. @returns the revision */
  async sync(): Promise<number> {
    for (const member of this.members) await member.readBarrier();
    return this.members[0]!.store.revision;
  }

  /** Compacts all history, and runs `work` while the store exceeds its quota. */
  async whileFull<T>(work: () => Promise<T>): Promise<T> {
    await this.sync();
    await this.lab.compact();
    const leader = this.members[0]!;
    const store = leader.store as unknown as { quotaBytes: number };
    const { quotaBytes } = store;
    const alarm = { memberId: leader.memberId, alarm: "nospace" } as const;
    store.quotaBytes = 1;
    await leader.propose({ kind: "alarm", action: "activate", alarm });
    try {
      return await work();
    } finally {
      store.quotaBytes = quotaBytes;
      await leader.propose({ kind: "alarm", action: "deactivate", alarm });
    }
  }

  /** @throws errors inside the members, which are bugs */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab.close();
    this.time.close();
    for (const error of this.#errors) throw error;
    for (const difference of this.lab.differences) throw new Error(difference);
  }
}
