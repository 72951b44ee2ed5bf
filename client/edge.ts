/**
 * A stateless read replica for functions close to the users. It serves a read from its cache if the cached
 * response is known to be fresh enough, and forwards all other requests to the store.
 *
 * A response shows the store as of its `Quorate-Revision`. A response of revision R therefore satisfies any read with a
 * `Quorate-Min-Revision` of at most R, however old it is, and a `?serializable` read for a short time. All other reads are linearizable and
 * go to the store. Concurrent ones are coalesced, and carry the ETag so that unchanged data is not sent again.
 *
 * Only the store knows whether credentials are still valid, so a response to a request with credentials is never used beyond `maxAge`.
 *
 * Long polls that wait for the same change share one request to the store.
 *
 * The client reads with transactions (`POST /v1/txn`). Read-only transactions are treated like other reads, but have no ETag.
 */
import { type Duration, milliseconds } from "../core/recipes/durations.ts";
import { type Owner, checkCaller, requireCaller } from "./cached/caller.ts";
import { sendOnce } from "./transport/send-once.ts";
import { storeUrl } from "./transport/store-url.ts";
import { uncached } from "./transport/uncached.ts";
import { refuseBatch, withoutBatchOffer } from "./transport/without-batches.ts";
import { acrossRequests } from "./transport/request-context.ts";
import { refuseUnknown } from "../core/recipes/unknown-options.ts";

/** Options of `edgeReplica`. */
export interface EdgeOptions {
  /** URL of the store. */
  url: string;
  /** Function that sends requests to the store. Default: the global `fetch`. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
  /**
   * For whom your own `fetch` acts: any name if it adds no credentials or always the same, or a function that names the current user and
   * namespace. Callers share no response. Required with `fetch`.
   */
  caller?: string | (() => string);
  /**
   * Maximum age of a cached response to a `?serializable` read, or to any read with credentials. A revoked token can therefore read cached
   * responses for this long. Default 2 s.
   */
  maxAge?: Duration;
  /** Maximum size of all cached bodies, in bytes. Default 8 MiB. Bodies larger than an eighth of this are not cached. */
  bytesMax?: number;
  /** Current time in milliseconds. Default: `Date.now`. */
  now?: () => number;
}

/** Context of an edge function. */
export interface EdgeContext {
  waitUntil(work: Promise<unknown>): void;
}

/** Handler for the requests of an edge function. */
export type EdgeHandler = (request: Request, context?: EdgeContext) => Promise<Response>;

interface CacheEntry {
  readonly status: number;
  readonly headers: readonly (readonly [string, string])[];
  readonly body: Uint8Array<ArrayBuffer>;
  readonly etag: string | null;
  /** Newest revision as of which the response is known to be correct. A 304 response raises it. */
  readonly revision: number;
  readonly atMs: number;
}

/** A read, as it is sent to the store. */
interface Read {
  readonly method: string;
  /** Path and query. */
  readonly at: string;
  readonly headers: Headers;
  /** Undefined, unless it is a transaction. */
  readonly body: Uint8Array<ArrayBuffer> | undefined;
}

/** A response that several clients can share: from the cache, or passed on as received. */
type SharedResponse =
  | { readonly cached: CacheEntry }
  | { readonly status: number; readonly headers: Headers; readonly body: Uint8Array<ArrayBuffer> };

interface SharedPoll {
  readonly sentMs: number;
  readonly poll: Promise<SharedResponse>;
}

/**
 * Length of one long poll to the store. It is short because a function that ends interrupts the other clients that wait for the same poll.
 */
const POLL_MS = 20_000;
const WAIT_MS_MAX = 55_000;
/** How long clients wait for a shared request that is overdue. It may never complete. */
const OVERDUE_MS_MAX = 1_000;
/** How long clients rely on the read of another client. A Worker drops it, with its timers, if that client's request ends. */
const SHARED_READ_MS = 3 * OVERDUE_MS_MAX;
/** Headers that apply to a single connection and are not forwarded. */
const HOP_BY_HOP = ["connection", "keep-alive", "transfer-encoding", "content-encoding", "content-length", "host", "upgrade"];
const CACHE_STATUS = "cache-status";
/** Part of the cache key: the data depends on the token and the namespace, and the store rejects some origins. */
const VARY_HEADERS = ["authorization", "quorate-namespace", "origin"];
/** Load-balancing picks. Sharing a response would send all clients to the same node. */
const PICK_PATH = /^\/v1\/(pools|services)\/[^/]+\/pick$/;
/** Headers that make a transaction depend on more than its body. */
const CONDITION = /^(idempotency-key|quorate-(?!min-revision|namespace)|if-)/;

/**
 * Creates a request handler that serves reads from its cache when possible, and forwards other requests to the store.
 * @throws QuorateError `badField`
 */
export function edgeReplica(options: EdgeOptions): EdgeHandler {
  refuseUnknown("edgeReplica", options, ["url", "fetch", "caller", "maxAge", "bytesMax", "now"]);
  const replica = new EdgeReplica(options);
  return (request, context) => replica.result(request, context);
}

class EdgeReplica {
  readonly #url: string;
  readonly #fetch: NonNullable<EdgeOptions["fetch"]>;
  readonly #owner: Owner;
  readonly #maxAgeMs: number;
  readonly #bytesMax: number;
  readonly #now: () => number;
  /** In order of use, the most recent last. */
  readonly #cache = new Map<string, CacheEntry>();
  #bytes = 0;
  /** Reads in flight, each with its queued successor: a linearizable read must not start before it was requested. */
  readonly #reads = new Map<
    string,
    { readonly sentMs: number; readonly now: Promise<SharedResponse>; next: Promise<SharedResponse> | null }
  >();
  readonly #polls = new Map<string, SharedPoll>();

  constructor({ url, fetch: custom, caller, maxAge = "2s", bytesMax = 8 * 1024 * 1024, now = Date.now }: EdgeOptions) {
    this.#url = storeUrl(url);
    this.#fetch = async (at, init) => {
      const response = await sendOnce((once) => (custom ?? fetch)(at, once), uncached(init), { isCustom: custom !== undefined });
      return withoutBatchOffer(response);
    };
    this.#owner = { caller: caller ?? (custom ? null : "") };
    checkCaller(this.#owner);
    this.#maxAgeMs = milliseconds(maxAge, "maxAge");
    this.#bytesMax = bytesMax;
    this.#now = now;
  }

  async result(request: Request, context?: EdgeContext): Promise<Response> {
    const url = new URL(request.url);
    const refusal = refuseBatch(url.pathname);
    if (refusal !== undefined) return refusal;
    const body = isTxn(request, url) ? new Uint8Array(await request.arrayBuffer()) : undefined;
    const reads = body === undefined ? "" : readsIn(body);
    if (reads === undefined || (reads === "" && !isRead(request, url))) return this.#forward(request, url, body);
    const wait = url.searchParams.get("wait");
    const known = withoutWeakMark(request.headers.get("if-none-match"));
    // Only the store knows what such a request waits for, such as the opening of a barrier.
    if (wait !== null && (known === null || !isDuration(wait))) return this.#forward(request, url, body);
    url.searchParams.delete("wait");
    const isSerializable = url.searchParams.has("serializable");
    url.searchParams.delete("serializable");
    const at = url.pathname + url.search;
    const caller = JSON.stringify(requireCaller(this.#owner));
    const key = [caller, ...VARY_HEADERS.map((name) => request.headers.get(name) ?? ""), at, reads].join("\n");
    const headers = forwarded(request.headers);
    if (wait !== null && known !== null) return this.#wait(request, { key, at, headers, known, wait }, context);
    const cached = this.#cache.get(key);
    if (cached !== undefined && this.#isNewEnough(cached, request.headers, isSerializable)) {
      this.#touch(key, cached);
      return respond(request, cached, known, "hit");
    }
    const method = body === undefined ? "GET" : "POST";
    const result = await this.#readOnce(key, () => this.#read(key, { method, at, headers, body }), context);
    return "cached" in result ? respond(request, result.cached, known, "fwd=stale") : plain(result);
  }

  #isNewEnough(cached: CacheEntry, headers: Headers, isSerializable: boolean): boolean {
    const minRevision = headers.get("quorate-min-revision");
    const isProved = minRevision !== null && /^\d+$/.test(minRevision);
    if (isProved && cached.revision < Number(minRevision)) return false;
    if (isSerializable) return this.#isRecent(cached);
    return isProved && (!headers.has("authorization") || this.#isRecent(cached));
  }

  #isRecent({ atMs }: CacheEntry): boolean {
    const ageMs = this.#now() - atMs;
    return ageMs >= 0 && ageMs <= this.#maxAgeMs; // the clock may have been set back
  }

  /** Forwards a request that cannot be served from the cache, including streams. @param read its body, if that was read already */
  #forward(request: Request, { pathname, search }: URL, read?: Uint8Array): Promise<Response> {
    const { method, signal } = request;
    const body = read ?? request.body;
    const init: RequestInit & { duplex?: "half" } = { method, headers: forwarded(request.headers), signal, redirect: "manual" };
    if (body !== null) Object.assign(init, { body, duplex: "half" });
    return this.#fetch(this.#url + pathname + search, init);
  }

  /** Coalesces reads: requests that arrive while one is in flight share the next one. */
  #readOnce(key: string, read: () => Promise<SharedResponse>, context: EdgeContext | undefined): Promise<SharedResponse> {
    const running = this.#reads.get(key);
    const begin = (): Promise<SharedResponse> => {
      const now = read().finally(() => {
        if (this.#reads.get(key)?.now === now && this.#reads.get(key)?.next === null) this.#reads.delete(key);
      });
      this.#reads.set(key, { sentMs: this.#now(), now, next: null });
      keepAlive(context, now);
      return now;
    };
    if (running === undefined || this.#now() - running.sentMs > SHARED_READ_MS) return begin();
    const { next } = running;
    if (next !== null)
      return within(SHARED_READ_MS, undefined, next).then((result) => result ?? Promise.race([acrossRequests(next), begin()]));
    running.next = within(OVERDUE_MS_MAX, undefined, running.now).then(begin, begin);
    keepAlive(context, running.next);
    return running.next;
  }

  async #read(key: string, { method, at, headers, body }: Read): Promise<SharedResponse> {
    const cached = this.#cache.get(key);
    if (cached !== undefined && cached.etag !== null) headers.set("if-none-match", cached.etag);
    else headers.delete("if-none-match");
    headers.delete("quorate-min-revision");
    const sentMs = this.#now();
    const reply = await this.#fetch(this.#url + at, { method, headers, redirect: "manual", ...(body === undefined ? {} : { body }) });
    return this.#receive(key, reply, cached, sentMs);
  }

  /** @param atMs when the request was sent. Age counts from then, because the function may have been frozen since */
  async #receive(key: string, reply: Response, before: CacheEntry | undefined, atMs: number): Promise<SharedResponse> {
    const revision = Number(reply.headers.get("quorate-revision"));
    if (reply.status === 304 && before !== undefined) {
      return { cached: this.#store(key, { ...before, revision: Math.max(before.revision, revision), atMs }) };
    }
    const body = new Uint8Array(await reply.arrayBuffer());
    const headers = new Headers(reply.headers);
    for (const name of HOP_BY_HOP) headers.delete(name);
    if (reply.status !== 200 || !Number.isSafeInteger(revision) || revision < 1) {
      if ([401, 403, 404].includes(reply.status)) this.#forget(key);
      return { status: reply.status, headers, body };
    }
    const etag = withoutWeakMark(reply.headers.get("etag"));
    return { cached: this.#store(key, { status: 200, headers: [...headers], body, etag, revision, atMs }, before) };
  }

  /**
   * Never replaces a newer response with an older one.
   * @param outdated was received before this read was sent. It is older even with a higher revision, which the store has then lost
   */
  #store(key: string, cached: CacheEntry, outdated?: CacheEntry): CacheEntry {
    const before = this.#cache.get(key);
    if (before !== undefined && before !== outdated && before.revision > cached.revision) return before;
    this.#forget(key);
    if (cached.body.length > this.#bytesMax / 8) return cached;
    this.#cache.set(key, cached);
    this.#bytes += cached.body.length;
    for (const [oldest] of this.#cache) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#forget(oldest);
    }
    return cached;
  }

  #forget(key: string): void {
    this.#bytes -= this.#cache.get(key)?.body.length ?? 0;
    this.#cache.delete(key);
  }

  #touch(key: string, cached: CacheEntry): void {
    this.#cache.delete(key);
    this.#cache.set(key, cached);
  }

  // ---- long polls

  async #wait(
    request: Request,
    { key, at, headers, known, wait }: { key: string; at: string; headers: Headers; known: string; wait: string },
    context: EdgeContext | undefined,
  ): Promise<Response> {
    const waitMs = Math.min(milliseconds(wait, "wait"), WAIT_MS_MAX);
    const endMs = this.#now() + waitMs;
    for (;;) {
      const leftMs = Math.min(waitMs, endMs - this.#now());
      const { sentMs, poll } = this.#poll(key, at, headers, known, context);
      const pollLeftMs = sentMs + POLL_MS + OVERDUE_MS_MAX - this.#now();
      const result = await within(Math.min(leftMs, pollLeftMs), request.signal, poll);
      if (result === null && pollLeftMs < leftMs) continue;
      if (result === null) return this.#confirm(request, key, { method: "GET", at, headers, body: undefined }, known, context);
      if (!("cached" in result)) {
        if (result.status === 304) continue;
        return plain(result);
      }
      if (result.cached.etag !== known) return respond(request, result.cached, null, "fwd=miss; collapsed");
    }
  }

  /** Ends a long poll. An unresponsive store looks like an unchanged one, so the response is `stale` unless the store confirms it. */
  async #confirm(request: Request, key: string, read: Read, known: string, context: EdgeContext | undefined): Promise<Response> {
    const unchanged = (detail: string): Response =>
      new Response(null, { status: 304, headers: { etag: known, [CACHE_STATUS]: `quorate; detail=${detail}` } });
    const cached = this.#cache.get(key);
    if (cached?.etag === known && this.#isRecent(cached)) return unchanged("waited");
    const reading = this.#readOnce(key, () => this.#read(key, read), context).catch(() => null);
    const result = await within(OVERDUE_MS_MAX, request.signal, reading);
    if (result === null) return unchanged("stale");
    if (!("cached" in result)) return plain(result);
    return result.cached.etag === known ? unchanged("waited") : respond(request, result.cached, known, "fwd=stale");
  }

  /** All clients that know the same version share one poll, until it is overdue. */
  #poll(key: string, at: string, headers: Headers, known: string, context: EdgeContext | undefined): SharedPoll {
    const name = `${key}\n${known}`;
    const running = this.#polls.get(name);
    const sentMs = this.#now();
    if (running !== undefined && sentMs - running.sentMs < POLL_MS + OVERDUE_MS_MAX) return running;
    const poll = (async (): Promise<SharedResponse> => {
      headers.set("if-none-match", known);
      headers.delete("quorate-min-revision");
      const path = `${at}${at.includes("?") ? "&" : "?"}wait=${POLL_MS}ms`;
      const polling = this.#fetch(this.#url + path, { headers, redirect: "manual" }).then((reply) =>
        this.#receive(key, reply, undefined, sentMs),
      );
      return (await within(POLL_MS + OVERDUE_MS_MAX, undefined, polling)) ?? { status: 304, headers, body: new Uint8Array() };
    })().finally(() => {
      if (this.#polls.get(name)?.poll === poll) this.#polls.delete(name);
    });
    this.#polls.set(name, { sentMs, poll });
    keepAlive(context, poll);
    return { sentMs, poll };
  }
}

/** The path without the part that selects a namespace. */
const pathIn = ({ pathname }: URL): string => pathname.replace(/^\/ns\/[^/]+/, "");

/** Whether this is a transaction without conditions in its headers. */
function isTxn({ method, headers }: Request, url: URL): boolean {
  if (method !== "POST" || pathIn(url) !== "/v1/txn" || url.searchParams.has("token")) return false;
  return ![...headers.keys()].some((name) => CONDITION.test(name));
}

interface TxnBody {
  readonly success?: readonly { readonly op: string }[];
  readonly failure?: readonly { readonly op: string }[];
}

/** Returns the body of a read-only transaction; otherwise undefined. */
function readsIn(body: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(body);
    const { success = [], failure = [] } = JSON.parse(text) as TxnBody;
    return [...success, ...failure].every(({ op }) => op === "get") ? text : undefined;
  } catch {
    return undefined; // the store reports the error
  }
}

/** Whether this is a read whose response can be cached. Streams and other protocols are forwarded. */
function isRead({ method, headers }: Request, url: URL): boolean {
  const { searchParams } = url;
  if (method !== "GET" && method !== "HEAD") return false;
  if (!pathIn(url).startsWith("/v1/") || pathIn(url) === "/v1/watch") return false;
  if (PICK_PATH.test(pathIn(url))) return false;
  // Cross-site image and script requests have no `Origin`. The store decides whether to allow them.
  if (!headers.has("origin") && /^(cross|same)-site$/.test(headers.get("sec-fetch-site") ?? "")) return false;
  if (headers.get("accept")?.includes("text/event-stream") === true || headers.has("upgrade")) return false;
  return !searchParams.has("token"); // a presigned link
}

function isDuration(text: string): boolean {
  try {
    return milliseconds(text, "wait") >= 0;
  } catch {
    return false; // the store reports the error
  }
}

function forwarded(headers: Headers): Headers {
  const out = new Headers(headers);
  for (const name of HOP_BY_HOP) out.delete(name);
  return out;
}

function respond(request: Request, cached: CacheEntry, known: string | null, status: string): Response {
  const headers = new Headers(cached.headers.map(([name, value]): [string, string] => [name, value]));
  // The client would mistake cached timestamps for the store's current time.
  if (status === "hit") for (const name of ["quorate-time", "date"]) headers.delete(name);
  headers.set("quorate-revision", String(cached.revision));
  headers.set(CACHE_STATUS, `quorate; ${status}`);
  const isKnown = known !== null && cached.etag !== null && (known === "*" || known.split(",").some((one) => one.trim() === cached.etag));
  if (isKnown) return new Response(null, { status: 304, headers });
  return new Response(request.method === "HEAD" ? null : cached.body, { status: cached.status, headers });
}

function plain({ status, headers, body }: Exclude<SharedResponse, { readonly cached: CacheEntry }>): Response {
  const isEmpty = status === 204 || status === 304;
  return new Response(isEmpty ? null : body, { status, headers });
}

/** Keeps the function alive while other clients wait for the work. */
function keepAlive(context: EdgeContext | undefined, work: Promise<unknown>): void {
  context?.waitUntil(work.catch(() => {})); // the caller gets the error
}

/** @returns null on timeout @throws the signal's reason */
function within<T>(ms: number, signal: AbortSignal | undefined, work: Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => done(() => resolve(null)), Math.max(0, ms));
    const stop = (): void => done(() => reject(signal!.reason as Error));
    const done = (settle: () => void): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", stop);
      settle();
    };
    signal?.addEventListener("abort", stop);
    acrossRequests(work).then(
      (value) => done(() => resolve(value)),
      (error: Error) => done(() => reject(error)),
    );
  });
}

/** A compressing proxy, before or behind the replica, marks ETags as weak. They still name the same version. */
function withoutWeakMark(etags: string | null): string | null {
  return etags?.replaceAll('W/"', '"') ?? null;
}
