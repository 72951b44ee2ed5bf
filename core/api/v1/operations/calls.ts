/** Several independent calls in one request. Each passes the HTTP pipeline by itself, so it behaves as if it had been sent alone. */
import * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import { errBadField, errUnsupported } from "../../../errors.ts";
import { Router } from "../../http/router.ts";
import { flowOf } from "../../../access/requester.ts";
import { BATCH_MAX } from "../framework/long-txns.ts";
import { operation } from "../framework/operation.ts";
import { bytesField } from "../framework/wire.ts";
import { CallReplies } from "./call-replies.ts";
import { GROUPS } from "./operation-groups.ts";

/** How long finished calls wait for the others, so that the usual reply is written in one piece. */
const GATHER_MS = 5;
/** After starting calls of this size, a batch lets other requests run. */
const GROUP_BYTES = 64 * 1024;
/** Headers that every other write accepts. They cannot be inherited, and ignoring one would run the calls without the expected protection. */
const PER_CALL_HEADERS = ["idempotency-key", "quorate-guard"];
/** The parameter `hold` in any encoding. Parsing all queries for it would take too long for one step. */
const HOLD = /(^\?|&)(h|%68)(o|%6f)(l|%6c)(d|%64)(=|&|$)/i;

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
      .describe("With the query, and without a namespace. If it exceeds 64 KiB together with the headers, the call gets status 431."),
    headers: z
      .strictObject({
        "content-type": header,
        "idempotency-key": header,
        "if-match": header,
        "if-none-match": header,
        "quorate-ack": header,
        "quorate-guard": header,
        "quorate-min-revision": header,
        traceparent: header,
      })
      .optional(),
    body: bytesField.optional(),
  });
  return {
    group: GROUPS.txn,
    repeat: "none",
    summary: "Runs several independent calls, each as if it had been sent alone with the credentials of this request.",
    description:
      "For transactions, writes of a key, rate limits, counters, fences, publishing, enqueueing, acknowledging, acquiring without `hold`, releasing, and granting or revoking a lease. The calls run in no particular order. They inherit the headers of this request, except those that describe its connection, body or reply. Conditions and `Idempotency-Key` are only accepted on each call. A store offers this if its responses have the header `Quorate-Calls`. It does not behind middleware, which could not check the paths of the calls.",
    body: z.strictObject({ calls: z.array(callIn).min(1).max(BATCH_MAX) }),
    replies: {
      200: {
        description:
          "One line of JSON for each call, as soon as it has finished: `index` in `calls`, `status`, `headers`, and `body` as text.",
        bytes: true,
      },
    },
    handle: async ({ request, body: { calls }, services }) => {
      const { serveSubrequest } = request;
      if (serveSubrequest === undefined) throw errUnsupported("this store can have middleware, so send each call by itself");
      for (const name of PER_CALL_HEADERS)
        if (request.header(name) !== undefined) throw errBadField(name, `${name}: must be in the headers of each call`);
      for (const [index, call] of calls.entries()) checkCall(call, index);
      const replies = new CallReplies(request, calls.length);
      let groupBytes = 0;
      for (const [index, { method, path, headers = {}, body = EMPTY }] of calls.entries()) {
        if (groupBytes > GROUP_BYTES) {
          await services.scheduler.pause(flowOf(request.source, true));
          groupBytes = 0;
        }
        groupBytes += serveSubrequest({
          method,
          target: withQuery(path, request.query),
          headers,
          body,
          onHangUp: replies.onHangUp,
          onReply: (reply) => replies.add(index, reply),
        });
      }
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
      return { status: 200, headers, body: replies.toBody() };
    },
  };
});

/** @throws QuorateError badField */
function checkCall({ method, path }: { readonly method: string; readonly path: string }, index: number): void {
  const [route = ""] = path.split("?", 1);
  // The reply to `hold` is an endless stream.
  if (allowed.find(method, route) === true && !HOLD.test(path.slice(route.length))) return;
  const field = `calls.${index}.path`;
  throw errBadField(field, `${field}: ${method} ${route} must be sent by itself`);
}

/** Passes on the query of the batch, whose only parameter can be `token`. */
function withQuery(path: string, query: string): string {
  if (query === "") return path;
  return `${path}${path.includes("?") ? "&" : "?"}${query}`;
}
