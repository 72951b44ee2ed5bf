/** Changes of keys since the last compaction. */
import * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import type { KeyRange } from "../../../store/command.ts";
import { KeySlices } from "../../../store/mvcc/read-budget.ts";
import type { WatchEvent, Watcher } from "../../../store/watch/watcher.ts";
import { readOf } from "../../../recipes/requests.ts";
import { errResponseAborted } from "../../sliced-reply.ts";
import { PAGE_BYTES_MAX, flagParam } from "../framework/fields.ts";
import type { Call } from "../framework/operation.ts";

const STEP_BYTES_MAX = 64 * 1024;
/** Events scanned per time slice. */
const SLICE_EVENTS = 1_000;
/** A reader of more revisions reserves its approximate memory use and yields before the first step. */
const FEW_REVISIONS = 16;
const READER_BYTES = 512 * 1024;

export const plainParam = flagParam.describe("Leave out the keys of recipes, which begin with `/quorate/`, except for configuration.");

/** The place of a change in the history of a range. A revision alone is not enough, because one can change any number of keys. */
interface Position {
  readonly revision: number;
  /** Among the changes of that revision. */
  readonly index: number;
}

const END: Position = { revision: Infinity, index: 0 };

export const cursorParam = z
  .string()
  .regex(/^\d{1,15}-\d{1,15}$/, "must be the cursor of an earlier page")
  .transform((text): Position => ({ revision: Number(text.split("-")[0]), index: Number(text.split("-")[1]) }))
  .optional()
  .describe("`cursor` of the previous page.");
export const cursorOut = z.string().optional().describe("Cursor of the next page, with earlier changes; missing on the last page.");

export interface PastChanges {
  /** Newest first, without values. */
  readonly changes: readonly WatchEvent[];
  /** Changes up to this revision are no longer known. */
  readonly compactRevision: number;
  readonly revision: number;
  /** For `cursorParam`. undefined: there are no earlier changes. */
  readonly cursor: string | undefined;
}

interface PastChangesOptions {
  readonly max: number;
  readonly noPut?: boolean;
  readonly after?: number;
  readonly before?: Position | undefined;
  readonly isWanted?: (event: WatchEvent) => boolean;
}

export type Reader = Pick<Call, "member" | "store" | "services" | "signal">;

/**
 * Reads the latest changes of a range, up to `max` changes or `PAGE_BYTES_MAX` of keys. The result is as fresh as any other read, and ends
 * at `revision` despite concurrent writes.
 * @param options.after only changes after this revision @param options.before only changes before this one
 * @param options.isWanted only these changes
 * @throws QuorateError permissionDenied
 */
export async function pastChanges(
  call: Reader,
  range: KeyRange,
  { max, noPut = false, after = 0, before = END, isWanted = () => true }: PastChangesOptions,
): Promise<PastChanges> {
  await mayRead(call, range);
  const { store } = call.member;
  for (;;) {
    const { revision } = store;
    const compactRevision = Math.max(0, store.compactedRevision); // negative before the first compaction
    let latest: Placed[] = [];
    let [count, current, index] = [0, 0, 0];
    const wanted = { ...range, noPut, after: Math.max(after, compactRevision), revision: Math.min(revision, before.revision) };
    const isComplete = await scanHistory(call, wanted, (events) => {
      const found: Placed[] = [];
      for (const event of events) {
        index = event.kv.modRevision === current ? index + 1 : 0;
        current = event.kv.modRevision;
        if ((current < before.revision || index < before.index) && isWanted(event)) found.push({ event, index });
      }
      count += found.length;
      latest = firstOf([...found.slice(-max).toReversed().map(withoutValue), ...latest], max);
    });
    if (isComplete) {
      const last = count > latest.length ? latest.at(-1) : undefined;
      const cursor = last && `${last.event.kv.modRevision}-${last.index}`;
      return { changes: latest.map(({ event }) => event), compactRevision, revision, cursor };
    }
    await call.services.scheduler.pause();
  }
}

/** A change with the `index` of its `Position`. */
interface Placed {
  readonly event: WatchEvent;
  readonly index: number;
}

/** A thousand values can be larger than the heap. */
const withoutValue = ({ event, index }: Placed): Placed => ({ event: { ...event, kv: { ...event.kv, value: EMPTY } }, index });

function firstOf(changes: readonly Placed[], max: number): Placed[] {
  let bytes = 0;
  const last = changes.findIndex(({ event }, at) => (bytes += event.kv.key.length) >= PAGE_BYTES_MAX || at + 1 === max);
  return changes.slice(0, last < 0 ? max : last + 1);
}

/** Waits for the read barrier. @throws QuorateError permissionDenied for keys that the caller may not read */
export async function mayRead({ store, signal }: Reader, range: KeyRange): Promise<void> {
  await store.range(readOf(range, { limit: 1, countOnly: true }), { signal });
}

interface HistoryRange extends KeyRange {
  readonly noPut: boolean;
  readonly after: number;
  readonly revision: number;
}

/**
 * Scans all changes after one revision up to another, oldest first, yielding between batches.
 * @param onBatch is awaited
 * @returns false if a compaction overtook the scan, which must then restart
 * @throws QuorateError timeout if the scan was aborted for lack of memory
 */
export async function scanHistory(
  { member, services, signal }: Reader,
  { after, revision, ...range }: HistoryRange,
  onBatch: (events: readonly WatchEvent[]) => unknown,
): Promise<boolean> {
  if (after >= revision) return true;
  await member.store.untilEventsQueued?.(); // otherwise the last changes might seem not to exist
  const reservation = revision - after > FEW_REVISIONS ? services.memoryLimits?.budget.reserve(() => {}) : undefined;
  let watcher: Watcher | undefined;
  try {
    if (reservation !== undefined) {
      await reservation.grow(READER_BYTES);
      await services.scheduler.pause();
      signal.throwIfAborted();
    }
    watcher = member.store.watch({ ...range, startRevision: after + 1, noDelete: false, prevKv: false, isBrief: true, onReady: () => {} });
    for (let step = watcher.take(STEP_BYTES_MAX); step !== undefined; step = watcher.take(STEP_BYTES_MAX)) {
      if (step.kind !== "events" && step.compactRevision > member.store.compactedRevision) throw errResponseAborted();
      if (step.kind !== "events") return false;
      for (const [at, events] of slicesOf(step.events, revision)) {
        if (at > 0) await services.scheduler.pause();
        signal.throwIfAborted();
        await onBatch(events);
      }
      if (step.revision >= revision) break;
      await services.scheduler.pause();
      signal.throwIfAborted();
    }
  } finally {
    watcher?.close();
    reservation?.release();
  }
  return true;
}

/** Slices the events up to a revision, with each slice's offset. A batch has whole revisions, and one may have deleted all keys. */
function* slicesOf(events: readonly WatchEvent[], revision: number): Generator<[number, readonly WatchEvent[]], void, void> {
  const slices = new KeySlices(SLICE_EVENTS);
  let [from, end] = [0, 0];
  while (end < events.length && events[end]!.kv.modRevision <= revision) {
    if (!slices.endsWith(events[end++]!.kv.key.length)) continue;
    yield [from, events.slice(from, end)];
    from = end;
  }
  if (end > from) yield [from, events.slice(from, end)];
}
