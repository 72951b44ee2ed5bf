/** Tracks how far a watch has got while it has no events, so that it can be resumed there instead of at its last event. */
import type { Member } from "../../../replica/member.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { WatchOptions, Watcher } from "../../../store/watch/watcher.ts";
import type { Call } from "../framework/operation.ts";

type WatchedParts = Pick<StoreView, "auth" | "watch" | "revision">;

/** A store whose watches are opened by another function. */
class ObservedStore implements WatchedParts {
  readonly auth: StoreView["auth"];
  readonly watch: StoreView["watch"];
  readonly #store: StoreView;

  constructor(store: StoreView, watch: StoreView["watch"]) {
    this.auth = store.auth;
    this.watch = watch;
    this.#store = store;
  }

  get revision(): number {
    return this.#store.revision;
  }
}

export class WatchProgress {
  /** To be used for this one watch. Its reader must send each batch before it requests the next. */
  readonly watching: Pick<Call, "member" | "store">;
  readonly #store: StoreView;
  /** The watcher, while its reader has sent everything and waits for more. */
  #waiting: Watcher | undefined;
  #onCaughtUp: (() => void) | undefined;

  /** @param onCaughtUp called once, when the watch has read the history and waits for the first time. Must not throw */
  constructor({ member, store }: WatchProgress["watching"], onCaughtUp?: () => void) {
    this.#store = member.store;
    this.#onCaughtUp = onCaughtUp;
    // A watch uses only these parts of its member.
    const observed: WatchedParts = new ObservedStore(member.store, (options) => this.#open(options));
    this.watching = { member, store: store.through({ store: observed, readBarrier: () => member.readBarrier() } as Member) };
  }

  /** The revision up to which all events have been sent; undefined while there are more to read or send. */
  get revision(): number | undefined {
    return this.#waiting?.isSynced() === true ? (this.#store.queuedRevision ?? this.#store.revision) : undefined;
  }

  #open(options: WatchOptions): Watcher {
    const watcher = this.#store.watch(options);
    return {
      isSynced: () => watcher.isSynced(),
      close: () => watcher.close(),
      take: (bytesMax) => {
        const taken = watcher.take(bytesMax);
        this.#waiting = taken === undefined ? watcher : undefined;
        if (taken !== undefined) return taken;
        this.#onCaughtUp?.();
        this.#onCaughtUp = undefined;
        return undefined;
      },
    };
  }
}

const PROGRESS_MS = 60_000;

/**
 * Keeps the revision at which a quiet stream resumes ahead of compaction, without sending an event. An `EventSource` takes it from the ID,
 * and the SDK from the comment.
 */
export function progressReports({ services }: Pick<Call, "services">, progress: WatchProgress, after: number): () => string | undefined {
  let [reported, reportedMs] = [after, services.monotonicMs()];
  return () => {
    const { revision } = progress;
    if (revision === undefined || revision <= reported || services.monotonicMs() - reportedMs < PROGRESS_MS) return undefined;
    [reported, reportedMs] = [revision, services.monotonicMs()];
    return `: ${JSON.stringify({ events: [], revision })}\nid: ${revision}\n\n`;
  };
}
