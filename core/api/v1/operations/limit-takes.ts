/**
 * Combines concurrent decisions of a rate limit. Those about one subject form a batch (shared-writes.ts), and are made in order of arrival.
 * The batches of different subjects that are ready together form a group, which is decided with one read and one write.
 */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { QuorateError, isQuorateError } from "../../../errors.ts";
import type { Batched, Client, Fits } from "../../../flow/keyed-batcher.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import type { Rate } from "../../../recipes/counters/gcra.ts";
import { type Demand, type TakePolicy, type Taken, type Verdict, takeAll, takeOne } from "../../../recipes/counters/limit.ts";
import { isTransient, mayHaveSucceeded } from "../../../recipes/retry.ts";
import { addressOf } from "../../../access/authored-member.ts";
import type { Call } from "../framework/operation.ts";
import { type SharedWrite, SharedWrites, type Sharing, fitting, recordsOf } from "./shared-writes.ts";
import { withUnit } from "../../../recipes/durations.ts";

/** The options of a decision. */
export interface TakeTerms extends Demand, Sharing, Pick<TakePolicy, "mayOverride"> {
  /** Default: the stored rule. */
  readonly rate?: Rate | undefined;
  readonly idempotencyKey?: string | undefined;
  /** Different subjects share a write only if they have the same one: see `authorOf`. */
  readonly author?: string | undefined;
}

type Take = SharedWrite<TakeTerms>;
type Batch = readonly Batched<Take, Taken>[];

interface Group {
  readonly batches: Batch[];
  readonly fits: Fits<Take>;
  /** False if nothing was written, and each batch has to be decided by itself. */
  readonly isDecided: Promise<boolean>;
}

/** A lost race or a refused write repeats the work of a whole group. */
const GROUP_SUBJECTS_MAX = 64;

export class LimitTakes {
  readonly #writes = new SharedWrites<Take, Taken>();
  readonly #scheduler: Scheduler;
  /** The groups that can still be joined. */
  readonly #gathering = new Map<string, Group>();
  /** The newest group of each key that is being decided. */
  readonly #inFlight = new Map<string, readonly Batch[]>();
  /** How many batches are being decided, by their `permissions`. */
  readonly #deciding = new Map<string | undefined, number>();

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /**
   * Takes from the limit of a subject, unless the client disconnects while it is queued. `takenIn` reads the note of its record.
   * @throws QuorateError as `takeFromLimit`
   */
  take(context: RecipeContext, name: string, terms: TakeTerms, client?: Client): Promise<Taken> {
    const writer = { canJoin, write: (batch: Batch) => this.#decide(name, batch) };
    return this.#writes.submit(`${name.length} ${name}${terms.subject}`, { context, terms }, writer, client);
  }

  async #decide(name: string, batch: Batch): Promise<void> {
    const { item, resolve } = batch[0]!;
    const { subject, n, reserve, rate, idempotencyKey, mayOverride, isAlone, author, permissions } = item.terms;
    if (idempotencyKey !== undefined) {
      const rule = rate && { limit: rate.limit, per: withUnit(rate.perMs), burst: rate.burst };
      return resolve(await takeOne(item.context, name, subject, { n, reserve, rule, idempotencyKey }, { mayOverride }));
    }
    const others = this.#deciding.get(permissions) ?? 0;
    this.#deciding.set(permissions, others + 1);
    try {
      // A caller with one take at a time does not pay for a group.
      if (others === 0 || isAlone === true || author === undefined || !(await this.#join(name, batch))) await decideAll(name, batch);
    } finally {
      const left = this.#deciding.get(permissions)! - 1;
      if (left === 0) this.#deciding.delete(permissions);
      else this.#deciding.set(permissions, left);
    }
  }

  /** Adds a batch to a group. @returns its `isDecided` */
  #join(name: string, batch: Batch): Promise<boolean> {
    const { permissions, author, rate } = batch[0]!.item.terms;
    // If a write with records is sent twice, its takes without one count twice. So those keep to themselves.
    const hasRecords = batch.some(({ item }) => item.context.recorder !== undefined);
    const key = `${hasRecords} ${rate?.limit} ${rate?.perMs} ${rate?.burst} ${name.length} ${name}${author}\n${permissions}`;
    const fitsInto = ({ batches, fits }: Group): boolean =>
      batches.length < GROUP_SUBJECTS_MAX && batch.every(({ item }) => fits(item, (batches[0] ?? batch)[0]!.item) === true);
    let group = this.#gathering.get(key);
    if (group === undefined || !fitsInto(group)) {
      const batches: Batch[] = [];
      group = { batches, fits: fitting(canJoin), isDecided: this.#gatherAndDecide(key, name, batches) };
      fitsInto(group); // so that `fits` knows this batch
      this.#gathering.set(key, group);
    }
    group.batches.push(batch);
    return group.isDecided;
  }

  async #gatherAndDecide(key: string, name: string, batches: readonly Batch[]): Promise<boolean> {
    // The calls of one request arrive within a microtask. Only a caller that is busy also waits for its other requests.
    await (this.#inFlight.has(key) ? this.#scheduler.yield("request") : undefined);
    if (this.#gathering.get(key)?.batches === batches) this.#gathering.delete(key);
    this.#inFlight.set(key, batches);
    try {
      return await decideAll(name, batches.flat(), batches.length > 1);
    } catch (error) {
      // Any other refusal may be due to a single subject.
      if (batches.length === 1 || !isQuorateError(error) || isTransient(error) || mayHaveSucceeded(error)) throw error;
      return false;
    } finally {
      if (this.#inFlight.get(key) === batches) this.#inFlight.delete(key);
    }
  }
}

/**
 * Decides takes with one write, and settles them.
 * @param isGroup whether to give up after a lost race, so that a contended subject does not delay the others
 * @returns false if it gave up
 */
async function decideAll(name: string, takes: Batch, isGroup = false): Promise<boolean> {
  const { context, terms } = takes[0]!.item;
  const records = (verdicts: readonly Verdict[]) => {
    // The error of the request whose store writes would get an unknown outcome.
    if (isGroup && verdicts[0] instanceof QuorateError) throw verdicts[0];
    return recordsOf(takes, (at) => noteOf(verdicts[at]!));
  };
  const demands = takes.map(({ item }) => item.terms);
  const [{ rate, mayOverride }, competeUntil] = [terms, isGroup ? -Infinity : Infinity];
  const { verdicts, revision } = await takeAll(context, name, { rate, demands, records, mayOverride, competeUntil });
  if (verdicts.some((verdict) => !(verdict instanceof QuorateError) && verdict.contended)) return false;
  for (const [at, { resolve, reject }] of takes.entries()) {
    const verdict = verdicts[at]!;
    if (verdict instanceof QuorateError) reject(verdict);
    else resolve({ ...verdict, revision });
  }
  return true;
}

/** What the history records of a request, besides its credentials. Undefined with an audit log, whose records also name the path. */
export function authorOf({ member, request }: Call): string | undefined {
  if (member.audit !== undefined) return undefined;
  const { from = "", requestId = "" } = request.source ?? {};
  return `${addressOf(from)} ${requestId}`;
}

function canJoin({ terms: { rate, idempotencyKey } }: Take, first: Take): boolean {
  return idempotencyKey === undefined && isSameRate(rate, first.terms.rate);
}

/** Whether two rules are the same, or both are missing. */
function isSameRate(a: Rate | undefined, b: Rate | undefined): boolean {
  return a?.limit === b?.limit && a?.perMs === b?.perMs && a?.burst === b?.burst;
}

/** Refusals are recorded too, which saves each of them a log entry of its own. Every member keeps the note, so it is short. */
function noteOf(verdict: Verdict): Bytes | undefined {
  if (verdict instanceof QuorateError) return undefined;
  const { taken, remaining, retryAfterMs, resetMs, limit } = verdict;
  return ascii([taken, remaining, retryAfterMs, resetMs, limit].join());
}

/** The decision in the record of a request. */
export function takenIn(note: Bytes, revision: number): Taken {
  const [taken, remaining, retryAfterMs, resetMs, limit] = note.split(",").map(Number) as [number, number, number, number, number];
  return { ok: taken > 0, taken, remaining, retryAfterMs, resetMs, limit, contended: false, revision };
}
