/** Changes of keys, as a long poll or as a stream that can be resumed. */
import * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import { errBadField, errNoLeader, isQuorateError } from "../../../errors.ts";
import type { WatchBatch, WatchRequest } from "../../../recipes/client-port.ts";
import type { KeyRange } from "../../../store/command.ts";
import { eventBytes } from "../../../store/watch/record-events.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { readOf } from "../../../recipes/requests.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { type MemberStore, checkRevisionExists } from "../../../local-store/member-store.ts";
import { flagParam, optionalBytesParam, waitParam } from "../framework/fields.ts";
import { LazyList, longJson } from "../framework/long-json.ts";
import { type Call, operation } from "../framework/operation.ts";
import { empty, json } from "../framework/reply.ts";
import { type ServerEvent, eventStream, heartbeatFor, lastEventId, wantsEvents, within } from "../framework/waiting.ts";
import { type Keys, bytesOut, isOne, keyValueOut, keyValueToJson, rangeIn } from "../framework/wire.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";
import { scheduleEvent } from "../framework/scheduled-events.ts";
import { WatchProgress, progressReports } from "./watch-progress.ts";
import { GROUPS } from "./operation-groups.ts";

const changeOut = z.object({
  type: z.enum(["put", "delete"]),
  key: bytesOut,
  kv: keyValueOut.optional().describe("For a put: the key and its new value."),
  prev: keyValueOut.optional(),
  revision: z.int(),
});
const changesOut = z.object({
  events: z.array(changeOut).describe("Changes of whole revisions, in ascending order."),
  revision: z.int().describe("All changes up to this revision have been delivered. Continue after it."),
});
const openOut = z.object({
  revision: z.int(),
  heartbeatMs: z.int().optional().describe("With `wait`: the interval of comments."),
});
const resetOut = z.object({
  compactRevision: z.int().describe("Earlier history has been compacted. If it is below `after`, the store has lost its data."),
  revision: z.int().describe("The stream continues after this revision. Read the state as of it."),
});

const watchQuery = z.object({
  key: optionalBytesParam("One key."),
  prefix: optionalBytesParam("All keys with this prefix. An empty prefix means all keys."),
  from: optionalBytesParam("All keys from this one on."),
  to: optionalBytesParam("End of the range, not included. Default: after the last key."),
  after: z.coerce
    .number()
    .pipe(z.int().min(0))
    .optional()
    .describe("Changes after this revision. Default: only new ones. `Last-Event-ID` has the same effect."),
  noPut: flagParam.describe("Leave out writes."),
  noDelete: flagParam.describe("Leave out deletions."),
  prev: flagParam.describe("Include previous values."),
  wait: waitParam,
});

const watch = operation("GET", "/v1/watch", () => ({
  group: GROUPS.watch,
  summary: "Returns changes of keys, at once or as a stream.",
  description:
    'With `Accept: text/event-stream`, an endless stream, with a comment every 15 s, or as often as `wait` says, down to 1 s. Once a minute, an `id` without data advances the revision at which a quiet stream resumes. Otherwise the changes after `after`; with `wait`, if there are none yet, waits for the next ones. Returns 204 if there are still none. The connection can also be upgraded to a WebSocket. Messages such as `{"id": "a", "watch": {"prefix": "jobs/", "after": 41}}` then start a watch, and `{"id": "a", "cancel": true}` ends it. Changes arrive as `{id, event, data}` with the events of the stream, `error` and `end`. A watch in the query of a WebSocket that has `wait` and sends `ping` also gets `progress` events, with the `revision` after which to resume. On a member that has had no leader for 3 s, each form ends with the error `no_leader`: continue at another member.',
  query: watchQuery,
  replies: {
    200: {
      description: "The changes.",
      schema: changesOut,
      events: { open: openOut, change: changesOut, reset: resetOut },
    },
    204: { description: "There are no changes. Continue after the revision in `Quorate-Revision`." },
  },
  handle: (call) => {
    if (wantsEvents(call.request)) return stream(call);
    // A poll has no read barrier, so it needs a leader even if it does not wait.
    if (call.services.member.isLeaderless === true) throw errNoLeader();
    return poll(call);
  },
}));

type WatchCall = Call<unknown, z.output<typeof watchQuery>>;

/** Parameters of a watch, from a query or a message. */
export interface WatchParams extends Keys {
  /** Revision after which changes are sent. Default: the current one. */
  readonly after?: number | undefined;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prev: boolean;
  /** In the query of a WebSocket, requests `progress` events. */
  readonly wait?: number | undefined;
}

/** The member and the store of the caller who watches. */
export type Watching = Pick<Call, "member" | "store">;

function rangeOf({ key, prefix, from, to }: Keys): KeyRange {
  if (!isOne({ key, prefix, from, to })) throw errBadField("key", "key: exactly one of key, prefix and from is required");
  if (key === EMPTY) throw errBadField("key", "key: must not be empty");
  return rangeIn({ key, prefix, from, to });
}

function requestOf(params: WatchParams, startRevision: number, signal: AbortSignal): WatchRequest {
  const { noPut, noDelete, prev } = params;
  return { ...rangeOf(params), startRevision, resumes: true, noPut, noDelete, prevKv: prev, signal };
}

/** Checks a watch before anything is sent, so that a refusal comes first. @throws QuorateError badField, permissionDenied, … */
export function checkWatch({ member }: Pick<Watching, "member">, params: WatchParams): void {
  member.store.range(readOf(rangeOf(params), { limit: 1, countOnly: true }));
}

/**
 * Yields `open`, `change` and `reset` events until the signal fires. Each must be encoded before the next is requested.
 * @param heartbeatMs confirms the heartbeat that the client has requested
 */
export async function* changesOf(
  { member, store }: Watching,
  params: WatchParams,
  signal: AbortSignal,
  heartbeatMs?: number,
): AsyncGenerator<ServerEvent> {
  let after = params.after ?? member.store.revision;
  yield { event: "open", id: after, data: { revision: after, ...(heartbeatMs !== undefined && { heartbeatMs }) } };
  while (!signal.aborted) {
    let batches: AsyncIterator<WatchBatch> | undefined;
    try {
      batches = store.watch(requestOf(params, after + 1, signal))[Symbol.asyncIterator]();
      for (let change = await nextChange(batches); change !== undefined; change = await nextChange(batches)) {
        after = change.data.revision;
        yield change;
        change.data.events.drop();
        change.source = undefined;
      }
    } catch (error) {
      if (!isQuorateError(error) || error.reason !== "compacted") throw error;
      const { revision } = member.store;
      yield { event: "reset", id: revision, data: { compactRevision: error.details["compactRevision"], revision } };
      after = revision;
    } finally {
      await batches?.return?.();
    }
  }
}

interface ChangeEvent extends ServerEvent {
  readonly data: ReturnType<typeof changesToJson>;
}

/** Not `for await`, which would retain each stream's last batch until its next one, for thousands of streams. */
async function nextChange(batches: AsyncIterator<WatchBatch>): Promise<ChangeEvent | undefined> {
  const next = await batches.next();
  if (next.done === true) return undefined;
  const data = changesToJson(next.value);
  // The store gives watchers that get the same events the same list.
  return { event: "change", id: data.revision, data, source: data.events.isShort ? next.value.events : undefined };
}

async function stream(call: WatchCall): Promise<ApiReply> {
  const params = { ...call.query, after: lastEventId(call.request) ?? call.query.after };
  await yieldIfBehind(call, params.after);
  checkWatch(call, params);
  const pingMs = call.query.wait ? heartbeatFor(call.query.wait) : undefined;
  const progress = new WatchProgress(call);
  const heartbeat = progressReports(call, progress, params.after ?? 0);
  return eventStream(call.services, (signal) => changesOf(progress.watching, params, signal, pingMs), { pingMs, heartbeat });
}

/** A watch that starts at most this many revisions back reads them immediately. */
const RECENT_REVISIONS = 16;

/** Whether a watch after this revision may have much history to read. */
export const isLongAgo = ({ member }: Pick<Watching, "member">, after: number | undefined): boolean =>
  after !== undefined && after < member.store.revision - RECENT_REVISIONS;

/** Yields first. Otherwise hundreds of reconnecting clients would all start reading history in one event-loop iteration. */
async function yieldIfBehind(call: WatchCall, after: number | undefined): Promise<void> {
  if (isLongAgo(call, after)) await call.services.scheduler.pause();
}

async function poll(call: WatchCall): Promise<ApiReply> {
  const after = lastEventId(call.request) ?? call.query.after ?? call.member.store.revision;
  await yieldIfBehind(call, after);
  // The watch checks this too, but a short wait could end first.
  if (after > call.member.store.revision) await checkRevisionExists(call.member, after, call.signal);
  // A poll without `wait` must still see everything written before the request.
  const queued = call.member.store.untilEventsQueued?.();
  if (queued !== undefined) await queued;
  let batches: ReturnType<MemberStore["batches"]> | undefined;
  const progress = new WatchProgress(call);
  const first = (signal: AbortSignal) =>
    firstOf((batches = progress.watching.store.batches(requestOf(call.query, after + 1, signal))), signal);
  let reached = after;
  // Called when the wait expires, while the watch is still open. Without progress, a quiet poll would fall behind compaction.
  const isBusy = (): boolean => {
    reached = Math.max(reached, progress.revision ?? 0);
    return batches?.isBusy === true;
  };
  // Existing changes must be returned even if reading them takes longer than `wait`.
  const batch = await within(call.services, call.query.wait ?? 0, call.signal, first, isBusy);
  if (batch === undefined) return empty(204, reached);
  const changes = changesToJson(batch);
  // Thousands may have waited for the same write.
  if (!changes.events.isLong)
    return scheduleEvent(
      call.services.scheduler,
      () => json(200, changes, batch.revision),
      ({ body }) => (typeof body === "string" ? body.length : 0),
    );
  await call.services.scheduler.pause();
  return longJson(call, { value: () => changes }, batch.revision);
}

async function firstOf(batches: AsyncIterator<WatchBatch, undefined>, signal: AbortSignal): Promise<WatchBatch | undefined> {
  for await (const batch of { [Symbol.asyncIterator]: () => batches }) return batch;
  signal.throwIfAborted();
  return undefined;
}

/** As `changesOut`. A revision with many changes is never split, so it may take long to encode. */
function changesToJson({ events: changes, revision }: WatchBatch): { events: LazyList<WatchEvent>; revision: number } {
  return { events: new LazyList(changes, changeToJson, eventBytes), revision };
}

function changeToJson({ type, kv, prev }: WatchEvent): z.infer<typeof changeOut> {
  return {
    type,
    key: bytesToJson(kv.key),
    ...(type === "put" ? { kv: keyValueToJson(kv) } : {}),
    ...(prev === null ? {} : { prev: keyValueToJson(prev) }),
    revision: kv.modRevision,
  };
}

export { watch as watchOperation };

export const watchOperations = [watch] as const;
