/**
 * Batches the calls of a busy process. A `fetch` costs far more CPU than the rest of a call, so while other calls are in progress, those
 * that start in one iteration of the event loop share a request to `/v1/calls`, even if they come from different clients.
 *
 * The unit is one attempt of a call, which gets the response that it would have got alone. Timeouts, retries, request IDs and failover
 * therefore remain those of each call: see retried-call.ts.
 */
import { fromUint8Array } from "../../core/bytes/bytes.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { bytesMessage } from "../wire/v1-messages.ts";
import type { HttpRequest } from "../wire/wire.ts";
import { type Defer, traceHeaders } from "./request-context.ts";

/**
 * A full batch is sent at once, so that the store works on it while this process prepares the next. With one batch for all calls, each side
 * would be idle while the other works. The server accepts 128.
 */
const CALLS_MAX = 24;
/** The server parses a body of up to 64 KiB in one step. */
const BATCH_CHARS_MAX = 60_000;
/** For a larger call, a request of its own is a small part of the cost. */
const BODY_LENGTH_MAX = 8_000;
/** How long calls are sent alone after a batch was refused for a lasting reason, for example by a proxy that allows only some paths. */
const REFUSED_MS = 60_000;

/** The parts of a `Response` that a call reads. */
export interface CallResponse extends Pick<Response, "ok" | "status" | "text"> {
  readonly headers: Pick<Headers, "get" | "has">;
}

/** The parts of a `Response` that the client reads. */
export interface StoreResponse extends CallResponse, Pick<Response, "body"> {}

/** One attempt of a call. */
export interface Attempt {
  /** Of the endpoint. */
  readonly url: string;
  readonly token: string;
  readonly request: HttpRequest;
  readonly signal: AbortSignal;
  /** Sends any request to this endpoint with this token. */
  readonly fetch: (request: HttpRequest, signal: AbortSignal) => Promise<StoreResponse>;
}

interface Gathered {
  readonly attempt: Attempt;
  readonly trace: Readonly<Record<string, string>>;
  /** undefined: the call is to be sent alone. */
  readonly resolve: (response: CallResponse | undefined) => void;
  readonly reject: (error: unknown) => void;
}

/** A line of the response. */
interface ReplyMessage {
  readonly index: number;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The batches of all clients with the same `fetch` and clock. */
export interface ProcessBatches {
  /** Notes whether an endpoint offers batches. Behind a load balancer, that can change with each response. */
  learn(url: string, headers: Pick<Headers, "has">): void;
  /** Whether a call to these endpoints would be batched now. If not, the next one in this iteration of the event loop can be. */
  expect(endpoints: readonly Pick<Attempt, "url">[]): boolean;
  /** Sends an attempt, at once if no other is in progress. @throws what `fetch` throws; the signal's reason */
  send(attempt: Attempt): Promise<CallResponse>;
}

const byOwner = /* @__PURE__ */ new WeakMap<object, ProcessBatches>();

/** Returns the batches that the clients with this owner share. */
export function processBatches(owner: object, defer: Defer, monotonicMs: () => number): ProcessBatches {
  if (!byOwner.has(owner)) byOwner.set(owner, createBatches(defer, monotonicMs));
  return byOwner.get(owner)!;
}

function createBatches(defer: Defer, monotonicMs: () => number): ProcessBatches {
  const offering = new Set<string>();
  const refusedUntil = new Map<string, number>();
  /** By endpoint and token. */
  const gathering = new Map<string, Gathered[]>();
  let inProgress = 0;

  const isOffered = (url: string): boolean => offering.has(url) && monotonicMs() >= (refusedUntil.get(url) ?? -Infinity);

  const flush = (key: string): void => {
    const calls = gathering.get(key)?.filter(({ attempt }) => !attempt.signal.aborted) ?? [];
    gathering.delete(key);
    if (calls.length < 2) return calls[0]?.resolve(undefined);
    let messages: string[] = [];
    let chars = 0;
    for (const { attempt, trace } of [...calls]) {
      const message = messageOf(attempt.request, trace);
      if (chars + message.length > BATCH_CHARS_MAX) {
        void sendBatch(calls.splice(0, messages.length), messages);
        [messages, chars] = [[], 0];
      }
      messages.push(message);
      chars += message.length;
    }
    void sendBatch(calls, messages);
  };

  /** Never rejects: the calls get the error. */
  const sendBatch = async (batch: readonly Gathered[], messages: readonly string[]): Promise<void> => {
    if (batch.length < 2) return batch[0]?.resolve(undefined);
    const { url, fetch } = batch[0]!.attempt;
    const connection = new AbortController();
    const unanswered = new Map(batch.entries());
    for (const [index, { attempt }] of unanswered) {
      const { signal } = attempt;
      whenAborted(signal, () => unanswered.delete(index) && unanswered.size === 0 && connection.abort(signal.reason));
    }
    let response: StoreResponse;
    try {
      const body = `{"calls":[${messages.join()}]}`;
      response = await fetch({ method: "POST", path: "/v1/calls", body }, connection.signal);
    } catch (error) {
      for (const { reject } of batch) reject(error);
      return;
    }
    const { ok, status, headers } = response;
    const answerRest = (answer: CallResponse | undefined): void => unanswered.forEach(({ resolve }) => resolve(answer));
    try {
      if (!ok || !headers.get("content-type")?.includes("ndjson")) {
        const text = await response.text();
        // Any request would have got this.
        if (status >= 500 && status !== 501) return answerRest({ ok, status, headers, text: async () => text });
        // The batch was refused as a whole. If a proxy has forwarded it nevertheless, the store recognizes the request IDs.
        if (status !== 401 && status !== 429) refusedUntil.set(url, monotonicMs() + REFUSED_MS);
        return answerRest(undefined);
      }
      await forEachLine(response.body!, (line) => {
        const reply = JSON.parse(line) as ReplyMessage;
        unanswered.get(reply.index)?.resolve(responseOf(reply));
        unanswered.delete(reply.index);
      });
      if (unanswered.size > 0) throw new Error("the response is incomplete");
    } catch (error) {
      // Not an error of `fetch`, which could count as proof that nothing was sent.
      answerRest({ ok: true, status, headers, text: () => Promise.reject(error) });
      connection.abort();
    }
  };

  const gather = (attempt: Attempt, trace: Readonly<Record<string, string>>): Promise<CallResponse | undefined> =>
    new Promise((resolve, reject) => {
      const { url, token, signal } = attempt;
      const key = `${url} ${token}`;
      if (!gathering.has(key)) {
        gathering.set(key, []);
        defer(() => flush(key));
      }
      const count = gathering.get(key)!.push({ attempt, trace, resolve, reject });
      whenAborted(signal, () => reject(signal.reason as Error)); // the signal is only used for this attempt
      if (count === CALLS_MAX) flush(key);
    });

  return {
    learn: (url, headers) => void (headers.has("quorate-calls") ? offering.add(url) : offering.delete(url)),
    expect: (endpoints) => {
      if (!endpoints.some(({ url }) => isOffered(url)) || !traceHeaders()) return false;
      if (inProgress > 0) return true;
      inProgress++;
      defer(() => inProgress--);
      return false;
    },
    send: async (attempt) => {
      const { url, request, signal, fetch } = attempt;
      const isSmall = ((request.body as string | Uint8Array | undefined)?.length ?? 0) <= BODY_LENGTH_MAX;
      const trace = inProgress > 0 && isSmall && isOffered(url) ? traceHeaders() : undefined;
      inProgress++;
      try {
        // A call that ends up alone is sent from here, in the async context of its caller.
        return (trace && (await gather(attempt, trace))) ?? (await fetch(request, signal));
      } finally {
        inProgress--;
      }
    },
  };
}

function messageOf({ method, path, headers, body }: HttpRequest, trace: Readonly<Record<string, string>>): string {
  const isText = typeof body === "string";
  // As `fetch` would send it, with `'` encoded in the query. The store recognizes a repeated call only if it has the same bytes.
  const { pathname, search } = new URL(`http://store${path}`);
  return JSON.stringify({
    method,
    path: pathname + search,
    headers: { ...(isText && { "content-type": "application/json" }), ...headers, ...trace },
    body: isText || body === undefined ? (body as string | undefined) : bytesMessage(fromUint8Array(body as Uint8Array)),
  });
}

function responseOf({ status, headers, body }: ReplyMessage): CallResponse {
  const fields = { get: (name: string) => headers[name] ?? null, has: (name: string) => name in headers };
  return { ok: status < 300, status, headers: fields, text: async () => body };
}

/** Calls `use` for each complete line, as it arrives. */
async function forEachLine(body: ReadableStream<Uint8Array>, use: (line: string) => void): Promise<void> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    const lines = decoder.decode(next.value, { stream: true }).split("\n");
    lines[0] = rest + lines[0]!;
    rest = lines.pop()!;
    for (const line of lines) use(line);
  }
}
