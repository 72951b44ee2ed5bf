/** Waits for changes of keys. */
import type { Bytes } from "../bytes/bytes.ts";
import type { KeyRange } from "../store/command.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";
import type { Store } from "./client-port.ts";
import { isCompacted } from "./retry.ts";
import { oneKey } from "./requests.ts";
import { whenAborted } from "./when-aborted.ts";

/** Changes to wait for. */
export interface Expected extends KeyRange {
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  /** Whether these changes end the wait. Default: any do. */
  readonly isEnd?: (events: readonly WatchEvent[]) => boolean;
}

/**
 * Waits until one of the expected changes happens after a revision. Also returns if the history was compacted, so that the caller reads again.
 * @throws the signal's reason
 */
export async function untilEvent(
  store: Pick<Store, "watch">,
  expected: readonly Expected[],
  revision: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  signal?.throwIfAborted();
  const over = new AbortController();
  const unlink = whenAborted(signal, () => over.abort());
  const first = async ({ isEnd, ...range }: Expected): Promise<void> => {
    for await (const { events } of store.watch({ ...range, startRevision: revision + 1, resumes: true, signal: over.signal })) {
      if (isEnd?.(events) ?? true) return;
    }
  };
  try {
    await Promise.race(expected.map(first));
  } catch (error) {
    if (!isCompacted(error)) throw error;
  } finally {
    unlink();
    over.abort();
  }
  signal?.throwIfAborted();
}

/** Waits until one of the keys is deleted after a revision, like `untilEvent`. */
export function untilOneGone(store: Pick<Store, "watch">, keys: readonly Bytes[], revision: number, signal: AbortSignal): Promise<void> {
  return untilEvent(
    store,
    keys.map((key) => ({ ...oneKey(key), noPut: true })),
    revision,
    signal,
  );
}
