/** Derives sessions of the store (core/store/sessions.ts) from the header `Idempotency-Key`. */
import { type Bytes, fromUint8Array, toUint8Array } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { errBadField, isQuorateError } from "../../../errors.ts";
import { REQUEST_ID_PREFIX } from "../../../recipes/request-id.ts";
import type { LeaseId, CommandSession } from "../../../store/command.ts";
import { unsharedLeaseId } from "../../../store/lease/shared-lease-ids.ts";
import { finishHash, hashBytes } from "../../../store/mvcc/version.ts";
import { ONE_COMMAND, ONE_REQUEST, isRequestSession } from "../../../store/sessions.ts";
import { TENANT_STATE_VERSION } from "../../../store/state-machine-version.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Caller } from "../../auth/caller.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { queryWithoutToken } from "../framework/request-credentials.ts";

export const IDEMPOTENCY_KEY = "idempotency-key";
const KEY_CHARS_MAX = 256;
const REQUEST_ID = new RegExp(`^${REQUEST_ID_PREFIX}[0-9a-f]{24,32}$`);
/** Headers that change what a request does, or that authorise it. */
const SIGNIFICANT_HEADERS = ["if-match", "if-none-match", "quorate-guard", "quorate-secret"];

/** The key of a request, if it has one. @throws QuorateError badField */
export function idempotencyKeyOf(request: ApiRequest): string | undefined {
  const key = request.header(IDEMPOTENCY_KEY);
  if (key === undefined || (key.length >= 1 && key.length <= KEY_CHARS_MAX)) return key;
  throw errBadField(IDEMPOTENCY_KEY, `${IDEMPOTENCY_KEY}: must have 1 to ${KEY_CHARS_MAX} characters; it has ${key.length}`);
}

/** Whether a client library has generated the key for a single request. */
export function isRequestId(key: string): boolean {
  return REQUEST_ID.test(key);
}

/**
 * Whose idempotency keys a request uses. A renewed token has the same user and entries, so a retry with it is recognised. The ID of a token
 * would not allow that.
 */
export function senderOf({ user, scope, identity }: Caller): string {
  return JSON.stringify([user, identity?.subject, scope?.entries.map((entries) => entries.toSorted())]);
}

/**
 * The session of a request that is a single command. The store refuses a different request of the sender with the same key. Hashing keeps
 * the name of the session within its limits, whatever key the client chooses.
 */
export async function commandSession(request: ApiRequest, caller: Caller, key: string, store: StoreView): Promise<CommandSession> {
  if (isRequestId(key)) return requestSession(request, caller, key);
  const digest = await sha256(contentOf(request));
  const sequence = 1 + [...digest.slice(0, 6)].reduce((number, byte) => number * 256 + byte.charCodeAt(0), 0);
  const sessionOf = async (sender: string): Promise<CommandSession> => {
    return { client: ONE_COMMAND + btoa(await sha256(utf8Encode(`${sender}\n${key}`))), sequence };
  };
  const ofUser = await sessionOf(caller.user ?? "");
  if (caller.scope === undefined && caller.identity === undefined) return ofUser;
  // Members of earlier releases use the user's session for tokens too, so a retry must look there during an upgrade and just after it.
  return store.rules < TENANT_STATE_VERSION || isRecorded(store, ofUser) ? ofUser : sessionOf(senderOf(caller));
}

/** Whether this very request was executed in the session. */
function isRecorded(store: StoreView, session: CommandSession): boolean {
  try {
    return store.recorded?.(session) !== undefined;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return error.reason === "resultNotKept";
  }
}

/**
 * The session under which a reply is recorded. Replays skip permission checks, so only the same request of the same
 * sender finds it. A different request with the key is independent, because earlier releases ignored the key for these operations.
 */
export async function replySession(request: ApiRequest, caller: Caller, key: string): Promise<CommandSession> {
  if (isRequestId(key)) return requestSession(request, caller, key);
  const sender = [senderOf(caller), key, ...SIGNIFICANT_HEADERS.map((name) => request.header(name))];
  const name = await sha256((utf8Encode(JSON.stringify(sender)) + contentOf(request)) as Bytes);
  return { client: ONE_COMMAND + btoa(name), sequence: 1 };
}

/** Nearly every write of a client takes this path. A request ID cannot be guessed, so fast checksums are enough here. */
function requestSession({ method, path, query, body }: ApiRequest, { user }: Caller, key: string): CommandSession {
  const id = key.slice(REQUEST_ID_PREFIX.length);
  // A client that continues a long poll at another member asks only for the remaining time.
  const request = { method, path, query: query.replace(/(^|&)wait=[^&]*/, "").replace(/^&/, ""), body };
  return { client: `${ONE_REQUEST}${id}:${checksum(utf8Encode(user ?? "")).toString(16)}`, sequence: 1 + checksum(contentOf(request)) };
}

/** A lease ID of 63 bits that is the same for every delivery of a request, and differs between requests. */
export function leaseOfSession({ client, sequence }: CommandSession): LeaseId {
  const random = isRequestSession(client)
    ? BigInt(`0x${client.slice(ONE_REQUEST.length, ONE_REQUEST.length + 16)}`)
    : [...atob(client.slice(ONE_COMMAND.length)).slice(0, 8)].reduce((number, byte) => (number << 8n) | BigInt(byte.charCodeAt(0)), 0n);
  return unsharedLeaseId(BigInt.asUintN(63, random ^ BigInt(sequence)) || 1n);
}

function contentOf({ method, path, query, body }: Pick<ApiRequest, "method" | "path" | "query" | "body">): Bytes {
  return [method, path, queryWithoutToken(query), body].join("\n") as Bytes;
}

function checksum(bytes: Bytes): number {
  return finishHash(hashBytes(0, bytes));
}

async function sha256(bytes: Bytes): Promise<Bytes> {
  return fromUint8Array(new Uint8Array(await crypto.subtle.digest("SHA-256", toUint8Array(bytes))));
}
