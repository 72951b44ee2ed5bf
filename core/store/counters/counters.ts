/**
 * Applies the commands of counters and rate limits to a store. A counter is a key. The subjects of rate limits are in a table of their own,
 * so a take adds no revision, history or lease.
 *
 * Each subject has a time at which it is due. It is then deleted, or given a later time if it has taken more since, or its rule has become
 * slower. A take therefore rarely changes the order of the table, and a new rule changes nothing in it.
 */
import { type Bytes, prefixEnd, successor } from "../../bytes/bytes.ts";
import {
  type AddCommand,
  type CounterCommand,
  type DecisionResult,
  type KeyRange,
  NO_LEASE,
  type Outcome,
  type TakeCommand,
  type TxnRequest,
  type TxnResult,
} from "../command.ts";
import { SUBJECT_KEYS, type TransactionContext, executePlan, executeTxn, planTxn } from "../mvcc/transaction.ts";
import { type Sum, decideAdd } from "./counter-value.ts";
import { type TakePlan, decideTake, formatTaken, formatUsages, parseUsages, refilledAt, ruleKeyOf, usagesIn } from "./limit-usage.ts";

/** How long a subject stays after its tokens are back, so that a busy one with a short period is not deleted and added all the time. */
const LINGER_MS = 15_000;
/** Due subjects that a take handles. It makes at most two more due, so a busy store needs no other command. */
const EXPIRED_BY_TAKE = 4;
/** Due subjects that the command `expireSubjects` handles, which takes about 20 ms. */
const EXPIRED_BY_COMMAND = 1_000;

/** The keys that count towards the total of a counter, besides its own. */
export function shardsOf(key: Bytes): KeyRange {
  const prefix = `${key}/` as Bytes;
  return { key: prefix, end: prefixEnd(prefix) };
}

/** The conditions of a command, with the note of its decision in their puts. */
export function withNote(conditions: TxnRequest, note: Bytes): TxnRequest {
  const success = conditions.success.map((one) => (one.op === "put" ? { ...one, value: (one.value + note) as Bytes } : one));
  return { ...conditions, success };
}

/**
 * What the session of a counter command keeps. A decision is kept as a transaction records it, so a repeat is recognised on both sides of an
 * upgrade. @returns undefined for a take without an effect, which may run again
 */
export function keptOutcome({ kind }: CounterCommand, outcome: Outcome): Outcome | undefined {
  if (!outcome.ok || outcome.result.op !== "decision") return kind === "take" ? undefined : outcome;
  const { ok, note } = outcome.result;
  return ok ? { ...outcome, result: { op: "request", state: "finished", text: `\n${note}` as Bytes } } : undefined;
}

/** Read access to the counters and rate limits of a store. It checks no permission. */
export type CountersView = Pick<Counters, "planAdd" | "planTake" | "subjectFrom" | "subjects">;

export class Counters {
  readonly #context: TransactionContext;

  constructor(context: TransactionContext) {
    this.#context = context;
  }

  /** Number and size of the subjects. */
  get subjects(): { readonly size: number; readonly bytes: number } {
    return this.#context.subjects.totals;
  }

  /** The key of the first subject that is not below `key`. */
  subjectFrom(key: Bytes): Bytes | undefined {
    return this.#context.subjects.keyFrom(key);
  }

  /** What an addition would do now. @throws QuorateError as `decideAdd` */
  planAdd(command: AddCommand): Sum {
    const { store } = this.#context;
    return decideAdd(command, store.get(command.key), command.omitsShards ? [] : store.scan(shardsOf(command.key)));
  }

  /** What a take would do at a timestamp. A subject that is not in the table may still have its key. @throws QuorateError as `decideTake` */
  planTake(command: TakeCommand, nowMs: number): TakePlan {
    const { store, subjects } = this.#context;
    const row = subjects.get(command.key);
    const usages = row === undefined ? usagesIn(store.get(command.key)) : parseUsages(row.usages);
    return decideTake(command, usages, store.get(ruleKeyOf(command.key)), Math.floor(nowMs));
  }

  /** Whether a command only changes what exists. A full store accepts it, like a transaction that does so. */
  addsNothing({ kind, key, conditions }: CounterCommand): boolean {
    const { store, subjects } = this.#context;
    if (conditions !== undefined && conditions.success.length > 0) return false;
    return (kind === "take" && subjects.get(key) !== undefined) || store.head(key) !== undefined;
  }

  /**
   * Makes a transaction fail if it depends on the key of a subject that has a row, because the row has replaced that key. A member that has
   * missed the end of the upgrade hold would otherwise grant a take that nothing counts.
   */
  failingIfOutdated(request: TxnRequest): TxnRequest {
    const { subjects } = this.#context;
    if (subjects.totals.size === 0) return request;
    const outdated = request.compare.find(
      ({ key, target }) => target === "mod" && key.startsWith(SUBJECT_KEYS.from) && subjects.get(key) !== undefined,
    );
    return outdated === undefined ? request : { ...request, compare: [{ ...outdated, operator: "less", value: 0 }] };
  }

  /** Executes a command. The caller commits its writes. If it throws, nothing was written. @throws QuorateError */
  execute(command: CounterCommand, nowMs: number): DecisionResult | TxnResult {
    const { conditions } = command;
    const context = this.#context;
    if (conditions !== undefined) {
      const plan = planTxn(conditions, context.store);
      if (!plan.succeeded) return executePlan(plan, context);
    }
    return command.kind === "add" ? this.#add(command) : this.#take(command, Math.floor(nowMs));
  }

  #add(command: AddCommand): DecisionResult {
    const { own, total } = this.planAdd(command);
    const note = String(total) as Bytes;
    this.#record(command, note);
    this.#context.keys.put(command.key, String(own) as Bytes, NO_LEASE);
    return { op: "decision", ok: true, note };
  }

  #take(command: TakeCommand, now: number): DecisionResult {
    const { subjects } = this.#context;
    const { verdict, next } = this.planTake(command, now);
    const note = formatTaken(verdict);
    if (verdict.ok) this.#record(command, note);
    if (next !== null) {
      const { key } = command;
      subjects.set({ key, dueMs: subjects.get(key)?.dueMs ?? next[0]!.tat + LINGER_MS, usages: formatUsages(next) });
      this.expire(now, EXPIRED_BY_TAKE);
    }
    return { op: "decision", ok: verdict.ok, note };
  }

  /** It can fail for a missing lease, so it precedes all other writes. */
  #record({ conditions }: CounterCommand, note: Bytes): void {
    if (conditions !== undefined) executeTxn(withNote(conditions, note), this.#context);
  }

  /** Whether a subject is due at a timestamp. */
  isDue(nowMs: number): boolean {
    return this.#context.subjects.firstDue(nowMs) !== undefined;
  }

  /** Deletes or postpones the subjects that have been due for the longest time. */
  expire(nowMs: number, max = EXPIRED_BY_COMMAND): void {
    const { store, subjects } = this.#context;
    const now = Math.floor(nowMs);
    for (let left = max; left > 0; left--) {
      const row = subjects.firstDue(now);
      if (row === undefined) return;
      const dueMs = refilledAt(parseUsages(row.usages), store.get(ruleKeyOf(row.key)), now) + LINGER_MS;
      if (dueMs > now) subjects.set({ ...row, dueMs });
      else subjects.delete({ from: row.key, to: successor(row.key) });
    }
  }
}
