/**
 * Wraps a member to audit all changes that a client makes through it: user, address, request, keys (never values) and result. Changes that
 * the member makes by itself, such as expiring a lease, are not recorded. Handlers add what commands do not show: see `RequestAudit`.
 */
import { EMPTY } from "../bytes/bytes.ts";
import { utf8Decode } from "../bytes/utf8.ts";
import { isQuorateError, isReason } from "../errors.ts";
import type { AuditedAction, Member, PeerInfo, ProposalAttributes, ClusterChange, RequestAudit } from "../replica/member.ts";
import type { AuthChange } from "../store/auth/auth-change.ts";
import { touchCommand } from "../store/auth/touched-keys.ts";
import type { Applied, CommandBody, DecisionResult, KeyRange, ResultOf } from "../store/command.ts";
import type { StateWriter } from "../store/snapshot/snapshot.ts";
import { someKeysOf } from "../store/lease/lease-keys.ts";
import type { StoreView } from "../store/store-view.ts";
import type { RequestSource } from "./credentials.ts";
import { ForwardingMember } from "../replica/forwarding.ts";

export interface AuditRecord extends RequestSource, AuditedAction {
  /** Empty if authentication is off or the client sent no credentials; null for an invalid token. */
  readonly user: string | null;
  /** Whether the request used a scoped token. */
  readonly scoped?: true;
  /** ID of that token, which tokens derived from it share. */
  readonly tokenId?: string;
  /** Who obtained that token, if it acts as another user. */
  readonly tokenOwner?: string;
  /** Subject of the platform identity that signed in. */
  readonly identity?: string;
  /** Left out for the default store. */
  readonly namespace?: string;
  /** `put`, `delete`, `txn`, `leaseRevoke`, `userAdd`, `memberRemove` and so on. */
  readonly operation: string;
  /** Keys that were written, or would have been; for a range, its start and end. */
  readonly keys?: readonly (string | readonly [string, string])[];
  /** Object of the operation if it is not a key: a user, a role, a lease, a member, the ID of a token. */
  readonly subject?: string;
  /** The role that a user gets or loses. */
  readonly role?: string;
  /** The access that a role gets to `keys`: `read`, `write` or `readwrite`. */
  readonly permission?: string;
  /** Revision of the change. */
  readonly revision?: number;
  /** Reason of the failure, or of an unknown outcome. */
  readonly error?: string;
}

export type Audit = (record: AuditRecord) => void;

/** The client of a request. */
export type AuditClient = Pick<AuditRecord, "user" | "scoped" | "tokenId" | "tokenOwner" | "identity"> & RequestSource;

/** What a command does. */
type Written = Pick<AuditRecord, "operation" | "keys" | "subject" | "role" | "permission">;

/** Maximum number and total length of the keys in a record. Further ones are left out. */
const KEYS_MAX = 200;
const KEY_BYTES_MAX = 1024 * 1024;

const CLUSTER_OPERATIONS = { remove: "memberRemove", update: "memberUpdate", promote: "memberPromote", moveLeader: "moveLeader" };

export class AuditedMember extends ForwardingMember implements RequestAudit {
  readonly #audit: Audit;
  readonly #client: AuditClient;
  readonly #unrestricted: Pick<StoreView, "lease">;
  #hasRefusal = false;

  /** @param unrestricted the store without restrictions: a client can revoke a lease with keys that it may not read */
  constructor(member: Member, audit: Audit, client: AuditClient, unrestricted: Pick<StoreView, "lease"> = member.store) {
    super(member);
    this.#unrestricted = unrestricted;
    this.#audit = audit;
    this.#client = client;
  }

  override get audit(): RequestAudit {
    return this;
  }

  record(action: AuditedAction): void {
    this.#audit({ ...this.#client, ...action });
  }

  refused(error: unknown): void {
    if (this.#hasRefusal || !isRefusal(error)) return;
    this.#hasRefusal = true;
    this.#audit({ ...this.#client, operation: "call", error: reasonOf(error) });
  }

  override async propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    try {
      const applied = await this.inner.propose(body, attributes);
      const done = this.#written(body, applied.result);
      if (done !== undefined) this.#audit({ ...this.#client, ...done, revision: applied.revision });
      return applied;
    } catch (error) {
      if (isCounterCommand(body) && isReason(error, "conflict")) throw error; // like a transaction whose comparison fails
      this.#hasRefusal ||= isRefusal(error);
      this.#audit({ ...this.#client, ...(this.#written(body, undefined) ?? { operation: body.kind }), error: reasonOf(error) });
      throw error;
    }
  }

  /** @returns undefined for a transaction or a counter command that wrote nothing */
  #written(body: CommandBody, result: unknown): Written | undefined {
    const operation = operationOf(body);
    if (body.kind === "auth") return { operation, subject: "name" in body.change ? body.change.name : "", ...grantOf(body.change) };
    if (body.kind === "compact") return { operation, subject: String(body.revision) };
    if (body.kind === "alarm") return { operation, subject: `${body.action} ${body.alarm.alarm}` };
    if (isCounterCommand(body) && result !== undefined && (result as Partial<DecisionResult>).ok !== true) return undefined;
    const subject = body.kind === "leaseGrant" || body.kind === "leaseRevoke" ? { subject: body.id } : {};
    const keys: (string | readonly [string, string])[] = [];
    let bytes = 0;
    touchCommand(
      branchOf(body, result),
      (lease) => someKeysOf(this.#unrestricted.lease(lease), KEYS_MAX),
      (need, range) => {
        if (need !== "write" || keys.length >= KEYS_MAX || bytes >= KEY_BYTES_MAX) return;
        keys.push(decodeRange(range));
        bytes += range.key.length + range.end.length;
      },
    );
    if (body.kind === "txn" && keys.length === 0) return undefined;
    return { operation, ...subject, ...(keys.length === 0 ? {} : { keys }) };
  }

  override reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    const run = (): Promise<PeerInfo | undefined> => this.inner.reconfigure(change);
    if (change.op === "add") return this.#audited(change.learner ? "memberAddLearner" : "memberAdd", change.peerUrls.join(), run);
    return this.#audited(CLUSTER_OPERATIONS[change.op], change.id, run);
  }

  /** Audited, because it exports all data. */
  override snapshot(write?: StateWriter): AsyncIterable<Uint8Array> {
    const snapshot = this.inner.snapshot(write);
    this.#audit({ ...this.#client, operation: "snapshot" });
    return snapshot;
  }

  override defragment(): Promise<void> {
    return this.#audited("defragment", this.memberId, () => this.inner.defragment());
  }

  async #audited<T>(operation: string, subject: string, run: () => Promise<T>): Promise<T> {
    try {
      const done = await run();
      this.#audit({ ...this.#client, operation, subject });
      return done;
    } catch (error) {
      this.#audit({ ...this.#client, operation, subject, error: reasonOf(error) });
      throw error;
    }
  }
}

/** The name of a command in audit records. */
export function operationOf(body: CommandBody): string {
  if (body.kind === "auth") return body.change.op;
  if (isCounterCommand(body)) return "txn"; // as during the upgrade hold
  return body.kind === "v2" ? `v2 ${body.method}` : body.kind;
}

const isCounterCommand = ({ kind }: CommandBody): boolean => kind === "add" || kind === "take";

/** What is granted or revoked. Fields are picked by name, because other changes contain password hashes, tokens and keys. */
function grantOf(change: AuthChange): Partial<Written> {
  if (change.op === "userGrant" || change.op === "userRevoke") return { role: change.role };
  if (change.op === "roleGrant") return { permission: change.permission.type, keys: [decodeRange(change.permission)] };
  return change.op === "roleRevoke" ? { keys: [decodeRange(change)] } : {};
}

/** Whether an error is due to the client's credentials or permissions. */
function isRefusal(error: unknown): boolean {
  return isQuorateError(error) && (error.code === "permissionDenied" || error.code === "unauthenticated" || error.reason === "userEmpty");
}

/** For a transaction with a known result, only the branch that was run. */
function branchOf(body: CommandBody, result: unknown): CommandBody {
  if (body.kind !== "txn" || result === undefined) return body;
  const { succeeded } = result as { readonly succeeded: boolean };
  return succeeded ? { ...body, failure: [] } : { ...body, success: [], extras: undefined };
}

function decodeRange({ key, end }: KeyRange): string | readonly [string, string] {
  return end === EMPTY ? utf8Decode(key) : [utf8Decode(key), utf8Decode(end)];
}

function reasonOf(error: unknown): string {
  return isQuorateError(error) ? error.reason : "internal";
}
