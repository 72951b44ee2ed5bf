/**
 * The cluster as client commands use it: etcd's v3 messages over the JSON gateway, sent to any endpoint or to a given one, and the client
 * with its recipes. Both use the stores of `client/`, which handle endpoints, retries and tokens.
 *
 * Messages are those of the gateway: bytes are base64, 64-bit numbers are strings, and zero or empty fields are omitted.
 */
import { type ProxyVariables, environmentProxy } from "../../adapters/outbound/environment-proxy.ts";
import type { AgentOptions } from "node:https";
import { Client, type ConnectOptions, openStore } from "../../client/connect.ts";
import { etcdWire } from "../../client/etcd.ts";
import { platform } from "../../client/host.ts";
import { type Fetch, type HttpStore, type Token } from "../../client/transport/http-store.ts";
import { knownStore } from "../../client/transport/known-stores.ts";
import { TOKEN_SOURCE } from "../../client/transport/token-source.ts";
import { isUnknown } from "../../client/outcome.ts";
import { idempotencyHeader } from "../../client/wire/request-id.ts";
import { v1Wire } from "../../client/wire/v1.ts";
import type { Call, Wire } from "../../client/wire/wire.ts";
import { QuorateError, errConnectionLost, errNoLeader, errTimeout, isQuorateError } from "../../core/errors.ts";
import { printError } from "../visible-text.ts";
import { PORTS, choosePorts } from "./choose-ports.ts";
import { notingCreatedNamespace } from "./created-namespaces.ts";
import { fetchFromHealthy } from "./healthy-members.ts";
import { type ClientSettings, isSecure, urlOf, withPassword } from "./client-settings.ts";
import { type NodeFetch, nodeFetch } from "./node-fetch.ts";

export interface Header {
  readonly cluster_id?: string;
  readonly member_id?: string;
  readonly revision?: string;
  readonly raft_term?: string;
}

export interface CallOptions {
  /** The request is idempotent, so it is retried when its outcome is unknown. */
  readonly repeatable?: boolean;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

/** The login error when authentication is off; requests then need no token. */
const AUTH_DISABLED = "etcdserver: authentication is not enabled";

export class Cluster {
  readonly settings: ClientSettings;
  readonly #net: NodeFetch;
  /** For requests that any member may serve. */
  readonly #fetch: Fetch;
  readonly #stores = new Map<string, HttpStore>();
  /** See `#withoutLeader`. */
  #alone: Promise<string | undefined> | undefined;

  /** @throws ConfigError for unusable TLS files, CommandError without a password */
  static async open(settings: ClientSettings, proxy: ProxyVariables = environmentProxy()): Promise<Cluster> {
    const complete = await withPassword(settings);
    const tls = await tlsOf(settings);
    const net = notingCreatedNamespace(nodeFetch(tls, proxy));
    return new Cluster(await choosePorts(complete, net.fetch, PORTS, proxy), tls.cert === undefined ? net : ignoringCertificate(net));
  }

  private constructor(settings: ClientSettings, net: NodeFetch) {
    this.settings = settings;
    this.#net = net;
    const urls = settings.endpoints.map((one) => this.#urlOf(one));
    this.#fetch = urls.length === 1 ? net.fetch : fetchFromHealthy(net.fetch, urls, settings.dialTimeoutMs);
  }

  /** etcd's protocol at any endpoint, for watches and for recipes with etcd's own keys. */
  get store(): HttpStore {
    return this.#store(this.settings.endpoints.join(","), this.settings.endpoints);
  }

  /** Whether the store has served or refused a request of this command. Until then, an outage may be a wrong address. */
  get hasResponded(): boolean {
    const urls = this.settings.endpoints.map((one) => this.#urlOf(one));
    return knownStore(platform, urls, this.#fetch).status.respondedMs > -Infinity;
  }

  /** A client for the recipes, which uses the v1 API. */
  client(): Client {
    const { store, host } = openBoundedStore(this.#options(this.settings.endpoints, v1Wire()));
    return new Client(store, host);
  }

  /** A client for the recipes, which uses etcd's API. */
  etcdClient(): Client {
    const { store, host } = openBoundedStore(this.#options(this.settings.endpoints, etcdWire()));
    return new Client(store, host);
  }

  /** Whether the store serves the v1 API. An etcd does not. @throws QuorateError if no endpoint gives an answer that tells */
  async servesV1(): Promise<boolean> {
    const requests = this.settings.endpoints.map(async (endpoint) => {
      const url = this.#urlOf(endpoint);
      const { ok, status } = await this.headAt(endpoint, "/v1/openapi.json").catch((error: unknown) => {
        throw errConnectionLost(url, (error as Error).message);
      });
      if (status >= 500 || status === 408 || status === 429) throw errConnectionLost(url, `unexpected response ${status}`);
      return ok;
    });
    return Promise.any(requests).catch((error: unknown) => {
      throw (error as AggregateError).errors[0] as Error;
    });
  }

  /** Calls one of etcd's methods at any endpoint. @param path below /v3/ @throws QuorateError */
  call<T>(path: string, message: object, options: CallOptions = {}): Promise<T> {
    return this.#call(this.store, path, message, options);
  }

  /** Calls a method at one endpoint, without retries. @param endpoint as in the settings */
  callAt<T>(endpoint: string, path: string, message: object, options: CallOptions = {}): Promise<T> {
    return this.#call(this.#store(`only ${endpoint}`, [endpoint], 1), path, message, options);
  }

  /**
   * Calls a method that reads a member's own state, which works without a leader. The request carries name and password, because only a
   * leader can issue a token. etcd refuses those, and gets a token instead.
   * @param endpoint default: any @throws QuorateError
   */
  async readLocal<T>(
    path: string,
    message: object,
    { endpoint, signal }: { endpoint?: string; signal?: AbortSignal | undefined } = {},
  ): Promise<T> {
    const { login, endpoints } = this.settings;
    const [local, options] = [`${path}?serializable`, { repeatable: true, signal }];
    if (login !== undefined) {
      const target = endpoint === undefined ? this.#options(endpoints, etcdWire()) : this.#options([endpoint], etcdWire(), 1);
      try {
        return await this.#call<T>(openBoundedStore({ ...target, token: basicOf(login) }).store, local, message, options);
      } catch (error) {
        if (!isQuorateError(error) || (error.code !== "unauthenticated" && !error.message.includes("invalid auth token"))) throw error;
      }
    }
    return endpoint === undefined ? this.call(local, message, options) : this.callAt(endpoint, local, message, options);
  }

  /** Sends a GET request to one endpoint, without signing in. @returns the response, whatever its status is */
  getAt(endpoint: string, path: string, headers: Record<string, string> = {}): Promise<Response> {
    return this.#net.fetch(`${this.#urlOf(endpoint)}${path}`, { headers, signal: AbortSignal.timeout(this.settings.commandTimeoutMs) });
  }

  /** Sends a HEAD request to one endpoint. @returns the response, whatever its status is */
  headAt(endpoint: string, path: string): Promise<Response> {
    return this.#net.fetch(`${this.#urlOf(endpoint)}${path}`, {
      method: "HEAD",
      signal: AbortSignal.timeout(this.settings.commandTimeoutMs),
    });
  }

  /**
   * Sends a request of the v1 API that no recipe covers.
   * @param path with its query @param idempotencyKey makes a write safe to repeat, so that it is retried when its outcome is unknown
   * @throws QuorateError
   */
  v1<T>(method: string, path: string, message?: object, idempotencyKey?: string): Promise<T> {
    return this.#v1(this.#options(this.settings.endpoints, v1Wire()), method, path, message, idempotencyKey);
  }

  /**
   * Sends a v1 GET request to one endpoint, without retries. It carries name and password, which a member can verify locally, whereas
   * issuing a token needs a leader.
   */
  v1At<T>(endpoint: string, path: string): Promise<T> {
    const { login } = this.settings;
    const { token: _, ...options } = this.#options([endpoint], v1Wire(), 1);
    if (login === undefined) return this.#v1(this.#options([endpoint], v1Wire(), 1), "GET", path);
    return this.#v1({ ...options, token: basicOf(login), wire: { ...v1Wire(), authorization: (sent) => sent } }, "GET", path);
  }

  /**
   * Reads from the v1 API. If no endpoint has a leader, reads one member's local state and prints a warning.
   * @param path with a query @throws QuorateError
   */
  async readV1<T>(path: string): Promise<T> {
    const alone = await (this.#alone ??= this.#withoutLeader());
    return alone === undefined ? this.v1("GET", path) : this.v1At(alone, `${path}&serializable`);
  }

  /** @returns a reachable endpoint, if no endpoint has a leader */
  async #withoutLeader(): Promise<string | undefined> {
    const { endpoints, dialTimeoutMs } = this.settings;
    let alone: string | undefined;
    const requests = endpoints.map(async (endpoint) => {
      const reply = await this.#net.fetch(`${this.#urlOf(endpoint)}/health`, { signal: AbortSignal.timeout(dialTimeoutMs) });
      if (!(await reply.text()).includes("NO LEADER")) return;
      alone ??= endpoint;
      throw errNoLeader();
    });
    await Promise.any(requests).then(
      () => (alone = undefined),
      () => {},
    );
    if (alone !== undefined) printError(`Note: there is no leader. This is what ${alone} still knows.`);
    return alone;
  }

  #v1<T>(options: Parameters<typeof openBoundedStore>[0], method: string, path: string, message?: object, key?: string): Promise<T> {
    const { store } = openBoundedStore(options);
    const body = message === undefined ? {} : { body: JSON.stringify(message) };
    return store.call({
      method,
      path,
      ...body,
      repeatable: method === "GET" || key !== undefined,
      ...(method !== "GET" && key !== undefined && { headers: idempotencyHeader(key) }),
      decode: (text) => (text === "" ? undefined : JSON.parse(text)) as T,
    });
  }

  close(): void {
    this.#net.close();
  }

  async #call<T>(store: HttpStore, path: string, message: object, { repeatable = false, headers = {}, signal }: CallOptions): Promise<T> {
    const decode = (body: string): T => JSON.parse(body) as T;
    try {
      return await store.call({ method: "POST", path: `/v3/${path}`, body: JSON.stringify(message), headers, repeatable, decode }, signal);
    } catch (error) {
      if (repeatable || !isUnknown(error)) throw error;
      // The request was not retried, so it may or may not have been applied.
      throw new QuorateError(error.code, error.reason, error.message, { ...error.details, outcome: "unknown" }, { cause: error });
    }
  }

  /** The URL of an endpoint, which may have been given without a scheme or port. */
  #urlOf(endpoint: string): string {
    return urlOf(endpoint, isSecure(this.settings));
  }

  #store(key: string, endpoints: readonly string[], attempts?: number): HttpStore {
    let store = this.#stores.get(key);
    if (store === undefined) this.#stores.set(key, (store = openBoundedStore(this.#options(endpoints, etcdWire(), attempts)).store));
    return store;
  }

  /** @param attempts defaults to fewer than in the client library, so that a mistyped address fails quickly */
  #options(endpoints: readonly string[], wire: Wire, attempts = Math.max(3, 2 * endpoints.length)) {
    const { token, login, commandTimeoutMs } = this.settings;
    const whose: Token | undefined = login === undefined ? token : () => this.#logIn(endpoints);
    return {
      endpoints: endpoints.map((one) => this.#urlOf(one)),
      wire: withCertificateRefusal(wire),
      fetch: endpoints === this.settings.endpoints ? this.#fetch : this.#net.fetch,
      // Without a token, the client must be told that this `fetch` acts for one user. Otherwise it batches no calls.
      caller: "command",
      retry: { attemptMs: commandTimeoutMs, attempts },
      ...(whose === undefined ? {} : { token: whose }),
    };
  }

  /** @returns a token; empty if authentication is off */
  async #logIn(endpoints: readonly string[]): Promise<string> {
    const { token: _, ...options } = this.#options(endpoints, etcdWire());
    try {
      const { store } = openBoundedStore(options);
      return (await this.#call<{ token: string }>(store, "auth/authenticate", this.settings.login!, { repeatable: true })).token;
    } catch (error) {
      if (isQuorateError(error) && error.message === AUTH_DISABLED) return "";
      throw error;
    }
  }
}

/** Lets a password or token work at the JSON gateway, which otherwise refuses a client certificate that has a common name. */
function ignoringCertificate(net: NodeFetch): NodeFetch {
  const fetch: Fetch = (url, init) =>
    net.fetch(url, { ...init, headers: { ...(init.headers as Record<string, string>), "quorate-ignore-certificate": "true" } });
  return { ...net, fetch };
}

/** The JSON gateway refuses a certificate's user in plain text, which would otherwise be taken for the response of a proxy. */
function withCertificateRefusal(wire: Wire): Wire {
  const errorOf: Wire["errorOf"] = (status, body, path) =>
    status === 400 && body.startsWith("CommonName of client")
      ? new QuorateError("invalidArgument", "userEmpty", "this request needs a login, and a client certificate alone is not enough")
      : wire.errorOf(status, body, path);
  return { ...wire, errorOf };
}

const basicOf = ({ name, password }: NonNullable<ClientSettings["login"]>): string =>
  `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}`;

/** Gives a failed login the message of its cause, because the user has given a password and knows of no token. */
function withLoginMessage(error: unknown): unknown {
  if (!isQuorateError(error) || error.details["url"] !== TOKEN_SOURCE || !(error.cause instanceof Error)) return error;
  return new QuorateError(error.code, error.reason, error.cause.message, error.details, { cause: error.cause });
}

/** Opens a store in which the attempt timeout bounds each whole call, including retries. */
function openBoundedStore(options: ConnectOptions & { readonly retry: { readonly attemptMs: number } }): ReturnType<typeof openStore> {
  const { store, host } = openStore(options);
  const call = store.call.bind(store);
  // Everything that a store does goes through call().
  store.call = async <T>(one: Call<T>, signal?: AbortSignal): Promise<T> => {
    const late = new AbortController();
    // With this reason, the transport counts the call as unanswered rather than as canceled.
    const timer = setTimeout(() => late.abort(new DOMException("no response", "TimeoutError")), options.retry.attemptMs);
    try {
      return await call(one, signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]));
    } catch (error) {
      throw error === late.signal.reason ? errTimeout() : withLoginMessage(error);
    } finally {
      clearTimeout(timer);
    }
  };
  return { store, host };
}

/** Reads the TLS files of the settings. @throws ConfigError for unusable files */
export async function tlsOf({ cacert, cert, key, insecureSkipTlsVerify }: ClientSettings): Promise<AgentOptions> {
  const trust = insecureSkipTlsVerify ? { rejectUnauthorized: false } : {};
  if (cacert === undefined && cert === undefined) return trust;
  const { readTlsFiles } = await import("../tls/tls-files.ts");
  const file = (flag: string, path: string | undefined) => (path === undefined ? undefined : { flag, path });
  const { options } = readTlsFiles({ ca: file("cacert", cacert), cert: file("cert", cert), key: file("key", key) }, {}, Date.now());
  return { ...options, ...trust };
}

export interface MemberMessage {
  readonly ID?: string;
  readonly name?: string;
  readonly peerURLs?: readonly string[];
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

export interface MembersReply {
  readonly header?: Header;
  readonly member?: MemberMessage;
  readonly members?: readonly MemberMessage[];
}

export interface StatusReply {
  readonly header?: Header;
  readonly version?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly dbSizeQuota?: string;
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftTerm?: string;
  readonly raftAppliedIndex?: string;
  readonly errors?: readonly string[];
  readonly isLearner?: boolean;
}
