/** What dedup.ts adds to the transaction of a recipe. */
import type { Bytes } from "../bytes/bytes.ts";
import type { Compare, KeyValue, Operation } from "../store/command.ts";

/** The parts of a transaction that make it happen only once. */
export interface DedupParts {
  readonly compare: readonly Compare[];
  /** Added to the writes. @param result returned to a retry, besides the revision; at most a few hundred bytes */
  readonly record: (result?: Bytes) => readonly Operation[];
  /** Reads the dedup record if the transaction fails. */
  readonly reads: readonly Operation[];
  /** Returns the result of the first attempt, if there was one. @param found by `reads` @throws QuorateError `keyReused` */
  readonly recorded: (found: readonly KeyValue[]) => DedupRecord | undefined;
}

export interface DedupRecord {
  readonly revision: number;
  readonly result: Bytes;
}

/**
 * Runs an operation with dedup records other than the one at `key`.
 * @param partsAt returns the parts for one record
 */
export type DedupLayout = <T>(key: Bytes, partsAt: (key: Bytes) => DedupParts, operation: (parts: DedupParts) => Promise<T>) => Promise<T>;
