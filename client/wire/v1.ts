/**
 * The wire protocol of Quorate's own API, v1: everything that the recipes need, in readable JSON. Calls made at the same moment are sent
 * together to `/v1/batch`; a watch is a stream of server-sent events.
 */
import { type ErrorCode, QuorateError, isQuorateError } from "../../core/errors.ts";
import type { AsOf, Host, ReadOptions } from "../../core/recipes/client-port.ts";
import type { Queueing } from "../../core/recipes/queueing.ts";
import { isTransient, isUnknown, withUnknownOutcome } from "../../core/recipes/retry.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import type { Operation, RangeResult, TxnRequest, TxnResult } from "../../core/store/command.ts";
import { repeatIfRevisionLost } from "./monotonic-reads.ts";
import { parseResponse, callOf, minRevisionOf } from "./calls.ts";
import { retriedIfRecognized } from "./request-id.ts";
import { batched } from "./batcher.ts";
import { type TxnMessage, txnJson, txnResultOf } from "./v1-messages.ts";
import { watchCall } from "./v1-watch.ts";
import type { Call, Wire, OperationStore, TxnOptions } from "./wire.ts";

/** The codes that can be derived from an HTTP status. Callers distinguish errors by their reason. */
const CODES: Readonly<Record<number, ErrorCode>> = {
  400: "invalidArgument",
  401: "unauthenticated",
  403: "permissionDenied",
  404: "notFound",
  409: "aborted",
  410: "outOfRange",
  412: "failedPrecondition",
  423: "aborted",
  429: "resourceExhausted",
  499: "canceled",
  501: "unimplemented",
  503: "unavailable",
  504: "deadlineExceeded",
};

/** How every release refuses a path, a parameter, a field of the body, a kind or a guard that it does not know, or the lack of a field. */
const UNKNOWN_INPUT =
  /json lists all paths|is not a parameter of|must not contain "|is not supported for leases|^to: is req|(kind|\.op): must be "/;

interface Problem {
  readonly status: number;
  /** The reason, in snake case. */
  readonly code: string;
  readonly detail: string;
  readonly [extra: string]: string | number | boolean;
}

type Done = TxnMessage & AsOf;

/** Creates a wire for the v1 API. `connect` uses it by default. */
export function v1Wire(): Wire {
  return {
    methods: methodsOf,
    probe: () => callOf<AsOf>("POST", "/v1/txn", "revision", {}),
    grant: (id, ttlSeconds) => ({ ...secondsOf("POST", "/v1/leases", "ttl", { id, ttl: `${ttlSeconds}s` }), batchable: true }),
    keepAlive: (id) => secondsOf("PUT", `/v1/leases/${id}`, "ttl"),
    remaining: (id) => secondsOf("GET", `/v1/leases/${id}`, "remaining"),
    revoke: (id) => callOf("DELETE", `/v1/leases/${id}`, undefined, undefined, { batchable: true }),
    watchForms: ["socket", "stream", "poll"],
    watch: (request, form) => watchCall(request, form, errorIn),
    authorization: (token) => `Bearer ${token}`,
    errorOf: (_status, body) => parseProblem(body),
  };
}

function methodsOf(store: OperationStore, host: Host): ReturnType<Wire["methods"]> {
  const together = batched<TxnResult & AsOf>(async (txns, repeatable, queueing) => {
    const results: ((TxnResult & AsOf) | QuorateError)[] = [];
    let mayBeApplied = false;
    const decodeAll = (body: string): void => {
      const parts = (JSON.parse(body) as { readonly results: readonly (Done & { readonly problem?: Problem })[] }).results;
      const latest = txns.map((_, at) => (parts[at]!.problem === undefined ? doneOf(store, parts[at]!) : errorIn(parts[at]!.problem)));
      for (const [at, result] of latest.entries()) if (results[at] === undefined || isRefusedForNow(results[at])) results[at] = result;
      // A duplicate of the request may have applied a refused write. Only the same batch with the same ID is recognised as a retry.
      const refusal = repeatable ? undefined : results.find(isRefusedForNow);
      if (refusal) throw refusal;
    };
    try {
      await store.call({
        method: "POST",
        path: "/v1/batch",
        body: `{"txns":[${txns.join()}]}`,
        repeatable,
        batchable: true,
        decode: decodeAll,
        ...queueing,
        onUnknown: () => void (mayBeApplied = !repeatable),
        ...(!repeatable && retriedIfRecognized(host)),
      });
    } catch (error) {
      if (results.length === 0 || !isQuorateError(error)) throw error;
      for (const [at, result] of results.entries()) if (isRefusedForNow(result)) results[at] = error;
    }
    return mayBeApplied ? results.map(withUnknownOutcome) : results;
  });

  const decode = (body: string): TxnResult & AsOf => doneOf(store, JSON.parse(body) as Done);

  const txn = async (request: TxnRequest, options: TxnOptions & ReadOptions & Queueing = {}): Promise<TxnResult & AsOf> => {
    const { signal, idempotencyKey, serializable, minRevision, lane } = options;
    signal?.throwIfAborted();
    const message = txnJson(request);
    const repeatable = request.success.every(isRead) && request.failure.every(isRead);
    // These cannot be batched, because the options or credentials of one call would apply to all.
    const isUnbatched = serializable || minRevision || idempotencyKey !== undefined || store.hasManyCallers;
    const alone = () => {
      const path = serializable ? "/v1/txn?serializable=true" : "/v1/txn";
      // A member without a leader refuses a whole batch, but serves a serializable read.
      const call: Call<TxnResult & AsOf> = { method: "POST", path, body: message, repeatable, batchable: !serializable, decode, lane };
      if (!repeatable || idempotencyKey !== undefined) Object.assign(call, retriedIfRecognized(host, idempotencyKey));
      if (serializable || minRevision) call.headers = { ...minRevisionOf(store, options).headers, ...call.headers };
      return store.call(call, signal);
    };
    if (serializable && repeatable) return repeatIfRevisionLost(store, alone);
    return isUnbatched ? alone() : unlessAborted(together({ message, repeatable, alone, lane, signal }), signal);
  };

  return {
    txn,
    range: async (request, options) => {
      const { responses } = await txn({ compare: [], success: [{ op: "range", ...request }], failure: [] }, options);
      return responses[0] as RangeResult & AsOf;
    },
  };
}

const isRead = ({ op }: Operation): boolean => op === "range";

/** Whether a call was refused without an effect, and may succeed a moment later. */
function isRefusedForNow(result: unknown): result is QuorateError {
  return isTransient(result) && !isUnknown(result);
}

interface LeaseMessage {
  readonly ttl: number;
  readonly remaining: number;
}

/** A lease call that returns a number of seconds. */
function secondsOf(method: string, path: string, field: keyof LeaseMessage, message?: object): Call<number> {
  return callOf(method, path, undefined, message, { decode: (body) => parseResponse<LeaseMessage>(body, field)[field] });
}

function doneOf(store: OperationStore, done: Done): TxnResult & AsOf {
  const result = txnResultOf(done, done.revision); // throws if the response is not from the store
  store.seen = Math.max(store.seen, done.revision); // a batch has no header for it
  return result;
}

/** Parses an error response. @returns undefined if it is not a v1 error */
export function parseProblem(body: string): QuorateError | undefined {
  try {
    return errorIn(JSON.parse(body) as Problem);
  } catch {
    return undefined; // not JSON, or without the fields of a problem
  }
}

/** @throws SyntaxError, TypeError if the error is not from the store, but from a proxy, for example */
function errorIn({ type: _, title: __, status, code, detail, ...details }: Problem): QuorateError {
  if (detail === undefined) throw new SyntaxError(`unexpected error ${code}`);
  const reason = code.replace(/_([a-z])/g, (_match, letter: string) => letter.toUpperCase());
  const message = UNKNOWN_INPUT.test(detail) ? `${detail}. If the server is older than this client, upgrade it first` : detail;
  return new QuorateError(CODES[status] ?? "unknown", reason, message, details);
}
