/** Derives sessions of the store (core/store/sessions.ts) from the header `Idempotency-Key`. */
import { type Bytes, fromUint8Array, toUint8Array } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { errBadField, isQuorateError } from "../../../errors.ts";
import type { Eventually } from "../../../flow/eventually.ts";
import { REQUEST_ID_PREFIX } from "../../../recipes/request-id.ts";
import type { LeaseId, CommandSession } from "../../../store/command.ts";
import { unsharedLeaseId } from "../../../store/lease/shared-lease-ids.ts";
import { finishHash, hashBytes } from "../../../store/mvcc/version.ts";
import { ONE_COMMAND, ONE_REQUEST, isRequestSession } from "../../../store/sessions.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Caller } from "../../../access/caller.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { parseContentType } from "../framework/content-type.ts";
import type { Call } from "../framework/operation.ts";
import { queryWithoutToken } from "../framework/request-credentials.ts";

export const IDEMPOTENCY_KEY = "idempotency-key";
const KEY_CHARS_MAX = 256;
const REQUEST_ID = new RegExp(`^${REQUEST_ID_PREFIX}[0-9a-f]{24,32}$`);
/** Headers that change what a request does, or that authorise it. Stored fingerprints depend on this list and its order. */
export const SIGNIFICANT_HEADERS = ["if-match", "if-none-match", "quorate-guard", "quorate-secret"];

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

type Fingerprinted = Pick<Call, "request" | "headers" | "services">;

/** The values of the headers that change the effect of a request, including all that its operation declares. */
function listSignificantHeaders({ request, headers }: Fingerprinted): unknown[] {
  const others = Object.entries(headers as Record<string, string | undefined>)
    .filter(([name]) => name !== IDEMPOTENCY_KEY && !SIGNIFICANT_HEADERS.includes(name))
    .map(([name, value]) => [name, name === "content-type" ? parseContentType(value) : value] as const)
    .filter(([, value]) => value !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  return [...SIGNIFICANT_HEADERS.map((name) => request.header(name)), ...others];
}

/** Hashes everything that changes the effect of a request, after the given texts. */
function fingerprint(call: Fingerprinted, ...before: string[]): Promise<Bytes> {
  return sha256((utf8Encode(JSON.stringify([...before, ...listSignificantHeaders(call)])) + contentOf(call.request)) as Bytes);
}

function toSequence(digest: Bytes): number {
  return 1 + [...digest.slice(0, 6)].reduce((number, byte) => number * 256 + byte.charCodeAt(0), 0);
}

/**
 * The session for the commands of a request. Its sequence number is the fingerprint, so the store refuses a different request of the sender
 * with the same key. Hashing keeps the name of the session within its limits, whatever key the client chooses.
 * @param includesHeaders false covers only the method, the URL and the body, which is enough for a random key
 */
export function commandSession(call: Fingerprinted, caller: Caller, key: string, includesHeaders: boolean): Eventually<CommandSession> {
  return isRequestId(key) ? requestSession(call.request, caller, key) : ownKeySession(call, caller, key, includesHeaders);
}

async function ownKeySession(call: Fingerprinted, caller: Caller, key: string, includesHeaders: boolean): Promise<CommandSession> {
  const nameSession = async (sender: string): Promise<string> => ONE_COMMAND + btoa(await sha256(utf8Encode(`${sender}\n${key}`)));
  const [digest, client] = await Promise.all([
    includesHeaders ? fingerprint(call) : sha256(contentOf(call.request)),
    nameSession(caller.user ?? ""),
  ]);
  const ofUser = { client, sequence: toSequence(digest) };
  // A table that was stored before state-machine version 8 has the requests of tokens in their user's session.
  const isOfUser = (caller.scope === undefined && caller.identity === undefined) || isRecorded(call.services.member.store, ofUser);
  return isOfUser ? ofUser : { ...ofUser, client: await nameSession(senderOf(caller)) };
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
 * sender finds it. A different request with the key is independent.
 */
export function replySession(call: Fingerprinted, caller: Caller, key: string): Eventually<CommandSession> {
  if (isRequestId(key)) return requestSession(call.request, caller, key);
  return fingerprint(call, senderOf(caller), key).then((digest) => ({ client: ONE_COMMAND + btoa(digest), sequence: 1 }));
}

/** Nearly every write of a client takes this path. A request ID is random and used once, so fast checksums without headers are enough. */
function requestSession({ method, path, query, body }: ApiRequest, { user }: Caller, key: string): CommandSession {
  const id = key.slice(REQUEST_ID_PREFIX.length);
  // A client that continues a long poll at another member asks only for the remaining time.
  const request = { method, path, query: query && query.replace(/(^|&)wait=[^&]*/, "").replace(/^&/, ""), body };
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
  return `${method}\n${path}\n${queryWithoutToken(query)}\n${body}` as Bytes;
}

function checksum(bytes: Bytes): number {
  return finishHash(hashBytes(0, bytes));
}

async function sha256(bytes: Bytes): Promise<Bytes> {
  return fromUint8Array(new Uint8Array(await crypto.subtle.digest("SHA-256", toUint8Array(bytes))));
}
