/**
 * Commands, which are the content of the replicated log, and their results. A command is complete: the time, ids and random numbers that it
 * needs are chosen by the proposer and are part of it, so that the same log gives the same state on every member.
 */
import type { NamespaceChange } from "./namespace-change.ts";
import type { Bytes } from "../bytes/bytes.ts";
import type { AuthChange, CommandAuth } from "./auth/auth-change.ts";
import type { Rate } from "./counters/gcra.ts";
import type { V2Command, V2Result } from "./v2-tree/v2-command.ts";
import type { QuorateError } from "../errors.ts";
import type { Steps } from "../flow/steps.ts";

/** A signed 64-bit number in decimal, as in etcd's JSON API. Negative ids are allowed. */
export type LeaseId = string;
/** The id that stands for no lease. */
export const NO_LEASE: LeaseId = "0";

/** One version of a key. Immutable and shared: never modify it. If `version` is 0, this is a tombstone, and the value is empty. */
export interface KeyValue {
  key: Bytes;
  value: Bytes;
  /** Revision of the put that created the key. */
  createRevision: number;
  /** Revision of this version. */
  modRevision: number;
  /** Number of puts since the key was created. Starts again at 1 after a delete. */
  version: number;
  lease: LeaseId;
  /** Media type of the value, if the client specified one. etcd's protocols cannot. */
  contentType?: Bytes;
}

/**
 * A range of keys, encoded as in etcd. If `end` is empty, the range is the single key `key`. If `end` is one zero byte, it is every key >=
 * `key`. Otherwise it is [key, end). The whole keyspace has one zero byte as both `key` and `end`.
 */
export interface KeyRange {
  /** The key, or the first key of the range. */
  key: Bytes;
  /** End of the range, which is not included. Empty for a single key. */
  end: Bytes;
}

export type SortTarget = "key" | "version" | "create" | "mod" | "value";
export type SortOrder = "none" | "ascend" | "descend";

/** A read of a range of keys. */
export interface RangeRequest extends KeyRange {
  /** Revision to read. 0 or negative: the latest. */
  revision: number;
  /** Maximum number of keys to return. 0 or negative: no limit. */
  limit: number;
  sortTarget: SortTarget;
  sortOrder: SortOrder;
  keysOnly: boolean;
  countOnly: boolean;
  /** Inclusive bounds; 0 for none. They filter `kvs` but do not affect `count`. */
  minModRevision: number;
  maxModRevision: number;
  minCreateRevision: number;
  maxCreateRevision: number;
  /** @internal The caller does not use `count`, so a store that would have to scan the range for it may return any number. */
  skipCount?: boolean;
}

/** The keys found by a `RangeRequest`. */
export interface RangeResult {
  kvs: readonly KeyValue[];
  /** Whether keys were left out because of `limit`. */
  more: boolean;
  /** Number of keys in the range at that revision, regardless of limit and filters. */
  count: number;
  /** @internal Lazy form of `kvs`. Only in transactions, and omitted if there are few keys. */
  kept?: KeyList;
}

/** Writes a key. */
export interface PutRequest {
  key: Bytes;
  value: Bytes;
  lease: LeaseId;
  /** Return the previous version. */
  prevKv: boolean;
  /** Keep the current value. */
  ignoreValue: boolean;
  /** Keep the current lease. */
  ignoreLease: boolean;
  /** See `KeyValue.contentType`. With `ignoreValue`, the current one is kept. */
  contentType?: Bytes;
}

/**
 * Writes a new key whose name is chosen when the command is applied: prefix, 20-digit revision (followed by ".0001" and so on for further
 * ones in the same transaction), suffix.
 */
export interface AppendRequest {
  prefix: Bytes;
  suffix: Bytes;
  value: Bytes;
  lease: LeaseId;
  contentType?: Bytes;
}

/** Deletes a range of keys. */
export interface DeleteRequest extends KeyRange {
  /** Return the deleted versions. */
  prevKv: boolean;
}

export type CompareTarget = "version" | "create" | "mod" | "value" | "lease";
export type CompareOperator = "equal" | "greater" | "less" | "notEqual";

/** A condition of a transaction. It must hold for every key in the range. */
export interface Compare extends KeyRange {
  /** null for an unknown target or operator number. Such a condition always holds, as in etcd. */
  target: CompareTarget | null;
  operator: CompareOperator | null;
  /** Bytes for `value`, a LeaseId for `lease`, and a number for all other targets. */
  value: Bytes | number;
}

/** Executes `success` if all comparisons hold, and `failure` otherwise. */
export interface TxnRequest {
  compare: readonly Compare[];
  success: readonly Operation[];
  failure: readonly Operation[];
  /** @internal Take effect together with `success`. Only for the store of a member: no wire format of clients has them. */
  extras?: TxnExtras | undefined;
}

/** @internal A field of `TxnExtras`. It is a symbol because it is not part of the log entry. */
export const EXPECTED_KEYS: unique symbol = /* @__PURE__ */ Symbol.for("quorate.expectedKeys");

/** @internal What a transaction changes besides keys. Since state-machine version 7, see txn-extras.ts. */
export interface TxnExtras {
  /** Granted before the operations. If one exists, the transaction is refused with `leaseExists`, whatever its comparisons. */
  readonly grants?: readonly LeaseGrant[];
  /** Revoked after the operations, in the same revision. Missing leases are ignored. */
  readonly revokes?: readonly LeaseId[];
  /** If a revoked lease has any other key, the transaction is not proposed, and fails with `errLeaseShared`. */
  readonly [EXPECTED_KEYS]?: readonly Bytes[];
  /** Stored with the revision. If one exists, the transaction is refused with `requestRepeated`, whatever its comparisons. */
  readonly records?: readonly RequestRecord[];
}

/** @internal A lease that a transaction grants. */
export interface LeaseGrant {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** See `Lease.isImplicit`. */
  readonly isImplicit?: true;
}

/** @internal Marks an API request as finished, see request-records.ts. */
export interface RequestRecord {
  readonly session: CommandSession;
  /** What a repeat of the request needs for its reply. */
  readonly text: Bytes;
  /** Set if the proposer has claimed the session. The claim is then replaced. */
  readonly replaces?: true;
}

export type Operation =
  | ({ op: "range" } & RangeRequest)
  | ({ op: "put" } & PutRequest)
  | ({ op: "append" } & AppendRequest)
  | ({ op: "delete" } & DeleteRequest)
  | ({ op: "txn" } & TxnRequest);

export type AlarmType = "nospace" | "corrupt";
/** An alarm raised by or for a member. */
export interface Alarm {
  /** Decimal uint64. */
  readonly memberId: string;
  readonly alarm: AlarmType;
}

/** Changes the record of an API request, which is the session of the command. Since state-machine version 6: see request-records.ts. */
export interface RequestCommand {
  readonly kind: "request";
  readonly action: "claim" | "record" | "release" | "refuse";
  /** `claim`: identifies the member and the delivery. `record`: the reply. `refuse`: the reason. */
  readonly text: Bytes;
}

/** What the commands of counters and rate limits share. They are decided where they are applied: see counters/counters.ts. */
interface Conditional {
  /**
   * A guard or an idempotency key. If a comparison fails, the result is that of this transaction. `success` has only puts, which are
   * executed if the command takes effect, with the note of the decision appended to their values.
   */
  readonly conditions?: TxnRequest;
}

/** Adds to the number in a key. The numbers are decimal text. */
export interface AddCommand extends Conditional {
  readonly kind: "add";
  readonly key: Bytes;
  readonly amount: string;
  /** Bounds of the total, which includes the keys under `<key>/`. Default: those of a signed 64-bit number. */
  readonly min: string | null;
  readonly max: string | null;
  /** Leaves those keys out of the total, for a caller who may not read them. */
  readonly omitsShards?: true;
}

/** Takes tokens from the rate limit of a subject. */
export interface TakeCommand extends Conditional {
  readonly kind: "take";
  /** `/quorate/limits/<name>/<subject>`. No such key is written, but permissions and deletions treat the subject as this key. */
  readonly key: Bytes;
  readonly n: number;
  /** Take up to this many, if they are available. */
  readonly reserve: number;
  /** null for the stored rule. */
  readonly rate: Rate | null;
  /** Whether `rate` may differ from a stored rule. */
  readonly mayOverride: boolean;
}

/** Since state-machine version 9. */
export type CounterCommand = AddCommand | TakeCommand;

/** The result of a counter command whose conditions hold. */
export interface DecisionResult {
  readonly op: "decision";
  /** False if a take was refused. */
  readonly ok: boolean;
  /** What the reply needs. Of an addition: the total. Of a take: see `formatTaken`. */
  readonly note: Bytes;
}

/** A command for one store, without its timestamp and attributes. */
export type StoreCommand =
  | ({ readonly kind: "put" } & PutRequest)
  | ({ readonly kind: "append" } & AppendRequest)
  | ({ readonly kind: "delete" } & DeleteRequest)
  | ({ readonly kind: "txn" } & TxnRequest)
  | { readonly kind: "compact"; readonly revision: number }
  | { readonly kind: "leaseGrant"; readonly id: LeaseId; readonly ttlSeconds: number }
  /**
   * `term` is 0 if a client requested this. Otherwise the leader revokes an expired lease. This has no effect unless `term` is the term of
   * the entry, so that a deposed leader cannot revoke leases.
   */
  | { readonly kind: "leaseRevoke"; readonly id: LeaseId; readonly term: number }
  /** Remaining time of leases in milliseconds. Sent only by the leader, and bound to its term like the revocation of expired leases. */
  | { readonly kind: "leaseCheckpoint"; readonly remainingMs: readonly (readonly [LeaseId, number])[]; readonly term: number }
  /** Sent only by the leader. Every member records the hash of its state at this entry. */
  | { readonly kind: "hashMark"; readonly term: number }
  /** Sent only by the leader. Every member compares the hash that it recorded at `index` with the leader's. */
  | { readonly kind: "hashVerify"; readonly index: number; readonly hash: number; readonly term: number }
  | { readonly kind: "auth"; readonly change: AuthChange }
  | { readonly kind: "alarm"; readonly action: "activate" | "deactivate"; readonly alarm: Alarm }
  | ({ readonly kind: "v2" } & V2Command)
  | RequestCommand
  | CounterCommand
  /** Deletes subjects of rate limits whose tokens are back, up to a fixed number. Since state-machine version 9. */
  | { readonly kind: "expireSubjects" }
  /** Only for the default store. Its proposer checks the permission. Since state-machine version 8. */
  | { readonly kind: "namespaceChange"; readonly change: NamespaceChange }
  /** Written only by a restore, see runtime-node/snapshot/new-cluster.ts. Raises all stores to at least this revision, without history. */
  | { readonly kind: "raise"; readonly revision: number }
  /** Sent only by the leader. Raises the state-machine version for later entries, see state-machine-version.ts. Never lowers it. */
  | { readonly kind: "rules"; readonly rules: number };

/** A command for a namespace. The first one creates it. Since state-machine version 3. */
export interface NamespaceCommand {
  readonly kind: "namespace";
  readonly name: string;
  /** See `NamespaceRecord.generation`. Absent if it is 0. */
  readonly generation?: number;
  readonly command: StoreCommand;
}

/** A command without its timestamp and attributes. */
export type CommandBody = StoreCommand | NamespaceCommand;

/** Identifies a command of a client. */
export interface CommandSession {
  /** Chosen by the client at random: 1 to 64 printable ASCII characters. See also `ONE_COMMAND`. */
  readonly client: string;
  /** Starts at 1 and increases with each command. A retry uses the number of the first attempt. */
  readonly sequence: number;
}

/** A command as stored in the log. */
export type Command = CommandBody & {
  /** The store's clock in milliseconds since 1970, set by the leader. Never goes back. */
  readonly time: number;
  /** Ensures that the command takes effect only once, even if it is proposed again. */
  readonly session?: CommandSession;
  /** The user on whose behalf the command is executed. Absent if authentication is disabled, and for commands of the cluster itself. */
  readonly auth?: CommandAuth;
  /** The sender, see author.ts. Absent for commands of the cluster itself, and before state-machine version 4. */
  readonly author?: Bytes;
};

/** A command for one store, as it is applied there. */
export type OwnCommand = Exclude<Command, { readonly kind: "namespace" }>;

/** Whether a command comes from the leader itself. It needs no permission, and is only valid in the leader's term. */
export function isLeaderCommand(command: CommandBody): boolean {
  const { kind } = command;
  if (kind === "leaseRevoke") return command.term !== 0;
  return kind === "leaseCheckpoint" || kind === "hashMark" || kind === "hashVerify" || kind === "rules";
}

/** Unwraps a namespace command, retaining its time and attributes. */
export function commandWithin({ command, time, session, auth, author }: Extract<Command, { readonly kind: "namespace" }>): OwnCommand {
  // Without a rest pattern, which V8 runs slowly: every write in a namespace passes here twice.
  const own: StoreCommand & { time: number; session?: CommandSession; auth?: CommandAuth; author?: Bytes } = { ...command, time };
  if (session !== undefined) own.session = session;
  if (auth !== undefined) own.auth = auth;
  if (author !== undefined) own.author = author;
  return own;
}

/** Keys to be read one after the other. An array is such a list. */
export interface KeyList extends Iterable<KeyValue> {
  length: number;
  /** @internal Size of all keys and values, if it is known without reading them. */
  bytes?: number | undefined;
  /** @internal Does in steps what would otherwise be done before the first key is returned. */
  prepare?(): Steps;
  /** @internal The same keys, whose values need only have the right lengths. */
  sized?(): Iterable<KeyValue>;
}

export interface PutResult {
  op: "put";
  prev: KeyValue | null;
}
export interface AppendResult {
  op: "append";
  key: Bytes;
}
export interface DeleteResult {
  op: "delete";
  deleted: number;
  /** Empty unless `prevKv` was set. */
  prev: readonly KeyValue[];
  /** @internal Lazy form of `prev`. Omitted if there are few keys. */
  kept?: KeyList;
}
export interface RangeOpResult extends RangeResult {
  op: "range";
}
export interface TxnResult {
  op: "txn";
  succeeded: boolean;
  responses: readonly OperationResult[];
}
/** `revision` is the one in the header of the operation's response; 0 for a nested transaction, which has an empty header. */
export type OperationResult = (PutResult | AppendResult | DeleteResult | RangeOpResult | TxnResult) & { revision: number };

export interface LeaseGrantResult {
  readonly op: "lease";
  readonly id: LeaseId;
  readonly ttlSeconds: number;
}
/** The result of commands that return nothing. */
export interface Done {
  readonly op: "done";
}
export interface AlarmResult {
  readonly op: "alarm";
  /** The alarms that the command has raised or disarmed. */
  readonly alarms: readonly Alarm[];
}

/** The hash of the state at an index of the log. 0 if the command was sent by a leader of an earlier term. */
export interface HashResult {
  readonly op: "hash";
  readonly index: number;
  readonly hash: number;
}

/** The record of an API request. `accepted`: this claim is the first one. */
export interface RequestResult {
  readonly op: "request";
  readonly state: "accepted" | "running" | "finished";
  /** The `text` of the command that wrote the record. */
  readonly text: Bytes;
}

/** The namespace that an administrator has changed. */
export interface NamespaceResult {
  readonly op: "namespace";
  readonly existed: boolean;
  /** Its revision after the change, or before its deletion. */
  readonly revision: number;
}

/** The result of any command. `ResultOf` has the type for a specific one. */
export type Result =
  | PutResult
  | AppendResult
  | DeleteResult
  | TxnResult
  | LeaseGrantResult
  | AlarmResult
  | HashResult
  | Done
  | V2Result
  | NamespaceResult
  | DecisionResult
  | RequestResult;

interface Results {
  put: PutResult;
  append: AppendResult;
  delete: DeleteResult;
  txn: TxnResult;
  compact: Done;
  leaseGrant: LeaseGrantResult;
  leaseRevoke: Done;
  leaseCheckpoint: Done;
  auth: Done;
  hashMark: HashResult;
  hashVerify: Done;
  alarm: AlarmResult;
  v2: V2Result;
  /** A repeat gets the record of its request, and a failed condition the result of `conditions`. */
  add: DecisionResult | RequestResult | TxnResult;
  take: DecisionResult | RequestResult | TxnResult;
  expireSubjects: Done;
  raise: Done;
  rules: Done;
  namespaceChange: NamespaceResult;
  /** `refuse` returns the result of an earlier command of the session. */
  request: Result;
  /** The result of the wrapped command. */
  namespace: Result;
}
export type ResultOf<K extends CommandBody["kind"]> = Results[K];

/** The result of an applied command, and the revision of the store afterwards, which is part of every response header. */
export interface Applied<R extends Result = Result> {
  readonly revision: number;
  readonly result: R;
}

/** The outcome of a command, and the revision of the store afterwards. */
export type Outcome =
  | { readonly ok: true; readonly revision: number; readonly result: Result }
  | { readonly ok: false; readonly revision: number; readonly error: QuorateError };
