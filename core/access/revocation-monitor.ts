/** Tells open streams and waiting calls that their scoped token was revoked, so that they end without waiting for their next event. */
import type { OnRevoked } from "../replica/member.ts";
import { REVOCATION_LIST } from "../store/revocation-list.ts";
import type { StoreView } from "../store/store-view.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { type TokenRef, hasPasswordEnded, isTokenRevoked, pathInEntry, pathOf } from "./revoked-tokens.ts";
import { GENERATIONS_PREFIX } from "./token-generations.ts";

interface Subscribers {
  readonly token: TokenRef;
  readonly user: string;
  readonly listeners: Set<() => void>;
}

const TAKE_BYTES_MAX = 64 * 1024;

export class RevocationMonitor {
  readonly #store: () => StoreView;
  /** By `pathOf` their token. */
  readonly #tokens = new Map<string, Subscribers>();
  /** Paths of tokens that may have been revoked; `all` if any may. */
  #suspects: Set<string> | "all" = new Set();
  /** Follows the revocation list while there are listeners. */
  #watcher: Watcher | undefined;
  #isScheduled = false;

  constructor(store: () => StoreView) {
    this.#store = store;
  }

  /** Returns the function that adds listeners for a token. */
  of(token: TokenRef, user: string): OnRevoked {
    return (given) => {
      const path = pathOf(token);
      const listener = (): void => given(); // the same function may be added twice
      const subscribers = this.#tokens.get(path) ?? { token, user, listeners: new Set() };
      this.#tokens.set(path, subscribers);
      subscribers.listeners.add(listener);
      this.#watcher ??= this.#watch();
      if (subscribers.listeners.size === 1) this.#suspect(path); // it may have been revoked since its request was checked
      return () => {
        subscribers.listeners.delete(listener);
        if (subscribers.listeners.size === 0 && this.#tokens.get(path) === subscribers) this.#forget(path);
      };
    };
  }

  /** Call this when the signing key or the whole state was replaced. */
  checkAll(): void {
    this.#suspects = "all";
    this.#schedule();
  }

  #suspect(path: string): void {
    if (this.#suspects !== "all") this.#suspects.add(path);
    this.#schedule();
  }

  #suspectWithDescendants(revoked: string): void {
    for (const path of this.#tokens.keys()) if (path.startsWith(revoked)) this.#suspect(path);
  }

  #watch(): Watcher {
    const filters = { noPut: false, noDelete: true, prevKv: false };
    // Brief, so that the limit of watches does not refuse it.
    return this.#store().watch({ ...REVOCATION_LIST, ...filters, startRevision: 0, isBrief: true, onReady: () => this.#schedule() });
  }

  #forget(path: string): void {
    this.#tokens.delete(path);
    if (this.#tokens.size > 0) return;
    this.#watcher?.close();
    this.#watcher = undefined;
  }

  /** Listeners must not run while the state machine applies a command. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void Promise.resolve().then(() => this.#check());
  }

  #check(): void {
    this.#readChanges();
    const paths = this.#suspects === "all" ? [...this.#tokens.keys()] : this.#suspects;
    [this.#suspects, this.#isScheduled] = [new Set(), false];
    for (const path of paths) {
      const subscribers = this.#tokens.get(path);
      if (subscribers === undefined) continue;
      const { token, user } = subscribers;
      if (!isTokenRevoked(this.#store(), token, user) && !hasPasswordEnded(this.#store(), token, user)) continue;
      this.#forget(path);
      for (const listener of subscribers.listeners) listener();
    }
  }

  #readChanges(): void {
    for (let taken; (taken = this.#watcher?.take(TAKE_BYTES_MAX)) !== undefined;) {
      if (taken.kind === "compacted") [this.#suspects, this.#watcher] = ["all", this.#watch()];
      else if (taken.events.some(({ kv }) => kv.key.startsWith(GENERATIONS_PREFIX))) this.#suspects = "all";
      else for (const { kv } of taken.events) this.#suspectWithDescendants(pathInEntry(kv.key));
    }
  }
}
