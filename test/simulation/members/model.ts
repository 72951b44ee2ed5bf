/**
 * An independent model of what a cluster does with its log. It shares no code with core/store.
 *
 * test/support/history/model.ts defines what a single request does to keys. This model adds what depends on the log: leases, compaction, sessions
 * that apply a repeated command only once, and all versions of every key. It can therefore predict reads and events of any revision.
 *
 * It knows only the commands that the simulation uses. Sources: etcd's API guarantees; for sessions, Raft dissertation §6.3.
 */
import type { Command, CommandBody, Compare, Operation, TxnRequest, CommandSession } from "../../../core/store/command.ts";
import type { KeyValue, Response, SingleRequest } from "../../support/history/history.ts";
import { State, apply, endLease, inRange } from "../../support/history/model.ts";

export type ModelOutcome =
  /** `response` is the result of a put, delete or transaction. It is null if the command returns no data. */
  | { readonly ok: true; readonly revision: number; readonly response: Response | null }
  /** `reason` as in core/errors.ts. */
  | { readonly ok: false; readonly revision: number; readonly reason: string };

export interface ModelEvent {
  readonly key: string;
  readonly revision: number;
  /** null if the key was deleted. */
  readonly put: KeyValue | null;
  readonly prev: KeyValue | null;
}

export interface ModelRange {
  readonly kvs: readonly KeyValue[];
  readonly count: number;
  readonly more: boolean;
}

/** A range as in etcd. If `end` is empty, it is a single key. */
export interface KeyRange {
  readonly key: string;
  readonly end: string;
}

const NO_LEASE = "0";
/** Milliseconds without use after which a session is forgotten. */
const SESSION_MS = 3_600_000;
/** Clients whose names begin like this send a single command. */
const SINGLE = "once ";
/** From this state-machine version on, revisions record their author. */
const AUTHOR_STATE_VERSION = 4;
/** What a key counts towards the quota in addition to its text. */
const KEY_OVERHEAD_BYTES = 128;
/** How much a full store lets a move add: if it deletes keys, and if it only changes existing ones. */
const MOVE_MARGIN_BYTES = 4_096;
const CHANGE_MARGIN_BYTES = 1_024;
/** Length of the number in an appended key. */
const APPENDED_DIGITS = 20;

/** What the store knows about the origin of a revision. */
export interface ModelOrigin {
  readonly time: number;
  /** Empty if it is not known. */
  readonly author: string;
}

export function contains({ key, end }: KeyRange, candidate: string): boolean {
  return inRange(candidate, key, end === "" ? undefined : end);
}

export class Model {
  readonly #state = new State();
  /** Events of each revision. */
  readonly #events = new Map<number, readonly ModelEvent[]>();
  /** All versions of each key, oldest first. They are kept after a compaction, which only raises `compacted`. */
  readonly #versions = new Map<string, ModelEvent[]>();
  readonly #leases = new Map<string, { readonly id: string; readonly ttlSeconds: number; readonly remainingMs: number | null }>();
  /** The least recently used ones first. */
  readonly #sessions = new Map<string, { readonly sequence: number; readonly outcome: ModelOutcome; readonly usedAt: number }>();
  /** Members with a NOSPACE alarm. Until an operator clears it, commands that add data are refused. */
  readonly #fullOf = new Set<string>();
  #compacted = -1;
  #clock = 0;
  #rules = 1;
  readonly #origins = new Map<number, ModelOrigin>();

  get revision(): number {
    return this.#state.revision;
  }

  /** The compacted revision; -1 if there was no compaction yet, as in etcd. */
  get compacted(): number {
    return this.#compacted;
  }

  /** Leases, alarms and the state-machine version, as text. */
  get facts(): string {
    return factsOf({ leases: this.#leases.values(), fullOf: [...this.#fullOf], rules: this.#rules });
  }

  /** When a revision was made, and by whom; undefined for the first one. */
  origin(revision: number): ModelOrigin | undefined {
    return this.#origins.get(revision);
  }

  /** Events in the order of the request's operations. If a lease ended, they are in the order of their keys. */
  events(revision: number): readonly ModelEvent[] {
    return this.#events.get(revision) ?? [];
  }

  /** @param limit maximum number of keys; 0 means no limit */
  range(range: KeyRange, revision: number, limit: number): ModelRange {
    const keys = [...this.#versions.keys()].filter((key) => contains(range, key)).toSorted((a, b) => (a < b ? -1 : 1));
    const all = keys.flatMap((key) => this.#versions.get(key)!.findLast((event) => event.revision <= revision)?.put ?? []);
    const kvs = limit > 0 ? all.slice(0, limit) : all;
    return { kvs, count: all.length, more: kvs.length < all.length };
  }

  /**
   * Applies the next command of the log.
   * @param term term of its entry
   */
  apply(command: Command, term: number): ModelOutcome {
    const { session } = command;
    this.#clock = Math.max(this.#clock, command.time);
    const before = this.revision;
    const outcome = session === undefined ? this.#once(command, term) : this.#within(session, command, term);
    if (this.revision > before) {
      const author = this.#rules < AUTHOR_STATE_VERSION ? "" : (command.author ?? "");
      this.#origins.set(this.revision, { time: this.#clock, author });
    }
    return outcome;
  }

  #within(session: CommandSession, command: CommandBody, term: number): ModelOutcome {
    const known = this.#sessions.get(session.client);
    if (session.client.startsWith(SINGLE) && known !== undefined && known.sequence !== session.sequence) return this.#refused("keyReused");
    if (known?.sequence === session.sequence) return known.outcome;
    if (known !== undefined && known.sequence > session.sequence) return this.#refused("sequencePassed");
    const outcome = this.#once(command, term);
    this.#sessions.delete(session.client);
    this.#sessions.set(session.client, { sequence: session.sequence, outcome, usedAt: this.#clock });
    for (const [client, { usedAt }] of this.#sessions) if (usedAt < this.#clock - SESSION_MS) this.#sessions.delete(client);
    return outcome;
  }

  #once(command: CommandBody, term: number): ModelOutcome {
    if (this.#fullOf.size > 0 && adds(command) && !this.#isMove(command)) return this.#refused("noSpace");
    switch (command.kind) {
      case "put":
      case "append":
      case "delete":
        return this.#change([{ op: command.kind, ...command } as Operation], null);
      case "txn": {
        const plan = this.#plan(command);
        return this.#change(plan.operations, plan.succeeded);
      }
      case "compact":
        if (command.revision > this.revision) return this.#refused("futureRevision");
        if (command.revision <= this.#compacted) return this.#refused("compacted");
        this.#compacted = command.revision;
        return this.#done();
      case "leaseGrant":
        if (this.#leases.has(command.id)) return this.#refused("leaseExists");
        this.#leases.set(command.id, { id: command.id, ttlSeconds: command.ttlSeconds, remainingMs: null });
        return this.#done();
      case "leaseRevoke": {
        if (command.term !== 0 && command.term !== term) return this.#done(); // proposed by a leader that was no longer the leader
        if (!this.#leases.delete(command.id)) return this.#refused("leaseNotFound");
        return this.#keys(() => {
          endLease(this.#state, { kind: "lease-end", lease: command.id });
          return null;
        });
      }
      case "alarm": {
        const { action, alarm } = command;
        if (alarm.alarm !== "nospace") throw new Error(`the model does not support the alarm ${alarm.alarm}`);
        if (action === "activate") this.#fullOf.add(alarm.memberId);
        else this.#fullOf.delete(alarm.memberId);
        return this.#done();
      }
      case "leaseCheckpoint":
        if (command.term !== 0 && command.term !== term) return this.#done();
        for (const [id, remainingMs] of command.remainingMs) {
          const lease = this.#leases.get(id);
          if (lease !== undefined)
            this.#leases.set(id, { ...lease, remainingMs: remainingMs < lease.ttlSeconds * 1000 ? remainingMs : null });
        }
        return this.#done();
      case "hashMark":
      case "hashVerify":
        return this.#done();
      case "rules":
        this.#rules = Math.max(this.#rules, command.rules);
        return this.#done();
      default:
        throw new Error(`the model does not support the command ${command.kind}`);
    }
  }

  /** Whether a full store accepts a command, because it deletes about as much as it writes. */
  #isMove(command: CommandBody): boolean {
    if (command.kind !== "txn" || !writesOnlyWithDeletions(command)) return false;
    let [written, deleted, creates] = [0, 0, false];
    for (const one of this.#plan(command).operations) {
      if (one.op === "delete") for (const kv of this.#state.range(one.key, one.end === "" ? undefined : one.end)) deleted += bytesOf(kv);
      if (one.op === "append") written += bytesOf({ key: one.prefix + one.suffix, value: one.value }) + APPENDED_DIGITS;
      const old = one.op === "put" ? this.#state.get(one.key) : undefined;
      if (one.op === "put") written += bytesOf(one.ignoreValue ? (old ?? { ...one, value: "" }) : one) - (old ? bytesOf(old) : 0);
      creates ||= adding(one) && old === undefined;
    }
    return (!creates && written <= CHANGE_MARGIN_BYTES) || (deleted > 0 && written - deleted <= MOVE_MARGIN_BYTES);
  }

  /** The operations that a transaction selects, also those of transactions within it. All comparisons see the state before it. */
  #plan({ compare, success, failure }: TxnRequest): { readonly succeeded: boolean; readonly operations: readonly Operation[] } {
    const succeeded = compare.every((one) => this.#holds(one));
    const selected = succeeded ? success : failure;
    return { succeeded, operations: selected.flatMap((one) => (one.op === "txn" ? this.#plan(one).operations : [one])) };
  }

  /** A comparison of a range holds if it does for each key. Without any, the numbers of a missing key are compared. */
  #holds({ key, end, target, operator, value }: Compare): boolean {
    const found = this.#state.range(key, end === "" ? undefined : end);
    const holds = (kv: KeyValue | undefined): boolean => {
      if (target === "value" && kv === undefined) return false;
      if (target === null || operator === null) return operator === null || operator === "equal";
      const { createRevision: create = 0, modRevision: mod = 0, version = 0, lease = NO_LEASE, value: text = "" } = kv ?? {};
      const is = { create, mod, version, value: text, lease: BigInt(lease) }[target];
      const wanted = target === "value" ? String(value) : target === "lease" ? BigInt(value) : Number(value);
      return { equal: is === wanted, notEqual: is !== wanted, greater: is > wanted, less: is < wanted }[operator];
    };
    return found.length === 0 ? holds(undefined) : found.every(holds);
  }

  /** Executes all operations as one revision, or refuses them. @param succeeded of their transaction; null if there is none */
  #change(operations: readonly Operation[], succeeded: boolean | null): ModelOutcome {
    for (const one of operations) {
      if (one.op !== "put" && one.op !== "append") continue;
      const lacksKey = one.op === "put" && (one.ignoreValue || one.ignoreLease) && this.#state.get(one.key) === undefined;
      const lacksLease = one.lease !== NO_LEASE && !this.#leases.has(one.lease);
      // As in etcd, a put alone looks for its lease first.
      if (lacksKey && !(lacksLease && succeeded === null)) return this.#refused("keyNotFound");
      if (lacksLease) return this.#refused("leaseNotFound");
    }
    const next = this.revision + 1;
    let appends = 0;
    const requests = operations.map((one): SingleRequest => {
      if (one.op !== "append") return singleOf(one);
      const place = appends++ === 0 ? "" : `.${String(appends - 1).padStart(4, "0")}`;
      const key = `${one.prefix}${String(next).padStart(20, "0")}${place}${one.suffix}`;
      return { kind: "put", key, value: one.value, ...(one.lease === NO_LEASE ? {} : { lease: one.lease }) };
    });
    return this.#keys(() => {
      if (succeeded === null) return apply(this.#state, requests[0]!);
      const done = apply(this.#state, { kind: "txn", compare: [], success: requests, failure: [] });
      return { ...done, succeeded } as Response;
    });
  }

  #refused(reason: string): ModelOutcome {
    return { ok: false, revision: this.revision, reason };
  }

  #done(response: Response | null = null): ModelOutcome {
    return { ok: true, revision: this.revision, response };
  }

  #keys(change: () => Response | null): ModelOutcome {
    const before = this.revision;
    const response = change();
    if (this.revision > before) this.#note(this.revision);
    return this.#done(response);
  }

  #note(revision: number): void {
    const events = [...this.#state.changes].map(([key, put]): ModelEvent => {
      const versions = this.#versions.get(key) ?? [];
      const event = { key, revision, put, prev: versions.at(-1)?.put ?? null };
      versions.push(event);
      this.#versions.set(key, versions);
      return event;
    });
    this.#events.set(revision, events);
  }
}

/** Describes the small parts of the state. Both lists in the order in which their members were added. */
export function factsOf({ leases, fullOf, rules }: Facts): string {
  const texts = [...leases].map(({ id, remainingMs }) => (remainingMs === null ? id : `${id} with ${remainingMs} ms`));
  return `leases ${texts.join() || "-"}, full disks ${fullOf.join() || "-"}, rules ${rules}`;
}

interface Facts {
  /** `remainingMs`: at the last checkpoint; null if there is none. */
  readonly leases: Iterable<{ readonly id: string; readonly remainingMs: number | null }>;
  /** Members with a NOSPACE alarm. */
  readonly fullOf: readonly string[];
  readonly rules: number;
}

/** Whether a command may add data. For a transaction, both branches count. */
function adds(command: CommandBody): boolean {
  if (command.kind === "txn") return [...command.success, ...command.failure].some(adding);
  return command.kind === "put" || command.kind === "append" || command.kind === "leaseGrant";
}

function adding(operation: Operation): boolean {
  if (operation.op === "txn") return [...operation.success, ...operation.failure].some(adding);
  return operation.op === "put" || operation.op === "append";
}

/** Whether each branch that writes also deletes, whatever the state is. */
function writesOnlyWithDeletions({ success, failure }: TxnRequest): boolean {
  return [success, failure].every(
    (branch) =>
      branch.every((one) => one.op !== "txn" || writesOnlyWithDeletions(one)) &&
      (branch.some(({ op }) => op === "delete") || branch.every(({ op }) => op !== "put" && op !== "append")),
  );
}

function bytesOf({ key, value }: { readonly key: string; readonly value: string }): number {
  return key.length + value.length + KEY_OVERHEAD_BYTES;
}

function singleOf(operation: Operation): SingleRequest {
  const end = (text: string): { end?: string } => (text === "" ? {} : { end: text });
  switch (operation.op) {
    case "put": {
      const { key, value, lease, prevKv, ignoreValue, ignoreLease } = operation;
      const keeps = { ...(ignoreValue ? { keepsValue: true } : {}), ...(ignoreLease ? { keepsLease: true } : {}) };
      return { kind: "put", key, value, prev: prevKv, ...(lease === NO_LEASE ? {} : { lease }), ...keeps };
    }
    case "delete":
      return { kind: "delete", key: operation.key, prev: operation.prevKv, ...end(operation.end) };
    case "range":
      return { kind: "range", key: operation.key, ...end(operation.end) };
    default:
      throw new Error(`the model does not support the operation ${operation.op}`);
  }
}
