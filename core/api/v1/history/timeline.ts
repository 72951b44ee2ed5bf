/** A timeline of cluster events and recipe events (locks, configuration, queues and others), newest first. */
import * as z from "zod";
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { hexId } from "../../../bytes/hex-id.ts";
import { errBadField, errCompacted } from "../../../errors.ts";
import { nameOfSegment } from "../../../recipes/names.ts";
import { isCompacted } from "../../../recipes/retry.ts";
import { keysUnder } from "../../../recipes/requests.ts";
import { converted, inSlices } from "../../../flow/steps.ts";
import type { RangeRequest, RangeResult } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { checkCurrent, mayRead } from "../../../access/authorised-member.ts";
import { checkUser } from "../../../access/before-proposing.ts";
import { nameOf } from "../../../access/caller.ts";
import { MemberStore } from "../../../local-store/member-store.ts";
import type { ClusterEvent } from "./cluster-event-log.ts";
import { RECIPE_EVENT_KINDS, type RecipeEvent } from "./recipe-event.ts";
import { readersFor, sourcesOf } from "./recipe-events.ts";
import { authorOut, authorToJson } from "./history.ts";
import { type Call, operation } from "../framework/operation.ts";
import { scanHistory } from "./past-changes.ts";
import { LazyList, lazyJson } from "../framework/long-json.ts";
import { STATE, stateAt, timeOf } from "./since.ts";
import { GROUPS } from "../operations/operation-groups.ts";

const KINDS = ["leader", "member", "alarm", ...RECIPE_EVENT_KINDS] as const;
const ENTRIES_MAX = 1_000;
const ENTRIES = 100;
/** Revisions scanned per segment, and per page. */
const PART_REVISIONS = 10_000;
const PAGE_REVISIONS = 200_000;

const entryOut = z.object({
  time: z.int().describe("In milliseconds since 1970."),
  kind: z.enum(KINDS),
  name: z.string().describe("Name of the member, lock, queue or other resource."),
  text: z.string().describe("Completes a sentence that starts with `name`."),
  tone: z.enum(["good", "warn", "bad"]).optional().describe("Severity; missing for a neutral event."),
  instance: z.string().optional().describe("For a service: the ID of the instance."),
  failure: z.string().optional().describe("Why that instance has failed, if it has."),
  revision: z.int().optional().describe("Revision right after the event. Missing if it has been compacted."),
  by: authorOut.optional().describe("The author, as in `GET /v1/history`."),
});
type Entry = z.infer<typeof entryOut>;

const timeline = operation("GET", "/v1/timeline", () => ({
  group: GROUPS.about,
  summary: "Returns events of the cluster, locks, configuration, queues and services, newest first.",
  description:
    "Leader, member and alarm events are as seen by the responding member. Other events come from the history of the keys that you may read.",
  query: z.object({
    kind: z.enum(KINDS).optional().describe("Only this kind."),
    name: z.string().optional().describe("Only events with this name."),
    since: z.string().optional().describe(`Only after this state. ${STATE}`),
    until: z.string().optional().describe(`Only up to this state. ${STATE}`),
    before: z.coerce.number().pipe(z.int().min(0)).optional().describe("`next` of the previous page."),
    limit: z.coerce
      .number()
      .pipe(z.int().min(1).max(ENTRIES_MAX))
      .default(ENTRIES)
      .describe(`Number of entries, at most ${ENTRIES_MAX}. Those of the same millisecond are not separated. Default: ${ENTRIES}.`),
  }),
  replies: {
    200: {
      description: "The events.",
      schema: z.object({
        entries: z.array(entryOut).describe("The latest first. A page can be empty although there are older entries."),
        next: z.int().nullable().describe("Pass this as `before` to get older entries; null if there are none."),
        oldest: z.int().nullable().describe("Key history before this time is compacted; null if it is complete."),
        revision: z.int(),
        seenBy: z.string().describe("Name of the responding member."),
      }),
    },
  },
  handle: async (call) => {
    const { member, services, caller, query, context } = call;
    checkUser(services.member.store.auth, nameOf(caller));
    await member.readBarrier();
    const { store } = services.member;
    const { revision } = store;
    const { entries, next } = await pageOf(call, rangeOf(store, query, context.host.clockMs()));
    const compacted = Math.max(1, store.compactedRevision);
    const oldest = compacted > 1 && compacted < store.revision ? store.origin(compacted + 1).time : null;
    const { memberId } = services.member;
    const seenBy = services.member.members().find(({ id }) => id === memberId)?.name || hexId(memberId);
    // One revision can end any number of locks and instances.
    return lazyJson(call, { entries: new LazyList(entries, (entry) => entry), next, oldest, revision, seenBy }, revision);
  },
}));

type SpanQuery = { readonly [name in "since" | "until"]?: string | undefined } & { readonly before?: number | undefined };

/** The interval (`after`, `end`]. */
interface Span {
  /** In milliseconds since 1970. */
  readonly after: number;
  readonly end: number;
  readonly afterRevision: number;
  readonly endRevision: number;
}

/** @throws QuorateError badField, compacted */
function rangeOf(store: StoreView, { since, until, before = Infinity }: SpanQuery, nowMs: number): Span {
  const compacted = Math.max(1, store.compactedRevision);
  const timeIn = (text: string, field: string): number => {
    if (!/^\s*\d+\s*$/.test(text)) return timeOf(text.trim(), nowMs, field);
    const { revision } = stateAt(store, text, nowMs, field);
    return revision > compacted ? store.origin(revision).time : -1; // the time is unknown
  };
  const end = Math.min(until === undefined ? Infinity : timeIn(until, "until"), before - 1);
  const last = until === undefined ? store.revision : stateAt(store, until, nowMs, "until").revision;
  const first = Math.max(compacted, since === undefined ? 0 : stateAt(store, since, nowMs).revision);
  const after = since === undefined ? -1 : timeIn(since, "since");
  if (until !== undefined && (last < first || timeIn(until, "until") < after))
    throw errBadField("until", "until: must not be before since");
  return {
    after,
    end,
    // Revisions imported from etcd have no time.
    afterRevision: Math.max(first, lastUntil(store, 0)),
    endRevision: Math.min(last, lastUntil(store, end)),
  };
}

/** The last revision written at or before this time. Revision times never decrease. */
function lastUntil(store: StoreView, time: number): number {
  let [from, to] = [Math.max(1, store.compactedRevision) + 1, store.revision + 1];
  while (from < to) {
    const middle = Math.floor((from + to) / 2);
    if (store.origin(middle).time > time) to = middle;
    else from = middle + 1;
  }
  return from - 1;
}

interface PageQuery {
  readonly kind?: (typeof KINDS)[number] | undefined;
  readonly name?: string | undefined;
  readonly limit: number;
}

type TimelineCall = Call<unknown, PageQuery>;

async function pageOf(call: TimelineCall, span: Span): Promise<{ readonly entries: readonly Entry[]; readonly next: number | null }> {
  const { services, query } = call;
  const { kind, name, limit } = query;
  const isWanted = (one: ClusterEvent | RecipeEvent): boolean => (kind ?? one.kind) === one.kind && (name ?? one.name) === one.name;
  const isOfCluster = kind !== undefined && !RECIPE_EVENT_KINDS.some((one) => one === kind);
  const { found, readTo } = await recipeEvents(call, isOfCluster ? { ...span, endRevision: span.afterRevision } : span, isWanted);
  const clusterEvents = (services.clusterLog?.() ?? []).filter(
    (event) => event.time > Math.max(span.after, readTo - 1) && event.time <= span.end && isWanted(event),
  );
  const all = [...found, ...clusterEvents.map((event) => withState(services.member.store, event))].toSorted(
    (a, b) => b.time - a.time || (b.revision ?? 0) - (a.revision ?? 0),
  );
  const last = all[limit - 1]?.time ?? readTo;
  const entries = all.filter(({ time }) => time >= last);
  const hasMore = entries.length < all.length || readTo > 0;
  return { entries, next: hasMore ? Math.max(last, 0) : null };
}

/** A cluster event, with the store's revision at its time. */
function withState(store: StoreView, { time, kind, name, text, tone }: ClusterEvent): Entry {
  const revision = lastUntil(store, time);
  const isRetained = revision > Math.max(1, store.compactedRevision);
  return { time, kind, name, text, ...(tone === undefined ? {} : { tone }), ...(isRetained ? { revision } : {}) };
}

interface Found {
  readonly found: readonly Entry[];
  /** The history was scanned back to this time; 0 if completely. */
  readonly readTo: number;
}

/** Scans the history in segments, newest first, until a page is full. */
async function recipeEvents(call: TimelineCall, span: Span, isWanted: (one: RecipeEvent) => boolean): Promise<Found> {
  const { store } = call.services.member;
  let found: Entry[] = [];
  const { caller } = call;
  const shown = (one: RecipeEvent): Entry | undefined =>
    isWanted(one) && mayRead(store.auth, caller, one.range) ? entryOf(call, one) : undefined;
  let [end, first] = [span.endRevision, span.afterRevision];
  while (end > first && found.length < call.query.limit && span.endRevision - end < PAGE_REVISIONS) {
    // A page ends between two milliseconds, so that the next one can begin there.
    const after =
      end - first <= PART_REVISIONS ? first : Math.max(first, lastUntil(store, store.origin(end - PART_REVISIONS + 1).time - 1));
    try {
      const part = await recipeEventsIn(call, after, end);
      found = found.concat(await inSlices(call.context.host, part.length, converted(part, shown)));
      checkCurrent(store.auth, caller); // otherwise a stale token would get an empty timeline
      end = after;
    } catch (error) {
      if (!isCompacted(error)) throw error;
      first = Math.max(first, store.compactedRevision); // compacted during the scan
    }
  }
  return { found, readTo: end > first ? store.origin(end + 1).time : 0 };
}

function entryOf({ member }: TimelineCall, { range: _, ...event }: RecipeEvent): Entry {
  const { time, author } = member.store.origin(event.revision);
  const by = author === null ? {} : { by: authorToJson(author) };
  return { time, ...event, ...by };
}

/** The keys of all recipes. */
const RECIPES = ascii("/quorate/");
/** Short reads do not yield by themselves. */
const SLICE_READS = 200;

/** A database reads every revision of the history for each scan, so it gets only one. */
function prefixesToScan({ services, query: { kind, name } }: TimelineCall): readonly Bytes[] {
  if (kind === undefined && (name === undefined || services.member.store.isPersistent)) return [RECIPES];
  return sourcesOf(
    RECIPE_EVENT_KINDS.filter((one) => one === (kind ?? one)),
    name,
  );
}

/** @throws QuorateError compacted */
async function recipeEventsIn(call: TimelineCall, after: number, revision: number): Promise<readonly RecipeEvent[]> {
  const { services, signal } = call;
  const found: RecipeEvent[] = [];
  // Scan with full permissions, because readable and unreadable locks share the range. The results are filtered afterwards.
  const unrestricted = new MemberStore(services.member, services);
  let reads = 0;
  const range = async (request: RangeRequest): Promise<RangeResult> => {
    if (++reads % SLICE_READS === 0) await services.scheduler.pause();
    return unrestricted.range(request, { signal, serializable: true, bytesMax: Infinity });
  };
  const readers = readersFor(
    { host: services.host, range, origin: (of) => services.member.store.origin(of) },
    (one) => void found.push(one),
  );
  const { name } = call.query;
  const takeAll = async (events: readonly WatchEvent[]): Promise<void> => {
    for (const event of events) {
      const [, , kind = "", segment = ""] = event.kv.key.split("/", 4);
      if (!Object.hasOwn(readers, kind)) continue;
      if (name === undefined || nameOfSegment(segment as Bytes) === name) await readers[kind]!.take(event, segment as Bytes);
    }
  };
  const reader = { member: services.member, store: unrestricted, services, signal };
  for (const prefix of prefixesToScan(call)) {
    const isComplete = await scanHistory(reader, { ...keysUnder(prefix), noPut: false, after, revision }, takeAll);
    if (!isComplete) throw errCompacted({ wanted: after, compactRevision: services.member.store.compactedRevision });
  }
  for (const one of Object.values(readers)) await one.finish?.();
  return found;
}

export const timelineOperations = [timeline] as const;
