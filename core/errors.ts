/**
 * The error type of all operations, with a fixed set of codes: those of gRPC (https://grpc.io/docs/guides/status-codes/). Each view (v1,
 * v2, v3 JSON, gRPC) converts it to its own format. Where etcd's clients may match on the text, it is that of etcd 3.4 (`rpctypes`). To
 * handle an error, check its `code` and `reason`, never the text.
 */

import type { ErrorReason } from "./error-reasons.ts";
import { isError } from "./is-error.ts";

/** The category of an error. The names are those of gRPC's status codes. */
export type ErrorCode =
  | "canceled"
  | "unknown"
  | "invalidArgument"
  | "deadlineExceeded"
  | "notFound"
  | "alreadyExists"
  | "permissionDenied"
  | "resourceExhausted"
  | "failedPrecondition"
  | "aborted"
  | "outOfRange"
  | "unimplemented"
  | "internal"
  | "unavailable"
  | "dataLoss"
  | "unauthenticated";

/** gRPC status codes by name; the values are the numbers on the wire. */
export const CODES: Readonly<Record<ErrorCode, number>> = {
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
};

/** Further data of an error, by name. */
export interface ErrorDetails {
  readonly [field: string]: string | number | boolean | null;
}

/** Marks the errors of every copy of this module. A program that uses both `quorate` and `quorate-client` has two. */
const BRAND = /* @__PURE__ */ Symbol.for("quorate.error");

let capturesStacks = true;

/**
 * Creates all later errors without a stack trace. On a server they are expected results, and collecting a trace for each missing key would
 * cost more than the response.
 */
export function disableErrorStacks(): void {
  capturesStacks = false;
}

/** An error of the store or the client. `reason` identifies it, and `details` has further data. */
export class QuorateError extends Error {
  /** The same for all errors. Use `reason` to tell them apart. */
  override readonly name = "QuorateError";
  /** Category of the error, as in gRPC. */
  readonly code: ErrorCode;
  /** Identifies the error more precisely than the code, such as `conflict`. */
  readonly reason: ErrorReason;
  /** Further data, which depends on the reason. */
  readonly details: ErrorDetails;

  /** @param reason an `ErrorReason`, or an unknown reason from a newer server */
  constructor(code: ErrorCode, reason: string, message: string, details: ErrorDetails = {}, options?: { cause?: unknown }) {
    const host = Error as { stackTraceLimit?: number };
    const limit = capturesStacks ? undefined : host.stackTraceLimit;
    if (limit !== undefined) host.stackTraceLimit = 0;
    super(message, options as ErrorOptions);
    if (limit !== undefined) host.stackTraceLimit = limit;
    this.code = code;
    this.reason = reason as ErrorReason;
    this.details = details;
  }

  static {
    Object.defineProperty(this.prototype, BRAND, { value: true });
  }

  /** Lets `instanceof` recognize the errors of both packages. Subclasses keep the usual check. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === QuorateError ? isQuorateError(value) : Function.prototype[Symbol.hasInstance].call(this, value);
  }
}

/** Type guard for `catch (error: unknown)`. */
export function isQuorateError(error: unknown): error is QuorateError {
  return typeof error === "object" && error !== null && BRAND in error;
}

/** Whether an error of the store or the client has this reason. */
export function isReason(error: unknown, reason: ErrorReason): error is QuorateError {
  return isQuorateError(error) && error.reason === reason;
}

/* @__NO_SIDE_EFFECTS__ */ const make =
  (code: ErrorCode, reason: ErrorReason, message: string) =>
  (details: ErrorDetails = {}): QuorateError =>
    new QuorateError(code, reason, message, details);

/** A thrown value need not be an Error. */
function describeCause(cause: unknown): string {
  if (!isError(cause)) return String(cause);
  // Node's `fetch` has the reason in `cause`, which has only a code if several addresses were tried. A proxy's refusal is one
  // level deeper.
  if (/^(fetch failed$|Request was cancelled)/.test(cause.message) && cause.cause) return describeCause(cause.cause).trim();
  const { code = cause.name } = cause as { readonly code?: string };
  return code === "ERR_SSL_WRONG_VERSION_NUMBER" ? "the server does not use TLS" : cause.message || `${code}`;
}

// ---- key-value requests: the texts are etcd's
export const errEmptyKey = make("invalidArgument", "emptyKey", "etcdserver: key is not provided");
export const errKeyNotFound = make("invalidArgument", "keyNotFound", "etcdserver: key not found");
export const errValueProvided = make("invalidArgument", "valueProvided", "etcdserver: value is provided");
export const errLeaseProvided = make("invalidArgument", "leaseProvided", "etcdserver: lease is provided");
export const errTooManyOps = make("invalidArgument", "tooManyOps", "etcdserver: too many operations in txn request");
export const errDuplicateKey = make("invalidArgument", "duplicateKey", "etcdserver: duplicate key given in txn request");
export const errInvalidSortOption = make("invalidArgument", "invalidSortOption", "etcdserver: invalid sort option");
export const errCompacted = make("outOfRange", "compacted", "etcdserver: mvcc: required revision has been compacted");
export const errFutureRevision = make("outOfRange", "futureRevision", "etcdserver: mvcc: required revision is a future revision");
export const errNoSpace = make("resourceExhausted", "noSpace", "etcdserver: mvcc: database space exceeded");
export const errCorrupt = make("dataLoss", "corrupt", "etcdserver: corrupt cluster");
export const errRequestTooLarge = make("invalidArgument", "requestTooLarge", "etcdserver: request is too large");
export const errTooManyRequests = make("resourceExhausted", "tooManyRequests", "etcdserver: too many requests");

/** The member has reached its watch limit. */
export const errTooManyWatches = make("resourceExhausted", "tooManyWatches", "etcdserver: too many watches");

/** As in etcd, whose clients then fall back to a unary range request. @param what "custom sort orders" or "revision filters" */
export function errNotStreamed(what: string): QuorateError {
  return new QuorateError("unimplemented", "notStreamed", `RangeStream does not support ${what}`);
}

/** Users, roles and permissions have reached their memory limit. */
export function errTooManyUsers(bytesMax: number): QuorateError {
  const message = `quorate: users, roles and permissions would exceed their limit of ${bytesMax} bytes: delete or revoke some`;
  return new QuorateError("resourceExhausted", "tooManyUsers", message, { bytesMax });
}

// ---- leases
/** The cluster has reached its lease limit. */
export const errTooManyLeases = make("resourceExhausted", "tooManyLeases", "etcdserver: too many leases");
export const errLeaseNotFound = make("notFound", "leaseNotFound", "etcdserver: requested lease not found");
export const errLeaseExists = make("failedPrecondition", "leaseExists", "etcdserver: lease already exists");
export const errLeaseTtlTooLarge = make("outOfRange", "leaseTtlTooLarge", "etcdserver: too large lease TTL");

// ---- locks and elections
export const errElectionNoLeader = make("unknown", "electionNoLeader", "election: no leader");
export const errElectionNotLeader = make("unknown", "electionNotLeader", "election: not leader");
export const errElectionNoKey = make("unknown", "electionNoKey", '"leader" field must be provided');

/** A waiting client has lost its key: its lease has expired, or the key was deleted. */
export function errSessionExpired(of: "mutex" | "election"): QuorateError {
  return new QuorateError("unknown", "sessionExpired", `${of}: session is expired`);
}

/** The caller has canceled the wait. */
export const errWaitCanceled = make("canceled", "waitCanceled", "context canceled");

// ---- the v1 API
export const errKeyAbsent = make("notFound", "keyAbsent", "the key does not exist");
/** The same reason, for something that a user knows by another name than its key. @param what such as `the schedule "a"` */
export function errAbsent(what: string, details: ErrorDetails): QuorateError {
  return new QuorateError("notFound", "keyAbsent", `${what} does not exist`, details);
}
/** @param modRevision current revision of the key; 0 if it does not exist */
export function errPreconditionFailed(message: string, modRevision: number): QuorateError {
  const details = modRevision === 0 ? {} : { etag: `"${modRevision}"` };
  return new QuorateError("failedPrecondition", "preconditionFailed", message, details);
}
export const errStaleHolder = make("aborted", "staleHolder", "the hold that guards this write has been lost");
export const errReceiptExpired = make("aborted", "receiptExpired", "the receipt has expired, or has already been used");
export const errQueueFull = make("resourceExhausted", "queueFull", "the queue is full");
/** Another member may already have the revision. */
export const errStateReplaced = make(
  "unavailable",
  "behind",
  "this member has received a newer state from the leader, which replaces the one that it was sending: repeat the request",
);
export const errBehind = make("unavailable", "behind", "this member has not reached the requested revision yet");
export function errNothingThere(path: string): QuorateError {
  return new QuorateError("notFound", "nothingThere", `${path} does not exist; /v1/openapi.json lists all paths`);
}
/** A valid request for something that a recipe does not have. */
export function errNoSuch(message: string): QuorateError {
  return new QuorateError("notFound", "nothingThere", message);
}
export function errMethodNotAllowed(method: string, allow: string): QuorateError {
  return new QuorateError("invalidArgument", "methodNotAllowed", `${method} is not allowed here; allowed: ${allow}`);
}
/** A bug; the log has the details. */
export const errInternal = make("internal", "internal", "internal error; the log of the server has the details");

// ---- recipes
/**
 * Something that a session held has been lost, or may have been: the session was not renewed in time, or its lease or key no longer exists.
 */
export function errSessionLost(why: string, details: ErrorDetails = {}): QuorateError {
  return new QuorateError("aborted", "sessionLost", `the session is lost: ${why}`, details);
}

/** Another client holds the requested resource. */
export function errHeld(what: string, details: ErrorDetails = {}): QuorateError {
  return new QuorateError("aborted", "held", `${what} is held by another client`, details);
}

/** The client's timeout for acquiring a resource expired before the store responded. */
export function errAcquireTimeout(): QuorateError {
  return new QuorateError("aborted", "held", "the wait is over, and the store has not answered", { answered: false });
}

/** The request contradicts the current state. */
export function errConflict(message: string, details: ErrorDetails = {}): QuorateError {
  return new QuorateError("aborted", "conflict", message, details);
}

/** @internal See `EXPECTED_KEYS`. */
export function errLeaseShared(): QuorateError {
  return errConflict("the lease has further keys", { isLeaseShared: true });
}

export const errLimited = make("resourceExhausted", "limited", "the rate limit has been reached");
/** A value does not match the schema of its namespace. */
export function errSchemaFailed(message: string, details: ErrorDetails = {}): QuorateError {
  return new QuorateError("invalidArgument", "schemaFailed", message, details);
}
/** Other clients keep changing the same key at the same time. */
export const errContended = make("resourceExhausted", "contended", "too many clients do this at the same time");

// ---- sessions
/** A command has a lower number than the last one of its session: the client has lost count. */
export function errSequencePassed(sequence: number, last: number): QuorateError {
  return new QuorateError("failedPrecondition", "sequencePassed", `command ${sequence} comes too late: the session is already at ${last}`, {
    sequence,
    last,
  });
}

/** A command was retried, but its result is not stored. */
export function errResultNotKept(revision: number): QuorateError {
  return new QuorateError(
    "failedPrecondition",
    "resultNotKept",
    `the command was already carried out at revision ${revision}, and its result was too large to keep, or has given way to later ones`,
    { revision },
  );
}

export const errKeyReused = make("invalidArgument", "keyReused", "this idempotency key was already used for a different request");
/** Another delivery of the request has taken effect. The API responds with the recorded reply, so no client gets this error. */
export const errRequestRepeated = make("aborted", "requestRepeated", "this request was already carried out");

// ---- cluster
export const errNoLeader = make("unavailable", "noLeader", "etcdserver: no leader");
export const errNotLeader = make("failedPrecondition", "notLeader", "etcdserver: not leader");
export const errLeaderChanged = make("unavailable", "leaderChanged", "etcdserver: leader changed");
export const errTimeout = make("unavailable", "timeout", "etcdserver: request timed out");
/** Client: the timeout expired before the store responded. */
export const errNoResponse = make("unavailable", "timeout", "the store has not answered in time");
/** Client: the connection broke after the request was sent. */
export function errConnectionLost(url: string, cause: unknown): QuorateError {
  return new QuorateError(
    "unavailable",
    "connectionLost",
    `the connection to ${url} was lost: ${describeCause(cause)}`,
    { url },
    { cause },
  );
}
/** Client: there was no connection, so nothing was done. */
export function errUnreachable(url: string, cause: unknown): QuorateError {
  return new QuorateError("unavailable", "unreachable", `${url} cannot be reached: ${describeCause(cause)}`, { url }, { cause });
}
export const errStopped = make("unavailable", "stopped", "etcdserver: server stopped");
export const errMemberNotFound = make("notFound", "memberNotFound", "etcdserver: member not found");

// ---- membership, maintenance and authentication
export const errMemberBadUrls = make("invalidArgument", "memberBadUrls", "etcdserver: given member URLs are invalid");
export const errPeerUrlExists = make("failedPrecondition", "peerUrlExists", "etcdserver: Peer URLs already exists");
/** For an ID that has been removed, v2 responds with 410, unlike for one that never existed. v3 has the same text for both. */
export function errMemberRemoved(id: string): QuorateError {
  return new QuorateError("notFound", "memberRemoved", "etcdserver: member not found", { id });
}
export const errMemberNotLearner = make("failedPrecondition", "memberNotLearner", "etcdserver: can only promote a learner member");
/** The code is that of etcd, which forgets to map this error. */
export const errNotEnoughStarted = make(
  "unknown",
  "notEnoughStarted",
  "etcdserver: re-configuration failed due to not enough started members",
);
export const errLearnerNotReady = make(
  "failedPrecondition",
  "learnerNotReady",
  "etcdserver: can only promote a learner member which is in sync with leader",
);
export const errTooManyLearners = make("failedPrecondition", "tooManyLearners", "etcdserver: too many learner members in cluster");
/** The request had no effect, so it can be retried on another member. */
export const errNotForLearner = make("unavailable", "notForLearner", "etcdserver: rpc not supported for learner");
export const errUnhealthy = make("unavailable", "unhealthy", "etcdserver: unhealthy cluster");
export const errLeaderTransferTimeout = make(
  "unavailable",
  "leaderTransferTimeout",
  "etcdserver: request timed out, leader transfer took too long",
);
export const errBadLeaderTransferee = make("failedPrecondition", "badLeaderTransferee", "etcdserver: bad leader transferee");
export const errBadDowngradeVersion = make("invalidArgument", "badDowngradeVersion", "etcdserver: wrong downgrade target version format");
export const errBadDowngradeTarget = make("invalidArgument", "badDowngradeTarget", "etcdserver: invalid downgrade target version");
export const errAuthNotEnabled = make("failedPrecondition", "authNotEnabled", "etcdserver: authentication is not enabled");
export const errRootUserNotExist = make("failedPrecondition", "rootUserNotExist", "etcdserver: root user does not exist");
export const errRootRoleNotExist = make("failedPrecondition", "rootRoleNotExist", "etcdserver: root user does not have root role");
export const errUserExists = make("failedPrecondition", "userExists", "etcdserver: user name already exists");
export const errRoleExists = make("failedPrecondition", "roleExists", "etcdserver: role name already exists");
export const errRoleNotGranted = make("failedPrecondition", "roleNotGranted", "etcdserver: role is not granted to the user");
export const errPermissionNotGranted = make(
  "failedPrecondition",
  "permissionNotGranted",
  "etcdserver: permission is not granted to the role",
);
export const errPermissionDenied = make("permissionDenied", "permissionDenied", "etcdserver: permission denied");
export const errInvalidAuthManagement = make("invalidArgument", "invalidAuthManagement", "etcdserver: invalid auth management");
export const errAuthFailed = make("invalidArgument", "authFailed", "etcdserver: authentication failed, invalid user ID or password");
export const errInvalidAuthToken = make("unauthenticated", "invalidAuthToken", "etcdserver: invalid auth token");
/** The issuer's keys cannot be loaded, so its token cannot be verified. */
export function errIssuerUnavailable(issuer: string): QuorateError {
  return new QuorateError("unavailable", "issuerAway", `the token cannot be checked, because the keys of ${issuer} cannot be loaded`, {
    issuer,
  });
}
/** The code is that of etcd. */
export const errVerifyOnly = make("unknown", "verifyOnly", "auth: token signing attempted with verify-only key");
/** Users or roles changed after the command was proposed. It is proposed again, unless the caller's token is older than the change. */
export const errAuthOldRevision = make("invalidArgument", "authOldRevision", "etcdserver: revision of auth store is old");
export const errUserEmpty = make("invalidArgument", "userEmpty", "etcdserver: user name is empty");
export const errUserNotFound = make("failedPrecondition", "userNotFound", "etcdserver: user name not found");
export const errRoleEmpty = make("invalidArgument", "roleEmpty", "etcdserver: role name is empty");
export const errRoleNotFound = make("failedPrecondition", "roleNotFound", "etcdserver: role name not found");

/** This server does not support the request, at least as it is configured. The message says what, and why. */
export function errUnsupported(message: string): QuorateError {
  return new QuorateError("failedPrecondition", "unsupported", message);
}

/** A request message exceeds the limit of the transport. The text is that of gRPC. */
export function errMessageTooLarge(bytes: number, bytesMax: number): QuorateError {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return new QuorateError("resourceExhausted", "messageTooLarge", message, { bytes, bytesMax });
}

/** etcd has no such limit and blocks all clients instead. @param withRanges whether ranges count as well as comparisons */
export function errTooManyKeys(keys: number, keysMax: number, withRanges: boolean): QuorateError {
  const advice = withRanges ? "read them in a transaction that does not write" : "compare fewer";
  const message = `etcdserver: the ranges and comparisons of the transaction scan ${keys} keys, but at most ${keysMax} are allowed; ${advice}`;
  return new QuorateError("invalidArgument", "tooManyKeys", message, { keys, keysMax });
}

/** etcd has no such limit either. */
export function errTooManyOldBytes(bytes: number, bytesMax: number): QuorateError {
  const message = `etcdserver: the puts of the transaction return or keep ${bytes} bytes of previous values, but at most ${bytesMax} are allowed; use several transactions`;
  return new QuorateError("invalidArgument", "requestTooLarge", message, { bytes, bytesMax });
}

export const errTooManyParts = make("invalidArgument", "requestTooLarge", "etcdserver: request has too many fields and list entries");

/** The changes of a revision are never split. */
export function errEventTooLarge(revision: number, bytes: number, bytesMax: number): QuorateError {
  const message = `the changes up to revision ${revision} have ${bytes} bytes, but a WebSocket carries at most ${bytesMax} here; read them as server-sent events`;
  return new QuorateError("resourceExhausted", "replyTooLarge", message, { bytes, bytesMax });
}

/** The text is that of gRPC in Go, which etcd uses. */
export function errReplyTooLarge(bytes: number, bytesMax: number): QuorateError {
  const message = `grpc: trying to send message larger than max (${bytes} vs. ${bytesMax})`;
  return new QuorateError("resourceExhausted", "replyTooLarge", message, { bytes, bytesMax });
}

/** The storage is damaged. The message names the file and the position, and the member stops serving (raft.md §3). */
export function errDataLoss(file: string, offset: number, what: string): QuorateError {
  return new QuorateError("dataLoss", "damaged", `${what} in ${file} at byte ${offset}`, { file, offset });
}

/** Another process, or another part of this one, is using the storage. */
export function errStorageLocked(directory: string): QuorateError {
  return new QuorateError("failedPrecondition", "locked", `${directory} is in use by another process`, { directory });
}

/** A snapshot at this index or a higher one already exists. */
export function errSnapshotOutdated(index: number, newest: number): QuorateError {
  return new QuorateError("failedPrecondition", "snapshotOutdated", `snapshot at ${index} is not newer than the one at ${newest}`, {
    index,
    newest,
  });
}

/** Entries after the newest snapshot cannot be dropped. */
export function errNotCovered(index: number, newest: number): QuorateError {
  return new QuorateError("failedPrecondition", "notCovered", `cannot drop the log up to ${index}: the newest snapshot is at ${newest}`, {
    index,
    newest,
  });
}

/** A write or a sync to disk failed. This is fatal and never retried. */
export function errStorageFailed(file: string, action: string, cause: unknown, details: object = {}): QuorateError {
  return new QuorateError(
    "internal",
    "storageFailed",
    `${action} ${file} failed: ${describeCause(cause)}`,
    { file, action, ...details },
    { cause },
  );
}

/** There is no space for a file that the storage can do without. */
export function errDiskFull(file: string): QuorateError {
  return new QuorateError("resourceExhausted", "noSpace", `the disk is full: there is no space for ${file}`, { file });
}

/** The state is safely stored, but this command could not be, and has had no effect. */
export function errNotStored(cause: unknown): QuorateError {
  return new QuorateError(
    "resourceExhausted",
    "notStored",
    `quorate: the command could not be stored: ${describeCause(cause)}`,
    {},
    { cause },
  );
}

/** A field of a request is invalid. The message names it. */
export function errBadField(field: string, message: string): QuorateError {
  return new QuorateError("invalidArgument", "badField", message, { field });
}

/** The bytes are not a protobuf message of the expected type. The text is that of Go's gRPC library. */
export function errBadProtobuf(what: string): QuorateError {
  return new QuorateError("internal", "badProtobuf", `grpc: error unmarshalling request: ${what}`);
}

/** Client: a value does not match its type, when writing or reading it. */
export function errBadValue(message: string, cause?: unknown, details: QuorateError["details"] = {}): QuorateError {
  return new QuorateError("invalidArgument", "badValue", message, details, { cause });
}

/** The body is not the expected JSON message. The text says what is wrong, in the words of etcd's gateway. */
export function errBadJson(message: string): QuorateError {
  return new QuorateError("invalidArgument", "badJson", message);
}
