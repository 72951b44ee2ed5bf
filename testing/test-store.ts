/**
 * The entry `quorate/testing`: a separate store for each test, inside its process and without sockets. It is the real server, in memory and
 * behind the real API, but the test controls the network and the time: it decides when leases expire, sleeps end and faults occur.
 */
import { type FullClient, connectAll } from "../client/all.ts";
import type { ConnectOptions } from "../client/connect.ts";
import { Authenticator } from "../core/api/auth/authenticator.ts";
import { createApp } from "../core/api/app/create-app.ts";
import { nextTick } from "../adapters/cron/next-tick.ts";
import { JOB_TICK_MS, type Jobs, createJobs } from "../core/api/v1/jobs/create-jobs.ts";
import { type V1Deps, v1Services } from "../core/api/v1/framework/services.ts";
import { v1Routes } from "../core/api/v1/routes.ts";
import { utf8Decode } from "../core/bytes/utf8.ts";
import { Xoshiro128 } from "../core/raft/prng.ts";
import type { AuthChange } from "../core/store/auth/auth-change.ts";
import type { LeaseId } from "../core/store/command.ts";
import { MemoryMember, STARTED_AT, storeOptions, randomBytes } from "./memory-member.ts";
import { type Handler, TestNetwork } from "./test-network.ts";
import { TestOutbound } from "./test-outbound.ts";
import { VirtualTime } from "./virtual-time.ts";

export { type Fault, TestNetwork, type TestRequest } from "./test-network.ts";
export { VirtualTime } from "./virtual-time.ts";

const URL_OF_TESTS = "http://store.test";
const BODY_BYTES_MAX = 2 * 1024 * 1024;

/** Where the requests of clients go, and their default token. */
interface Endpoint {
  readonly handler: Handler;
  readonly token?: string;
}

/** A client of the store, with its own network. */
export interface TestClient {
  /** The client, with the recipes as methods. */
  readonly q: FullClient;
  /** Records this client's requests, and can make them fail. */
  readonly network: TestNetwork;
}

/** Options of `TestStore.start`. */
export interface TestStoreOptions {
  /** Seed for all random bytes. A different one gives a different run. Default 1. */
  readonly seed?: number;
  /** Stub for service health checks: returns null if the URL is healthy, or an error message. Default: all checks are refused. */
  readonly probe?: (url: string) => string | null;
}

/** A store for one test, on virtual time. */
export class TestStore implements AsyncDisposable {
  /** The virtual clock of the store and its clients. */
  readonly time: VirtualTime;
  readonly #member: MemoryMember;
  readonly #seed: number;
  #endpoint: Endpoint;
  readonly #outbound: TestOutbound;
  readonly #jobs: Jobs;
  readonly #bugs: unknown[] = [];
  #clients = 0;

  private constructor(time: VirtualTime, member: MemoryMember, { seed = 1, probe }: TestStoreOptions) {
    this.time = time;
    this.#member = member;
    this.#seed = seed;
    this.#outbound = new TestOutbound(time, member.keyspace);
    const onBug = (error: unknown): void => void this.#bugs.push(error);
    const prng = new Xoshiro128(seed, "api");
    const wallMs = (): number => STARTED_AT + time.now;
    const monotonicMs = (): number => time.now;
    const authenticator = new Authenticator({
      member: member.keyspace,
      passwords: { hash: (password) => Promise.resolve(password), matches: (password, hash) => Promise.resolve(password === hash) },
      randomToken: () => Array.from(randomBytes(prng, 16), (byte) => byte.toString(16)).join(""),
      monotonicMs,
      wallMs,
    });
    const deps: V1Deps = {
      ...storeOptions(),
      member: member.keyspace,
      authenticator,
      wallMs,
      monotonicMs,
      after: (ms, callback) => time.after(ms, callback),
      randomBytes: (count) => randomBytes(prng, count),
      onInternalError: onBug,
      maxRequestBytes: BODY_BYTES_MAX,
      version: "test",
      nextTick,
      outbound: this.#outbound,
      prober: probe && { allows: () => true, probe: ({ href }) => Promise.resolve(probe(href)) },
    };
    const routes = v1Routes(deps);
    const services = v1Services(deps);
    this.#jobs = createJobs(services);
    this.#startJobs(() => services.host.clockMs());
    const access = { corsOrigins: [], hosts: ["*"] };
    const { app } = createApp({ member: member.keyspace, routes, access, bodyBytesMax: BODY_BYTES_MAX, onError: onBug });
    this.#endpoint = { handler: (request) => app.fetch(request) };
  }

  #startJobs(clockMs: () => number): void {
    let seen = 0;
    const tick = (): void => {
      seen = this.revision;
      this.#jobs.tick();
    };
    const dueAtMs = (): number => Math.min(...this.#jobs.all.map((job) => job.dueAtMs ?? Infinity));
    tick();
    this.time.every(JOB_TICK_MS, tick, () => (seen === this.revision ? dueAtMs() - clockMs() : 0));
  }

  /** Starts an empty store. */
  static async start(options: TestStoreOptions = {}): Promise<TestStore> {
    const time = new VirtualTime();
    return new TestStore(time, await MemoryMember.start(time, options.seed ?? 1), options);
  }

  /** @internal Serves a namespace, in which `setUp` can turn authentication on. Only for this project's tests. */
  static async startInNamespace(
    namespace: string,
    options: TestStoreOptions,
    setUp: (changeAuth: (change: AuthChange) => Promise<unknown>, handler: Handler, url: string) => Promise<Endpoint>,
  ): Promise<TestStore> {
    const time = new VirtualTime();
    const store = new TestStore(time, await MemoryMember.start(time, options.seed ?? 1, namespace), options);
    const changeAuth = (change: AuthChange): Promise<unknown> => store.#member.keyspace.propose({ kind: "auth", change });
    store.#endpoint = await time.run(setUp(changeAuth, store.#endpoint.handler, URL_OF_TESTS));
    return store;
  }

  /**
   * Creates a client that shares nothing with the others and has its own network. `clockOffMs` sets how far the clock of the client's
   * machine is ahead of the store's.
   */
  client({ clockOffMs = 0, ...options }: Omit<ConnectOptions, "platform" | "fetch"> & { readonly clockOffMs?: number } = {}): TestClient {
    const { time } = this;
    const prng = new Xoshiro128(this.#seed, `client ${this.#clients++}`);
    const { handler, ...credentials } = this.#endpoint;
    const network = new TestNetwork(time, handler, () => ({ date: new Date(STARTED_AT + time.now).toUTCString() }));
    const platform = {
      monotonicMs: () => time.now,
      wallMs: () => STARTED_AT + time.now + clockOffMs,
      sleep: (ms: number, signal?: AbortSignal) => time.sleep(ms, signal),
      randomBytes: (count: number) => randomBytes(prng, count),
    };
    return { q: connectAll({ url: URL_OF_TESTS, ...credentials, ...options, fetch: network.fetch, platform }), network };
  }

  /**
   * Passes the requests that the store pushes to an address to a function, such as `app.fetch` of Hono. Other addresses refuse connections.
   * @param address a URL, of which only the origin matters, or the name of a service binding
   * @returns a function that stops serving
   */
  serve(address: string, fetch: (request: Request) => Response | Promise<Response>): () => void {
    return this.#outbound.serve(address, fetch);
  }

  /** Advances virtual time until the work settles. @throws what the work throws, or Error if it can never finish */
  run<T>(work: Promise<T>): Promise<T> {
    return this.time.run(work);
  }

  /** Advances virtual time by `ms` milliseconds, and fires due timers in order. Idle periods are skipped. */
  advance(ms: number): Promise<void> {
    return this.time.advance(ms);
  }

  /** The keys that begin with `prefix`, with their values as text. */
  keys(prefix = ""): Record<string, string> {
    return Object.fromEntries(this.#member.keys(prefix).map(({ key, value }) => [utf8Decode(key), utf8Decode(value)]));
  }

  /** The existing leases. */
  leases(): readonly LeaseId[] {
    return this.#member.leases();
  }

  /** The current revision of the store. */
  get revision(): number {
    return this.#member.revision;
  }

  /** Compacts the history, so that watches from earlier revisions have to start again. */
  compact(): Promise<void> {
    return this.#member.compact();
  }

  /** Expires a lease at once. */
  async expire(lease: LeaseId): Promise<void> {
    await this.#member.revoke(lease);
  }

  /** Stops the store. @throws errors inside the store, which are bugs */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#jobs.stop();
    await this.#member.close();
    this.time.close();
    for (const bug of this.#bugs) throw bug;
  }
}
