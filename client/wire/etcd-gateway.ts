/**
 * The wire protocol of etcd's v3 JSON gateway, which etcd 3.4 and later support, and this project's server too. It has all that recipes
 * need except `append`.
 */
import * as errors from "../../core/errors.ts";
import {
  type ErrorCode,
  CODES,
  QuorateError,
  errCompacted,
  errFutureRevision,
  errLeaseNotFound,
  errPermissionDenied,
  errTimeout,
  errUnsupported,
} from "../../core/errors.ts";
import type { AsOf } from "../../core/recipes/client-port.ts";
import type { QueuedCallOptions } from "../../core/recipes/queueing.ts";
import type { LeaseId, RangeRequest, RangeResult } from "../../core/store/command.ts";
import { unless } from "./calls.ts";
import {
  type EventMessage,
  type HeaderMessage,
  type RangeMessage,
  type TxnMessage,
  errNoAppend,
  eventOf,
  fromBase64,
  rangeMessage,
  rangeOf,
  rangeResultOf,
  revisionOf,
  txnMessage,
  txnResultOf,
} from "./etcd-messages.ts";
import { parseProblem } from "./v1.ts";
import type { Call, OperationStore, StreamStep, TxnOptions, Wire } from "./wire.ts";

/** Errors recognized by their text, as in etcd's own clients. */
const KNOWN = [
  errors.errAuthFailed,
  errors.errAuthOldRevision,
  errors.errCompacted,
  errors.errCorrupt,
  errors.errDuplicateKey,
  errors.errEmptyKey,
  errors.errFutureRevision,
  errors.errInvalidAuthToken,
  errors.errInvalidSortOption,
  errors.errKeyNotFound,
  errors.errLeaderChanged,
  errors.errLeaseExists,
  errors.errLeaseNotFound,
  errors.errLeaseTtlTooLarge,
  errors.errNoLeader,
  errors.errNoSpace,
  errors.errNotForLearner,
  errors.errPermissionDenied,
  errors.errRequestTooLarge,
  errors.errStopped,
  errors.errTimeout,
  errors.errTooManyOps,
  errors.errTooManyRequests,
  errors.errUserEmpty,
];

/** On an idle watch, etcd sends nothing for ten minutes. The watch is reopened earlier, at the cost of two requests. */
const SILENCE_MS = 60_000;

/** A message that begins with this text means a timeout, whatever reason follows. */
const TIMED_OUT = errTimeout().message;

interface ErrorMessage {
  readonly code?: number;
  readonly grpc_code?: number;
  readonly message?: string;
}

interface StreamMessage<T> {
  readonly result?: T;
  readonly error?: ErrorMessage;
}

interface EtcdResponse {
  readonly header?: HeaderMessage;
}

interface LeaseMessage extends EtcdResponse {
  readonly TTL?: string;
  readonly keys?: readonly string[];
}

interface WatchMessage extends EtcdResponse {
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly compact_revision?: string;
  readonly events?: readonly EventMessage[];
}

/** The protocol without the recipes, for the console, which would otherwise load all of them with its first page. */
export function gatewayWire(): Wire {
  return {
    methods: methodsOf,
    probe: () => remainingCall("1"), // etcd serves an empty transaction without its leader, but not a lease lookup
    grant: (ID, TTL): Call<void> => post("lease/grant", { ID, TTL }, () => {}),
    keepAlive: (ID) =>
      post("lease/keepalive", { ID }, ({ TTL }: LeaseMessage) => {
        const seconds = Number(TTL ?? 0);
        if (seconds <= 0) throw errLeaseNotFound();
        return seconds;
      }),
    revoke: (ID) => post("lease/revoke", { ID }, () => {}),
    leaseKeys: (ID) => post("lease/timetolive", { ID, keys: true }, ({ keys = [] }: LeaseMessage) => keys.map(fromBase64)),
    remaining: remainingCall,
    watch: ({ startRevision, noPut, noDelete, prevKv, ...range }) => ({
      method: "POST",
      path: "/v3/watch",
      body: JSON.stringify({
        create_request: {
          ...rangeOf(range),
          start_revision: startRevision,
          filters: [...(noPut ? ["NOPUT"] : []), ...(noDelete ? ["NODELETE"] : [])],
          prev_kv: prevKv ?? false,
          progress_notify: true,
        },
      }),
      silenceMs: SILENCE_MS,
      lacksHeartbeats: true,
      read: readWatch,
    }),
    authorization: (token) => token,
    errorOf: (status, body, path) => {
      // A server-side operation, which only Quorate supports: see `runOperation`.
      if (path?.startsWith("/v1/")) return parseProblem(body) ?? (status === 404 ? errNoAppend() : undefined);
      const message = parsed(body);
      return message?.message === undefined || typeof message.code !== "number" ? undefined : errorIn(message);
    },
  };
}

function methodsOf(store: OperationStore): ReturnType<Wire["methods"]> {
  return {
    range: async (request, { signal, serializable = false, minRevision = 0 } = {}) => {
      if (serializable) {
        const wanted = Math.max(minRevision, store.seen);
        const found = await unless("futureRevision", store.call(rangeCall(request, true, 0), signal), undefined);
        if (found !== undefined && found.revision >= wanted) return found; // otherwise that member is behind
      }
      // A linearizable read includes all that was seen, unless the store has lost it.
      return store.call(rangeCall(request, false, minRevision), signal);
    },
    txn: async (request, { signal, idempotencyKey, lane }: TxnOptions & QueuedCallOptions = {}) => {
      if (idempotencyKey !== undefined) throw errUnsupported("etcd has no idempotency keys");
      const read = (answer: TxnMessage) => ({ ...txnResultOf(answer), revision: revisionOf(answer.header) });
      const repeatable = readsOnly(request.success) && readsOnly(request.failure);
      return store.call({ ...post("kv/txn", txnMessage(request), read), repeatable, lane }, signal);
    },
  };
}

function rangeCall(request: RangeRequest, serializable: boolean, minRevision: number): Call<RangeResult & AsOf> {
  return post("kv/range", { ...rangeMessage(request), serializable }, (answer: RangeMessage) => {
    const revision = revisionOf(answer.header);
    if (revision < minRevision) throw errFutureRevision({ revision: minRevision });
    return { ...rangeResultOf(answer), revision };
  });
}

function remainingCall(ID: LeaseId): Call<number> {
  return post("lease/timetolive", { ID }, ({ TTL }: LeaseMessage) => {
    const seconds = Number(TTL ?? 0);
    if (seconds < 0) throw errLeaseNotFound({ id: ID });
    return seconds;
  });
}

/** A call that is safe to repeat. */
function post<M extends EtcdResponse, T>(path: string, message: object, read: (answer: M) => T): Call<T> {
  return {
    method: "POST",
    path: `/v3/${path}`,
    body: JSON.stringify(message),
    repeatable: true,
    decode: (body) => read(parseResponse(body)),
  };
}

/** Parses a response, or the only message of a stream. Its `header` field distinguishes it from a proxy's response. */
function parseResponse<M extends EtcdResponse>(body: string): M {
  const message = JSON.parse(body) as StreamMessage<M> & M;
  if (message.error !== undefined) throw errorIn(message.error);
  const answer: M = message.result ?? message;
  if (answer.header === undefined) throw new SyntaxError(`unexpected response ${body.slice(0, 200)}`);
  return answer;
}

function readsOnly(operations: readonly { readonly op: string }[]): boolean {
  return operations.every(({ op }) => op === "range");
}

function parsed(body: string): ErrorMessage | undefined {
  try {
    return JSON.parse(body) as ErrorMessage;
  } catch {
    return undefined;
  }
}

function errorIn({ code, grpc_code, message = "" }: ErrorMessage): QuorateError {
  // When etcd rejects a watch, the reason follows a prefix from gRPC.
  const known = KNOWN.map((make) => make()).find((error) => message.endsWith(error.message));
  // A stalled member puts the cause first.
  if (known?.reason === "noLeader") return new QuorateError(known.code, known.reason, message);
  if (known !== undefined) return known;
  if (message.startsWith(TIMED_OUT)) return errTimeout();
  const named = Object.entries(CODES).find(([, number]) => number === (code ?? grpc_code))?.[0] as ErrorCode | undefined;
  // Parts of etcd could not reach each other, so the outcome of a write is unknown.
  if (named === "unavailable" || named === "deadlineExceeded") return errTimeout({ told: message });
  return new QuorateError(named ?? "unknown", "etcd", message);
}

function readWatch(line: string): StreamStep | undefined {
  if (line === "") return undefined;
  const { result, error } = JSON.parse(line) as StreamMessage<WatchMessage>;
  if (error !== undefined) throw errorIn(error);
  const { header, events = [], canceled, cancel_reason = "", compact_revision } = result ?? {};
  if (compact_revision !== undefined) throw errCompacted({ compactRevision: Number(compact_revision) });
  if (canceled) throw errorIn({ message: cancel_reason === "" ? errPermissionDenied().message : cancel_reason });
  const all = events.map(eventOf);
  if (all.length > 0) return { kind: "events", events: all, revision: all.at(-1)!.kv.modRevision };
  return header?.revision === undefined ? undefined : { kind: "alive", memberRevision: revisionOf(header) };
}
