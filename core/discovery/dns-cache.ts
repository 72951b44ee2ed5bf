/** Keeps the DNS records of a range until the keys from which they were computed change. Name servers ask again every second. */
import type { Bytes } from "../bytes/bytes.ts";
import { CacheBudget, TextCache } from "../flow/text-cache.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";

/** For all namespaces. It holds the records of about 15,000 instances. */
const BUDGET_BYTES = 8 * 1024 * 1024;
const BUDGET = new CacheBudget(BUDGET_BYTES);
/** Estimate for a record besides its key and value. */
const RECORD_BYTES = 160;

/** The records of one range, as of the moment at which it was opened. */
export interface CachedRecords {
  get(): readonly KeyValue[] | undefined;
  set(records: readonly KeyValue[]): void;
}

interface VersionedRecords {
  readonly version: number;
  readonly records: readonly KeyValue[];
}

/** The computed records of one store and domain. */
export class RecordCache {
  readonly #store: StoreView;
  readonly #newRanges = (): TextCache<VersionedRecords> => new TextCache(BUDGET);

  constructor(store: StoreView) {
    this.#store = store;
  }

  /** @param sources the prefixes of all keys on which the records depend */
  open({ key, end }: KeyRange, sources: readonly Bytes[]): CachedRecords {
    const { locals, prefixVersions } = this.#store;
    const ranges = locals.get(this.#newRanges);
    const name = JSON.stringify([key, end, sources]);
    const version = prefixVersions.of(sources);
    return {
      get: () => {
        const cached = ranges.get(name);
        return cached?.version === version ? cached.records : undefined;
      },
      set: (records) => {
        const bytes = records.reduce((sum, record) => sum + RECORD_BYTES + record.key.length + record.value.length, 0);
        if (bytes <= BUDGET_BYTES) ranges.set(name, { version, records }, bytes);
      },
    };
  }
}
