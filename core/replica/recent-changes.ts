/** Lets a cache catch up with the history of its keys, instead of reading them all again. */
import type { KeyRange } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";

/** Above these, the history is not read, because that would delay other requests. */
const EVENTS_BYTES_MAX = 256 * 1024;
const STEPS_MAX = 4;

/**
 * The changes of a range after a revision, up to the current one, oldest first.
 * @param keyCount about how many keys the caller would have to read instead
 * @returns undefined if they are compacted, or cannot be found quickly @throws QuorateError permissionDenied
 */
export function changesAfter(
  store: StoreView,
  range: KeyRange,
  { after, keyCount }: { readonly after: number; readonly keyCount: number },
): readonly WatchEvent[] | undefined {
  if (after === store.revision) return [];
  // A database may read every revision, also those of other keys.
  if (store.isPersistent && store.revision - after > keyCount) return undefined;
  if (after > store.revision || (store.queuedRevision ?? store.revision) < store.revision) return undefined;
  const filters = { noPut: false, noDelete: false, prevKv: false };
  const watcher = store.watch({ ...range, ...filters, startRevision: after + 1, isBrief: true, onReady: () => {} });
  try {
    let events: readonly WatchEvent[] = [];
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      const step = watcher.take(EVENTS_BYTES_MAX / STEPS_MAX);
      if (step === undefined) return events;
      // The events of the compacted revision may be incomplete.
      if (step.kind !== "events" || after < store.compactedRevision) return undefined;
      events = events.concat(step.events);
    }
    return undefined;
  } finally {
    watcher.close();
  }
}
