/**
 * Combines concurrent decisions about one subject of a rate limit (shared-writes.ts). Those under the same rule are made in order of
 * arrival, and stored with one write.
 */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { QuorateError } from "../../../errors.ts";
import type { Batched, Client } from "../../../flow/keyed-batcher.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import type { Rate } from "../../../recipes/counters/gcra.ts";
import { type Demand, type TakePolicy, type Taken, type Verdict, takeAll, takeOne } from "../../../recipes/counters/limit.ts";
import { type SharedWrite, SharedWrites, type Sharing, recordsOf } from "./shared-writes.ts";
import { withUnit } from "../../../recipes/durations.ts";

/** The options of a decision. */
export interface TakeTerms extends Demand, Sharing, Pick<TakePolicy, "mayOverride"> {
  /** Default: the stored rule. */
  readonly rate?: Rate | undefined;
  readonly idempotencyKey?: string | undefined;
}

type Take = SharedWrite<TakeTerms>;
type Batch = readonly Batched<Take, Taken>[];

export class LimitTakes {
  readonly #writes: SharedWrites<Take, Taken>;

  /** @param hasOthers see `SharedWrites` */
  constructor(hasOthers = (): boolean => false) {
    this.#writes = new SharedWrites(hasOthers);
  }

  /**
   * Takes from the limit of a subject, unless the client disconnects while it is queued. `takenIn` reads the note of its record.
   * @throws QuorateError as `takeFromLimit`
   */
  take(context: RecipeContext, name: string, subject: string, terms: TakeTerms, client?: Client): Promise<Taken> {
    const writer = { canJoin, write: (batch: Batch) => decideAll(name, subject, batch) };
    return this.#writes.submit(`${name.length} ${name}${subject}`, { context, terms }, writer, client);
  }
}

async function decideAll(name: string, subject: string, batch: Batch): Promise<void> {
  const { item, resolve: resolveFirst } = batch[0]!;
  const { n, reserve, rate, idempotencyKey, mayOverride } = item.terms;
  if (idempotencyKey !== undefined) {
    const rule = rate && { limit: rate.limit, per: withUnit(rate.perMs), burst: rate.burst };
    return resolveFirst(await takeOne(item.context, name, subject, { n, reserve, rule, idempotencyKey }, { mayOverride }));
  }
  const demands = batch.map((one) => one.item.terms);
  const records = (verdicts: readonly Verdict[]) => recordsOf(batch, (at) => noteOf(verdicts[at]!));
  const { verdicts, revision } = await takeAll(item.context, name, subject, { rate, demands, records, mayOverride });
  for (const [at, { resolve, reject }] of batch.entries()) {
    const verdict = verdicts[at]!;
    if (verdict instanceof QuorateError) reject(verdict);
    else resolve({ ...verdict, revision });
  }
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
