/** Several independent calls in one request. Each passes the HTTP pipeline by itself, so it behaves as if it had been sent alone. */
import * as z from "zod";
import { type Bytes, EMPTY, ascii } from "../../../bytes/bytes.ts";
import { type QuorateError, errBadField, errUnsupported } from "../../../errors.ts";
import type { ApiReply, ReplySink, Subrequest } from "../../http/exchange.ts";
import { Router } from "../../http/router.ts";
import { SinkWriter } from "../../http/sink-writer.ts";
import { BATCH_MAX } from "../framework/long-txns.ts";
import { operation } from "../framework/operation.ts";
import { bytesField } from "../framework/wire.ts";

/** How long finished calls wait for the others, so that the usual reply is written in one piece. */
const GATHER_MS = 5;

/** The operations that apps use in each of their requests. Administration is deliberately missing. */
const ALLOWED = {
  POST: [
    "txn",
    "batch",
    "leases",
    "limits/{name}/{subject}",
    "counters/{name}",
    "fences/{name}",
    "topics/{name}",
    "queues/{name}",
    "queues/{name}/batch",
    "queues/{name}/ack",
    "locks/{name}",
    "rwlocks/{name}/{mode}",
    "semaphores/{name}",
    "elections/{name}",
  ],
  PUT: ["kv/{key*}"],
  DELETE: ["leases/{lease}", "locks/{name}/{lease}", "rwlocks/{name}/{lease}", "semaphores/{name}/{lease}", "elections/{name}/{lease}"],
};

const allowed = new Router<true>();
for (const [method, paths] of Object.entries(ALLOWED)) for (const path of paths) allowed.add(method, `/v1/${path}`, true);

export const callsOperation = operation("POST", "/v1/calls", () => {
  const header = z
    .string()
    .regex(/^[ -~]*$/, "must have only printable ASCII characters")
    .optional();
  const callIn = z.strictObject({
    method: z.enum(["POST", "PUT", "DELETE"]),
    path: z
      .string()
      .regex(/^[!-~]+$/, "must be percent-encoded")
      .describe("With the query, and without a namespace."),
    headers: z
      .strictObject({
        "content-type": header,
        "idempotency-key": header,
        "if-match": header,
        "quorate-ack": header,
        "quorate-guard": header,
        "quorate-min-revision": header,
        traceparent: header,
      })
      .optional(),
    body: bytesField.optional(),
  });
  return {
    tag: "txn",
    repeat: "none",
    summary: "Runs several independent calls, each as if it had been sent alone with the credentials of this request.",
    description:
      "For transactions, writes of a key, rate limits, counters, fences, publishing, enqueueing, acknowledging, acquiring without `hold`, releasing, and granting or revoking a lease. The calls run in no particular order. A store offers this if its responses have the header `Quorate-Calls`. It does not behind middleware, which could not check the paths of the calls.",
    body: z.strictObject({ calls: z.array(callIn).min(1).max(BATCH_MAX) }),
    replies: {
      200: {
        description:
          "One line of JSON for each call, as soon as it has finished: `index` in `calls`, `status`, `headers`, and `body` as text.",
        bytes: true,
      },
    },
    handle: async ({ request, body: { calls }, services }) => {
      if (request.subrequests === undefined) throw errUnsupported("this store can have middleware, so send each call by itself");
      // Ignoring one of these would run the calls without the protection that the client expects.
      for (const name of ["idempotency-key", "quorate-guard"])
        if (request.header(name) !== undefined) throw errBadField(name, `${name}: must be in the headers of each call`);
      for (const [index, call] of calls.entries()) checkCall(call, index);
      const replies = new Replies(calls.length);
      request.onHangUp?.((why) => replies.hangUp(why));
      request.subrequests(
        calls.map(({ method, path, headers = {}, body = EMPTY }, index) => ({
          method,
          target: path,
          headers,
          body,
          onHangUp: replies.onHangUp,
          onReply: (reply) => replies.add(index, reply),
        })),
      );
      await replies.untilAny();
      if (!replies.isComplete) {
        let cancel = (): void => {};
        await new Promise<void>((resolve) => {
          replies.onComplete = resolve;
          cancel = services.after(GATHER_MS, resolve);
        });
        cancel();
      }
      // The header keeps nginx from holding back the first replies until the last.
      const headers = { "content-type": "application/x-ndjson", "x-accel-buffering": "no" };
      if (replies.isWhole) return { status: 200, headers, body: replies.takeLines() };
      return { status: 200, headers, body: (sink) => void replies.stream(sink).catch(services.onInternalError) };
    },
  };
});

/** @throws QuorateError badField */
function checkCall({ method, path }: { readonly method: string; readonly path: string }, index: number): void {
  const [route = ""] = path.split("?", 1);
  // The reply to `hold` is an endless stream.
  if (allowed.find(method, route) === true && !new URLSearchParams(path.slice(route.length)).has("hold")) return;
  const field = `calls.${index}.path`;
  throw errBadField(field, `${field}: ${method} ${route} must be sent by itself`);
}

/** Quotes and escapes are ASCII, so this works on UTF-8 bytes, even on a chunk that ends within a character. */
const escaped = (text: Bytes): string => JSON.stringify(text).slice(1, -1);
const LINE_END = ascii('"}\n');

/** The replies that have not been written yet. */
class Replies {
  onComplete: (() => void) | undefined;
  #pending: number;
  #lines = "";
  /** Large replies, which are read only as fast as the client takes them. */
  readonly #chunked: { readonly start: Bytes; readonly chunks: AsyncIterable<Bytes> }[] = [];
  #wake: (() => void) | undefined;
  readonly #listeners: ((why?: QuorateError) => void)[] = [];
  #hungUp: { readonly why: QuorateError | undefined } | undefined;

  constructor(count: number) {
    this.#pending = count;
  }

  get isComplete(): boolean {
    return this.#pending === 0;
  }

  /** Whether `takeLines` returns everything. */
  get isWhole(): boolean {
    return this.isComplete && this.#chunked.length === 0;
  }

  get #isEmpty(): boolean {
    return this.#lines === "" && this.#chunked.length === 0;
  }

  readonly onHangUp: Subrequest["onHangUp"] = (listener) => {
    if (this.#hungUp === undefined) this.#listeners.push(listener);
    else listener(this.#hungUp.why);
  };

  /** Cancels the calls that are still waiting. */
  hangUp(why?: QuorateError): void {
    if (this.isComplete) return;
    this.#hungUp ??= { why };
    for (const listener of this.#listeners.splice(0)) listener(why);
  }

  add(index: number, { status, headers, body }: ApiReply): void {
    const start = `{"index":${index},"status":${status},"headers":${JSON.stringify(headers)},"body":"` as Bytes;
    if (typeof body === "string") this.#lines += start + escaped(body) + LINE_END;
    else this.#chunked.push({ start, chunks: body as AsyncIterable<Bytes> }); // `checkCall` excludes streams
    if (--this.#pending === 0) this.onComplete?.();
    this.#wake?.();
  }

  async untilAny(): Promise<void> {
    if (this.#isEmpty) await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  takeLines(): Bytes {
    const lines = this.#lines;
    this.#lines = "";
    return lines as Bytes;
  }

  /** Writes the replies as they arrive. After an error, the reply ends without the remaining lines, which the client detects. */
  async stream(sink: ReplySink): Promise<void> {
    const writer = new SinkWriter(sink);
    writer.onClose(() => this.hangUp());
    try {
      while (!this.isComplete || !this.#isEmpty) {
        await this.untilAny();
        if (this.#lines !== "") await writer.write(this.takeLines());
        const large = this.#chunked.shift();
        if (large === undefined) continue;
        await writer.write(large.start);
        // Also after a disconnect, the first chunk is read, so that its generator runs its cleanup.
        for await (const chunk of large.chunks) {
          await writer.write(escaped(chunk) as Bytes);
          if (writer.isClosed) break;
        }
        await writer.write(LINE_END);
      }
    } finally {
      writer.end();
    }
  }
}
