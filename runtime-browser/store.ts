/**
 * A complete store in the browser, for pages that work offline, tests and demos. All pages of an origin
 * that open the same database share one store. A Web Lock selects the page that runs it. The other pages send their requests to that page
 * over a BroadcastChannel. When the page is closed, reloaded or crashes, the next one opens the database and takes over.
 *
 * If the page disappears before it has responded, reads are sent again. For other requests, the outcome is unknown, so they get status 503
 * with the outcome `unknown`, as from a member that was lost.
 */
import { type LockPort, webLocks } from "../adapters/idb-storage/idb-log-storage.ts";
import { problemReply } from "../core/api/http/problem.ts";
import { QuorateError, errStorageFailed, errTimeout } from "../core/errors.ts";
import { BrowserMember } from "./browser-member.ts";
import type { TabMessage } from "./tab-messages.ts";

export interface StoreOptions {
  /** Name of the database. Default: `quorate`. */
  readonly database?: string;
  /** Size limit for keys, values and kept history, in bytes. Default: 64 MiB. */
  readonly quotaBytes?: number;
  /** Called with important events, such as a storage failure. Default: warnings are written to the browser console. */
  readonly onNotice?: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

export interface BrowserStore {
  /** Handles a request like a server, for the v1, v2 and v3 JSON APIs. Only the path and query of the URL matter. */
  fetch(input: Request | string | URL, init?: RequestInit): Promise<Response>;
  /** Whether the store currently runs in this page. */
  readonly isWriter: boolean;
  /** Resolves when requests can be served, by this page or another one. */
  readonly ready: Promise<void>;
  /**
   * Asks the browser not to delete the data when disk space runs low. Returns whether the browser agrees. If not, the data may be deleted
   * at some point. Call it after a user action on the page, so that the browser is more likely to agree.
   */
  persist(): Promise<boolean>;
  close(): Promise<void>;
}

/** Time without a message after which the page that runs the store is considered gone. A page that is not blocked responds immediately. */
const SILENCE_MS = 3_000;
/** Delay before a page that could not open the store tries again. */
const RETRY_MS = 1_000;
/** Interval between broadcasts to discover the page that runs the store. */
const DISCOVERY_MS = 250;

export function openStore(options: StoreOptions = {}): BrowserStore {
  return new SharedStore(options);
}

/** A request that another page is handling. */
interface Pending {
  readonly writer: string;
  readonly head: (reply: { readonly status: number; readonly headers: readonly (readonly [string, string])[] }) => void;
  readonly fail: (error: Error) => void;
  controller: ReadableStreamDefaultController<Uint8Array> | null;
}

/** The page that was handling the request is gone. */
class WriterGone extends Error {}

class SharedStore implements BrowserStore {
  readonly #options: Required<StoreOptions>;
  readonly #self = crypto.randomUUID();
  readonly #channel: BroadcastChannel;
  readonly #pending = new Map<string, Pending>();
  /** Requests from other pages that this page is handling. */
  readonly #serving = new Map<string, AbortController>();
  readonly #over = new AbortController();
  #member: BrowserMember | null = null;
  #writer: string | null = null;
  #waiting: (() => void)[] = [];
  #lastMessageMs = 0;
  /** Why this page could not open the store while it held the lock. null: it has not held the lock, or it runs the store. */
  #failure: QuorateError | null = null;
  readonly ready: Promise<void>;

  constructor(options: StoreOptions) {
    const log = (level: "info" | "warn", message: string, details = {}): void =>
      level === "warn" ? console.warn(`quorate: ${message}`, details) : undefined;
    this.#options = { database: "quorate", quotaBytes: 64 * 1024 * 1024, onNotice: log, ...options };
    this.#channel = new BroadcastChannel(`quorate ${this.#options.database}`);
    this.#channel.addEventListener("message", (event: MessageEvent<TabMessage>) => this.#received(event.data));
    this.#post({ kind: "who" });
    this.ready = this.#writerKnown().then(() => {});
    void this.#competeForLock();
  }

  get isWriter(): boolean {
    return this.#member !== null;
  }

  async persist(): Promise<boolean> {
    return navigator.storage.persist();
  }

  async fetch(input: Request | string | URL, init?: RequestInit): Promise<Response> {
    // Accept a path without an origin.
    const request = input instanceof Request ? new Request(input, init) : new Request(new URL(input, location.href), init);
    const body = request.body === null && !hasBody(request) ? null : new Uint8Array(await request.clone().arrayBuffer());
    for (;;) {
      request.signal.throwIfAborted();
      const writer = await this.#writerKnown();
      if (writer === null) return problem(this.#failure!);
      if (this.#member !== null) return this.#member.fetch(withBody(request, body));
      try {
        return await this.#forward(writer, request, body);
      } catch (error) {
        if (!(error instanceof WriterGone)) throw error;
        if (request.method === "GET" || request.method === "HEAD") continue;
        return problem(errTimeout()); // as from a member that was lost before it responded
      }
    }
  }

  async close(): Promise<void> {
    this.#over.abort();
    for (const pending of this.#pending.values()) pending.fail(new WriterGone());
    for (const serving of this.#serving.values()) serving.abort();
    const member = this.#member;
    this.#member = null;
    this.#channel.close();
    await member?.close();
  }

  // ---- Running the store

  /** Waits for the lock, and runs the store until this page is closed. After a failure, the page queues for the lock again. */
  async #competeForLock(): Promise<void> {
    const { database } = this.#options;
    while (!this.#over.signal.aborted) {
      try {
        await navigator.locks.request(`quorate turn ${database}`, { signal: this.#over.signal }, () => this.#runStore());
      } catch (error) {
        if (this.#over.signal.aborted) return;
        this.#failure = error instanceof QuorateError ? error : errStorageFailed(database, "opening", error);
        this.#options.onNotice("warn", "the store could not be opened in this page; retrying", { error: String(error) });
      }
      for (const resume of this.#waiting.splice(0)) resume();
      await sleep(RETRY_MS);
    }
  }

  async #runStore(): Promise<void> {
    const failed = new AbortController();
    const member = await this.#open(failed);
    this.#failure = null;
    this.#member = member;
    this.#writer = this.#self;
    this.#post({ kind: "here", writer: this.#self });
    this.#gone(this.#self);
    for (const resume of this.#waiting.splice(0)) resume();
    await until(AbortSignal.any([this.#over.signal, failed.signal]));
    this.#member = null;
    this.#writer = null;
    await member.close().catch(() => {}); // it has failed, or the page is closing
  }

  #open(failed: AbortController): Promise<BrowserMember> {
    const { database, quotaBytes, onNotice } = this.#options;
    return BrowserMember.open({
      database,
      locks: withRetries(webLocks),
      quotaBytes,
      version: "browser",
      onNotice,
      onFailed: (error) => {
        this.#failure = error instanceof QuorateError ? error : errStorageFailed(database, "using", error);
        onNotice("warn", "the storage failed, so this page no longer runs the store", { error: error.message });
        failed.abort();
      },
    });
  }

  // ---- Sending requests to the page that runs the store

  /** @returns the page that runs the store. null: this page acquired the lock, but could not open the store */
  async #writerKnown(): Promise<string | null> {
    while (this.#writer === null) {
      this.#over.signal.throwIfAborted();
      if (this.#failure !== null) return null;
      this.#post({ kind: "who" });
      await Promise.race([new Promise<void>((resolve) => this.#waiting.push(resolve)), sleep(DISCOVERY_MS)]);
    }
    return this.#writer;
  }

  #forward(writer: string, request: Request, body: Uint8Array | null): Promise<Response> {
    const id = crypto.randomUUID();
    const { pathname, search } = new URL(request.url);
    return new Promise((resolve, reject) => {
      const forget = (): void => {
        this.#pending.delete(id);
        request.signal.removeEventListener("abort", cancel);
        clearInterval(listening);
      };
      const cancel = (): void => {
        this.#post({ kind: "cancel", id });
        pending.fail(request.signal.reason as Error);
      };
      // A page that crashed sends no message. So check that it is still there while there is no response.
      this.#lastMessageMs = performance.now();
      const listening = setInterval(() => {
        if (performance.now() - this.#lastMessageMs > SILENCE_MS) this.#gone(writer);
        else this.#post({ kind: "who" });
      }, SILENCE_MS / 3);
      const pending: Pending = {
        writer,
        controller: null,
        head: ({ status, headers }) => {
          const stream = new ReadableStream<Uint8Array>({
            start: (controller) => void (pending.controller = controller),
            cancel: () => {
              this.#post({ kind: "cancel", id });
              forget();
            },
          });
          const isEmpty = status === 204 || status === 304 || request.method === "HEAD";
          resolve(new Response(isEmpty ? null : stream, { status, headers: headers.map(([name, value]) => [name, value]) }));
        },
        fail: (error) => {
          forget();
          pending.controller?.error(error);
          reject(error);
        },
      };
      this.#pending.set(id, pending);
      request.signal.addEventListener("abort", cancel);
      this.#post({ kind: "request", writer, id, method: request.method, url: pathname + search, headers: [...request.headers], body });
    });
  }

  /** Fails the requests to a page that is gone. If the argument is this page, those to all other pages. */
  #gone(except: string): void {
    const isOver = except === this.#self ? (writer: string) => writer !== this.#self : (writer: string) => writer === except;
    if (this.#writer !== null && this.#writer !== this.#self && isOver(this.#writer)) this.#writer = null;
    for (const pending of [...this.#pending.values()])
      if (isOver(pending.writer)) pending.fail(new WriterGone("the page that ran the store is gone"));
  }

  // ---- Received messages

  #received(message: TabMessage): void {
    switch (message.kind) {
      case "who":
        if (this.#member !== null) this.#post({ kind: "here", writer: this.#self });
        return;
      case "here": {
        this.#lastMessageMs = performance.now();
        if (message.writer === this.#writer) return;
        const before = this.#writer;
        this.#writer = message.writer;
        if (before !== null) this.#gone(before);
        for (const resume of this.#waiting.splice(0)) resume();
        return;
      }
      case "request":
        if (message.writer === this.#self) void this.#serve(message);
        return;
      case "cancel":
        this.#serving.get(message.id)?.abort();
        return;
      default:
        this.#answered(message);
    }
  }

  #answered(message: Extract<TabMessage, { readonly kind: "head" | "chunk" | "end" }>): void {
    const pending = this.#pending.get(message.id);
    if (pending === undefined) return;
    this.#lastMessageMs = performance.now();
    if (message.kind === "head") return pending.head(message);
    if (message.kind === "chunk") return pending.controller?.enqueue(message.data);
    const { controller } = pending;
    pending.controller = null;
    if (message.error === null) controller?.close();
    else controller?.error(new Error(message.error));
    pending.fail(new Error(message.error ?? "the response is complete")); // has no effect if the response has begun
  }

  async #serve({ id, method, url, headers, body }: Extract<TabMessage, { readonly kind: "request" }>): Promise<void> {
    const cancel = new AbortController();
    this.#serving.set(id, cancel);
    try {
      if (this.#member === null) throw new Error("this page no longer runs the store");
      const init = { method, headers: headers.map(([name, value]): [string, string] => [name, value]), signal: cancel.signal };
      const reply = await this.#member.fetch(withBody(new Request(new URL(url, location.href), init), body));
      this.#post({ kind: "head", id, status: reply.status, headers: [...reply.headers] });
      if (reply.body !== null) for await (const data of reply.body) this.#post({ kind: "chunk", id, data });
      this.#post({ kind: "end", id, error: null });
    } catch (error) {
      this.#post({ kind: "end", id, error: String(error) });
    } finally {
      this.#serving.delete(id);
    }
  }

  #post(message: TabMessage): void {
    if (!this.#over.signal.aborted) this.#channel.postMessage(message);
  }
}

/** Retries for a moment, because the previous page may not have released the database yet. */
function withRetries(locks: LockPort): LockPort {
  return {
    take: async (name) => {
      for (let tries = 0; tries < 40; tries++) {
        const taken = await locks.take(name);
        if (taken !== null) return taken;
        await sleep(50);
      }
      return null;
    },
  };
}

function hasBody({ method }: Request): boolean {
  return method !== "GET" && method !== "HEAD";
}

function withBody(request: Request, body: Uint8Array | null): Request {
  if (body === null || !hasBody(request)) return request;
  return new Request(request.url, { method: request.method, headers: request.headers, body: body.slice(), signal: request.signal });
}

function problem(error: QuorateError): Response {
  const { status, headers, body } = problemReply(error);
  return new Response(typeof body === "string" ? body : null, { status, headers });
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, ms));
const until = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", () => resolve())));
