/**
 * Configuration event streams. A whole fleet may subscribe, so a stream retains only a revision between events, unlike the client recipe,
 * which retains all values.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import type { Store } from "../../../../recipes/client-port.ts";
import { configPrefix, keyIn, readConfig } from "../../../../recipes/config/config.ts";
import { byRevision, isHistoryGone } from "../../../../recipes/follow.ts";
import { isCompacted, readKeys } from "../../../../recipes/retry.ts";
import { keysUnder, oneKey, readOf } from "../../../../recipes/requests.ts";
import { type Steps, inSlices } from "../../../../flow/steps.ts";
import type { WatchEvent } from "../../../../store/watch/watcher.ts";
import { changeToJson, snapshotToJson } from "./config-json.ts";
import { type CurrentList, type ListReader, currentList, sharedEventData } from "../../framework/list-cache.ts";
import type { ServerEvent } from "../../framework/waiting.ts";

/** What a stream follows, and until when. */
export interface ConfigStream extends ListReader {
  readonly name: string;
}

/**
 * Yields all values, and then the changes of each revision. If history that it needs is gone, it yields all values again.
 * @param after revision as of which the client knows the values
 * @param watched the store to watch
 */
export async function* configEvents(
  stream: ConfigStream,
  after: number | undefined,
  watched: Pick<Store, "watch">,
): AsyncGenerator<ServerEvent, void, void> {
  const { context, name, signal } = stream;
  const prefix = configPrefix(name);
  let known = after !== undefined && (await isInHistory(stream, after)) ? after : undefined;
  for (let event = after === undefined ? "snapshot" : "reset"; !signal.aborted; [event, known] = ["reset", undefined]) {
    if (known === undefined) {
      const { revision, listing } = await read(stream);
      known = revision;
      yield { event, id: revision, data: listing };
    }
    try {
      for await (const batch of watched.watch({ ...keysUnder(prefix), startRevision: known + 1, signal })) {
        for (const { revision, events } of byRevision(batch.events)) {
          if (events.every(({ kv }) => keyIn(prefix, kv.key) === undefined)) continue;
          const toJson = async () =>
            changeToJson(context, revision, await inSlices(context.host, events.length, changesIn(prefix, events)));
          yield { event: "change", id: revision, data: await sharedEventData(stream, { prefix, revision }, toJson) };
        }
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
    }
  }
}

/** Yields all values, and does so again if they have changed by the time that the reader is ready for more. */
export async function* newestConfigEvents(stream: ConfigStream): AsyncGenerator<ServerEvent, void, void> {
  const { context, name, signal } = stream;
  const prefix = configPrefix(name);
  let sent: { readonly etag: string; readonly revision: number } | undefined;
  const newest = async function* (): AsyncGenerator<ServerEvent, void, void> {
    const event = sent === undefined ? "snapshot" : "reset";
    const { etag, revision, listing } = await read(stream, sent?.etag);
    sent = { etag, revision };
    if (listing !== undefined) yield { event, id: revision, data: listing };
  };
  while (!signal.aborted) {
    yield* newest();
    try {
      // Reuse one watch for all changes, because a new one could hit the watch limit.
      for await (const { events } of context.store.watch({ ...keysUnder(prefix), startRevision: sent!.revision + 1, signal })) {
        if (events.some(({ kv }) => kv.modRevision > sent!.revision)) yield* newest();
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
    }
  }
}

/** Retries without a deadline, so that a stream survives elections. */
const withoutDeadline = (signal: AbortSignal): { signal: AbortSignal; until: number } => ({ signal, until: Infinity });

/** @param known the ETag of the values that were sent last */
function read(stream: ConfigStream, known?: string): Promise<CurrentList> {
  const { context, name } = stream;
  return currentList(
    stream,
    {
      prefixes: [configPrefix(name)],
      hasChecksum: true,
      read: (options) => readConfig(context, name, options),
      toJson: (snapshot) => snapshotToJson(context, snapshot),
    },
    { known, until: Infinity },
  );
}

async function isInHistory({ context, name, signal }: ConfigStream, revision: number): Promise<boolean> {
  try {
    await readKeys(context, readOf(oneKey(configPrefix(name)), { revision }), withoutDeadline(signal));
    return revision > 0;
  } catch (error) {
    if (!isHistoryGone(error)) throw error;
    return false;
  }
}

/** The new values by key; null for a deleted one. */
function* changesIn(prefix: Bytes, events: readonly WatchEvent[]): Steps<ReadonlyMap<string, Bytes | null>> {
  const changes = new Map<string, Bytes | null>();
  for (const { type, kv } of events) {
    const key = keyIn(prefix, kv.key);
    if (key !== undefined) changes.set(key, type === "put" ? kv.value : null);
    yield;
  }
  return changes;
}
