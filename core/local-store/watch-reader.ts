/** Reads the events of a watcher step by step, for sequential code such as locks, elections and recipes. */
import { errUserEmpty } from "../errors.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import type { KeyRange } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchEvent, Watcher } from "../store/watch/watcher.ts";

/** Maximum size of the events in one step. Further events follow in the next. */
const STEP_BYTES_MAX = 64 * 1024;

export interface ReaderOptions {
  readonly range: KeyRange;
  /** As in `WatchOptions`. */
  readonly startRevision: number;
  readonly noPut?: boolean;
  readonly noDelete?: boolean;
  readonly prevKv?: boolean;
}

/**
 * `events`: whole revisions in ascending order, all up to `revision`; empty if a long history was read so far without finding any. `keysSkipped`: see
 * `WatchTake`.
 * `closed`: after `close`. `lost`: the history has been compacted, so read the keys again. The last two are final.
 */
export type ReaderStep =
  | { readonly kind: "events"; readonly events: readonly WatchEvent[]; readonly revision: number; readonly keysSkipped?: number }
  | { readonly kind: "closed" }
  | { readonly kind: "lost"; readonly compactRevision: number };

export class WatchReader {
  readonly #watcher: Watcher;
  #wake: (() => void) | null = null;
  #end: Exclude<ReaderStep, { kind: "events" }> | null = null;
  readonly #auth: AuthView;
  readonly #wasEnabled: boolean;

  constructor(store: StoreView, { range, startRevision, noPut = false, noDelete = false, prevKv = false }: ReaderOptions) {
    this.#auth = store.auth;
    this.#wasEnabled = store.auth.enabled;
    const onReady = () => this.#wakeUp();
    this.#watcher = store.watch({ ...range, startRevision, noPut, noDelete, prevKv, onReady });
  }

  /**
   * Waits for the next step. Calls must not overlap. After a step without events, yield to other tasks first.
   * @throws QuorateError userEmpty if authentication was enabled after the watch began, so that it has no user
   */
  async next(): Promise<ReaderStep> {
    while (this.#end === null) {
      const taken = this.#watcher.take(STEP_BYTES_MAX);
      if (taken !== undefined && this.#auth.enabled && !this.#wasEnabled) {
        this.close();
        throw errUserEmpty();
      }
      if (taken === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
      else if (taken.kind === "events") return taken;
      else this.#end = { kind: "lost", compactRevision: taken.compactRevision };
    }
    return this.#end;
  }

  #wakeUp(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }

  /** Releases the watcher, and ends a pending `next`. */
  close(): void {
    this.#end ??= { kind: "closed" };
    this.#watcher.close();
    this.#wakeUp();
  }
}
