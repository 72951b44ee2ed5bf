/**
 * Rechecks a watch's read permission. A watch can last for days, during which its user can lose a role, or its scoped token can expire or
 * be revoked. An unscoped token may expire, as in etcd: it only had to prove who opened the watch.
 */
import type { AuthView } from "../store/auth/auth-store.ts";
import type { KeyRange } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchOptions, Watcher } from "../store/watch/watcher.ts";
import { type Caller, nameOf } from "./caller.ts";

export class WatchPermission {
  readonly #auth: AuthView;
  readonly #caller: Caller;
  /** Auth revision at the last check; 0 while authentication is off. */
  #known: number;

  /** @param caller a caller whose read permission has just been checked */
  constructor(auth: AuthView, caller: Caller) {
    this.#auth = auth;
    this.#caller = caller;
    this.#known = this.#now();
  }

  #now(): number {
    return this.#auth.enabled ? this.#auth.revision : 0;
  }

  /** Whether anything changed since the last call that could make `check` fail. Cheap enough for every batch of events. */
  needsRecheck(): boolean {
    const now = this.#now();
    const isSame = now === this.#known && this.#caller.isCurrent?.() !== false;
    this.#known = now;
    return !isSame;
  }

  /** @throws QuorateError invalidAuthToken, userEmpty, permissionDenied */
  check(range: KeyRange): void {
    this.#auth.checkRange(nameOf(this.#caller), "read", range);
  }

  /** Like `check`, but returns a boolean. */
  covers(range: KeyRange): boolean {
    try {
      this.check(range);
      return true;
    } catch {
      return false;
    }
  }
}

/**
 * Opens a watch that closes as compacted when its permission is lost. The client's next read or watch then gets the real error.
 * @param caller a caller whose read permission has just been checked
 */
export function watchWhilePermitted(store: StoreView, caller: Caller, options: WatchOptions): Watcher {
  const permission = new WatchPermission(store.auth, caller);
  const watcher = store.watch(options);
  const unsubscribe = caller.onRevoked?.(options.onReady);
  const close = (): void => {
    unsubscribe?.();
    watcher.close();
  };
  return {
    take: (bytesMax) => {
      if (!permission.needsRecheck() || permission.covers(options)) return watcher.take(bytesMax);
      close();
      return { kind: "compacted", compactRevision: store.revision };
    },
    isSynced: () => watcher.isSynced(),
    close,
  };
}
