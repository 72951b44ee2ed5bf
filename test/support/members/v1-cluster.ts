/** The v1 API of three members in virtual time, for tests that choose where and how often each request is delivered. */
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { type FullClient, connect } from "../../../client/all.ts";
import type { Fetch } from "../../../client/transport/http-store.ts";
import { createApp } from "../../../core/api/app/create-app.ts";
import { serveFetch } from "../../../core/api/http/exchange-fetch.ts";
import { Pipeline } from "../../../core/api/http/pipeline.ts";
import { v1Routes } from "../../../core/api/v1/routes.ts";
import { Xoshiro128 } from "../../../core/raft/prng.ts";
import type { SeenFacts } from "../../../core/replica/cluster/member-facts.ts";
import type { Member } from "../../../core/replica/member.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { STARTED_AT, storeOptions, randomBytes } from "../../../testing/memory-member.ts";
import { VirtualTime } from "../../../testing/virtual-time.ts";
import { Credentials, type DeploymentOptions, NAMESPACE, PASSWORD, enableAuthentication } from "../access/deployment.ts";
import { LabCluster } from "./lab-cluster.ts";
import { localAuthenticator } from "./local-authenticator.ts";

const ORIGIN = "http://store.test";
const BODY_BYTES_MAX = 2 * 1024 * 1024;

/** Delivers a request to a member: 0 is the first leader, 1 and 2 are its followers. */
export type Deliver = (member: number, signal?: AbortSignal) => Promise<Response>;

export interface V1ClusterOptions extends DeploymentOptions {
  /** The version of the state machine. Default: the latest. */
  readonly rules?: number;
  /** Whether to use the default store without authentication, instead of the configuration of deployment.ts. */
  readonly isOpen?: boolean;
  /** The lease limit of the cluster. */
  readonly leasesMax?: number;
  /** Whether the members tell each other of their shortages. */
  readonly reportsShortages?: boolean;
}

export class V1Cluster implements AsyncDisposable {
  readonly time: VirtualTime;
  readonly lab: LabCluster;
  /** The store under test on the first leader, then on its followers. */
  readonly members: readonly Member[];
  /** What the members report to each other. Default: they do not respond. */
  facts: SeenFacts | undefined;
  readonly #apps: readonly Fetch[];
  readonly #url: string;
  readonly #options: V1ClusterOptions;
  #credentials: Credentials | undefined;
  readonly #errors: unknown[] = [];
  #clients = 0;

  private constructor(time: VirtualTime, lab: LabCluster, options: V1ClusterOptions) {
    this.#options = options;
    this.#url = options.isOpen ? ORIGIN : `${ORIGIN}/ns/${NAMESPACE}`;
    this.time = time;
    this.lab = lab;
    this.members = [...new Set([lab.leader!, "1", "2", "3"] as const)].map((id) => lab.keyspace(id));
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
      const common = { access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: BODY_BYTES_MAX, onError };
      const store = createApp({ ...common, member, routes });
      const rules = { hostSuffix: null, names: new Set([NAMESPACE]), namesSetting: "--namespaces" };
      const pipeline = options.isOpen
        ? store.pipeline
        : new Pipeline({ ...common, store: createApp({ ...common, member, routes: [] }), namespaces: { rules, storeOf: () => store } });
      return (url, init) => serveFetch(pipeline, new Request(url, init));
    });
  }

  /**
   * Runs a test on a new cluster, and moves time as far as it needs.
   * @param given the options, or only the version of the state machine
   */
  static async run<T>(work: (cluster: V1Cluster) => Promise<T>, given: V1ClusterOptions | number = {}): Promise<T> {
    const options = { isOpen: false, rules: LATEST_STATE_VERSION, ...(typeof given === "number" ? { rules: given } : given) };
    const time = new VirtualTime();
    const { leasesMax, reportsShortages } = options;
    const lab = await LabCluster.start(time, 1, { namespace: options.isOpen ? undefined : NAMESPACE, leasesMax, reportsShortages });
    await using cluster = new V1Cluster(time, lab, options);
    await time.run(
      lab
        .replica(lab.leader!)
        .propose({ kind: "rules", rules: options.rules })
        .then(() => cluster.sync()),
    );
    if (!options.isOpen) await time.run(cluster.#deploy());
    return await time.run(work(cluster));
  }

  async #deploy(): Promise<void> {
    await enableAuthentication((change) => this.members[0]!.propose({ kind: "auth", change }), `plain:${PASSWORD}`, this.#options);
    this.#credentials = await Credentials.issue(this.#apps[0]!, this.#url, this.#options);
    await this.sync();
    for (const app of this.#apps) await this.#credentials.verify(app, this.#url);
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
    return this.#deliver(this.#url + path, { method, headers, body: text });
  }

  #deliver(url: string, init: RequestInit): Deliver {
    const headers = this.#credentials?.authorize(url, init) ?? new Headers(init.headers);
    return async (member, signal) => this.#apps[member]!(url, { ...init, headers, ...(signal && { signal }) });
  }

  /** A client whose requests other than GET go through a proxy. */
  client(proxy: (deliver: Deliver, signal?: AbortSignal) => Promise<Response> = (deliver) => deliver(0)): FullClient {
    return connect({
      url: this.#url,
      ...(this.#credentials && { token: this.#credentials.token }),
      platform: this.#platform(`client ${this.#clients++}`),
      caller: "app",
      fetch: (url, init) =>
        init.method === "GET"
          ? this.#deliver(url, init)(0)
          : proxy(this.#deliver(url, { ...init, signal: null }), init.signal ?? undefined),
    });
  }

  /** Waits until every member has applied what is committed. @returns the revision */
  async sync(): Promise<number> {
    for (const member of this.members) await member.readBarrier();
    return this.members[0]!.store.revision;
  }

  /** Makes each member handle its requests by itself, as it does when the leader declines them. */
  stopForwarding(): void {
    for (const { forwarding } of this.members) forwarding!.isFollower = () => false;
  }

  /** Lets a follower catch up. From then on, everything reaches it half a second late. */
  async lag(member: number): Promise<void> {
    await this.sync();
    this.lab.delayMs = (_, to) => (to === this.members[member]!.memberId ? 500 : 1);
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
