/** The events that one read of the history returns to a watcher, and the work that they have cost. */
import { FEW_KEYS, ReadBudget, costOfBytes } from "../mvcc/read-budget.ts";
import type { RecordEvents } from "./record-events.ts";
import type { WatchEvent, WatchTake } from "./watcher.ts";

/** Following this many versions of a key costs as much as scanning one key in the history. */
const SEARCH_STEPS = 4;
/** Maximum number of revisions per history read. A revision costs several times as much as scanning one of its keys. */
export const HISTORY_REVISIONS_MAX = 2_000;

/** Collects whole revisions until a limit on work or size is reached. */
export class HistoryBatch {
  readonly events: WatchEvent[] = [];
  readonly #costMax: number;
  readonly #bytesMax: number;
  /** In keys scanned. */
  #cost = 0;
  #bytes = 0;
  #revisions = 0;

  constructor(costMax: number, bytesMax: number) {
    this.#costMax = costMax;
    this.#bytesMax = bytesMax;
  }

  get isFull(): boolean {
    const hasEnoughBytes = this.events.length > 0 && this.#bytes >= this.#bytesMax;
    return hasEnoughBytes || this.#cost >= this.#costMax || this.#revisions >= HISTORY_REVISIONS_MAX;
  }

  /** Runs a search in the index, which may use half of the batch's budget. */
  search<T>(run: (budget: ReadBudget) => T): T {
    const stepsMax = (this.#costMax / 2) * SEARCH_STEPS;
    const budget = new ReadBudget(0, stepsMax);
    const found = run(budget);
    this.#cost += Math.floor((stepsMax - Math.max(0, budget.scanLeft)) / SEARCH_STEPS);
    return found;
  }

  /** Accounts for a revision that was read. @param eventBytes the size of the events that it has added */
  count(record: RecordEvents, eventBytes: number): void {
    this.#bytes += eventBytes;
    this.#cost += record.length + costOfBytes(record.readBytes);
    this.#revisions++;
  }

  /** @param revision the last one that was read */
  asTake(revision: number): WatchTake {
    const { events } = this;
    const keysSkipped = this.#cost - events.length - costOfBytes(this.#bytes);
    return { kind: "events", events, revision, ...(keysSkipped >= FEW_KEYS && { keysSkipped }) };
  }
}
