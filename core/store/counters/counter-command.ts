/**
 * The commands of counters and rate limits, since state-machine version 9. They are decided where they are applied, so any number of
 * callers can change one counter or subject without losing a race.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { TxnRequest } from "../command.ts";
import type { Rate } from "./gcra.ts";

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

export type CounterCommand = AddCommand | TakeCommand;

/** The result of a counter command whose conditions hold. */
export interface DecisionResult {
  readonly op: "decision";
  /** False if a take was refused. */
  readonly ok: boolean;
  /** What the reply needs. Of an addition: the total. Of a take: see `formatTaken`. */
  readonly note: Bytes;
}
