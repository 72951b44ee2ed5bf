/** Follows the changes of a configuration, and keeps local copies of it. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { AsOf, Host, RecipeContext } from "../client-port.ts";
import { type FollowOptions, follow } from "../follow.ts";
import { type Attempt, type StaleOptions, WatchSupervisor } from "../watch-supervisor.ts";
import { type Steps, inSlices } from "../../flow/steps.ts";
import { whenAborted } from "../when-aborted.ts";
import { logRejection } from "../callbacks.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { BINARY_VALUE, describeConfigKey, parseConfigValue } from "./values.ts";
import { overlay } from "../../overlay.ts";
import type { ConfigEntry } from "./publications.ts";
import { type ConfigSnapshot, configPrefix, entriesIn, keyIn, snapshotOf } from "./config.ts";

const FOLLOW_OPTIONS = ["signal", "after", "onFollowing"] as const;

/** The values of a configuration after a change. */
export interface ConfigStep extends ConfigSnapshot {
  /** Changed values by key, null if deleted; `reset`: the configuration was reloaded. */
  changes: ReadonlyMap<string, Bytes | null> | "reset";
}

/**
 * Yields a configuration, now and after each change. No change is skipped. If the history that it needs has been compacted, it yields a
 * `reset`. So it does if the store has lost its data, which is the only time that the revision decreases. Ends without an error when the
 * signal fires.
 */
export async function* subscribeConfig(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigStep, void, void> {
  refuseUnknown("subscribeConfig", options, [...FOLLOW_OPTIONS, "onInterrupted"]);
  const prefix = configPrefix(name);
  let entries: ReadonlyMap<string, ConfigEntry> = new Map();
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options)) {
    if (kvs !== null) {
      entries = await inSlices(context.host, kvs.length, entriesIn(prefix, kvs));
      if (!isKnown) yield { ...snapshotOf(entries, revision), changes: "reset" };
      continue;
    }
    const [next, changes] = await inSlices(context.host, entries.size + events.length, afterEvents(prefix, entries, events));
    entries = next;
    if (changes.size > 0) yield { ...snapshotOf(entries, revision), changes };
  }
}

/** @internal All values of a configuration, or those that one revision has changed. */
export interface ConfigDelta extends AsOf {
  /** Whether the configuration was reloaded, so that keys without an entry no longer exist. */
  readonly isReset: boolean;
  /** null: the key was deleted. */
  readonly entries: ReadonlyMap<string, ConfigEntry | null>;
}

/** @internal Like `subscribeConfig`, for a caller that keeps the state itself: the cost of a change does not grow with its size. */
export async function* subscribeDeltas(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigDelta, void, void> {
  refuseUnknown("subscribeConfig", options, FOLLOW_OPTIONS);
  const prefix = configPrefix(name);
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options)) {
    if (kvs !== null) {
      if (!isKnown) yield { revision, isReset: true, entries: await inSlices(context.host, kvs.length, entriesIn(prefix, kvs)) };
      continue;
    }
    const [written, changes] = await inSlices(context.host, events.length, afterEvents(prefix, new Map(), events));
    const entries = new Map(Array.from(changes.keys(), (key) => [key, written.get(key) ?? null]));
    if (entries.size > 0) yield { revision, isReset: false, entries };
  }
}

function* afterEvents(
  prefix: Bytes,
  before: ReadonlyMap<string, ConfigEntry>,
  events: readonly WatchEvent[],
): Steps<[entries: ReadonlyMap<string, ConfigEntry>, changes: ReadonlyMap<string, Bytes | null>]> {
  const entries = new Map(before);
  const changes = new Map<string, Bytes | null>();
  for (const { type, kv } of events) {
    yield;
    const key = keyIn(prefix, kv.key);
    if (key === undefined) continue;
    changes.set(key, type === "put" ? kv.value : null);
    if (type === "put") entries.set(key, { value: kv.value, revision: kv.modRevision });
    else entries.delete(key);
  }
  return [entries, changes];
}

/** Like `subscribeConfig`, but skips states that are outdated. Ends without an error when the signal fires. */
export async function* newestConfig(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigSnapshot, void, void> {
  refuseUnknown("newestConfig", options, FOLLOW_OPTIONS);
  const { signal, after } = options;
  const onFollowing = (isFollowing: boolean): void => logRejection(context.host, "onFollowing", options.onFollowing?.(isFollowing));
  // Its errors are thrown, so they need not be logged.
  const host = overlay(context.host, { log: () => {} });
  const all = new NearConfig({ store: context.store, host }, name, { signal, after, onFollowing });
  try {
    for (let last = -1; ;) {
      const next = await all.until((revision) => revision !== last);
      if (next === undefined) return;
      last = next.revision;
      yield next;
    }
  } finally {
    all.close();
  }
}

/**
 * Runs before a state becomes the current one of a copy. Its error counts as one of the subscription.
 * @returns the entries that `get` uses instead, if some values are bad
 */
type PrepareState = (step: ConfigStep, signal: AbortSignal) => Promise<ConfigSnapshot["entries"] | void>;

/**
 * A local copy of a configuration, kept up to date. It goes back to an earlier state only if the store has lost its data, and serves the
 * last one during an outage. If the host stops the subscription, as a Worker does at the end of a request, the next use restarts it.
 */
export class NearConfig {
  readonly #host: Host;
  readonly #name: string;
  readonly #following: WatchSupervisor;
  #current: ConfigSnapshot | undefined;
  /** Set while some of the current values are bad. */
  #validEntries: ConfigSnapshot["entries"] | undefined;
  /** Revision of the last state before the store lost its data. */
  #lostRevision: number | undefined;
  #isClosed = false;

  /** Creates a local copy of a configuration and starts to watch it. */
  constructor(context: RecipeContext, name: string, options?: FollowOptions & StaleOptions);
  /** @internal */
  constructor(context: RecipeContext, name: string, options: FollowOptions & StaleOptions, prepare: PrepareState);
  constructor(context: RecipeContext, name: string, options: FollowOptions & StaleOptions = {}, prepare?: PrepareState) {
    refuseUnknown("NearConfig", options, [...FOLLOW_OPTIONS, "onStale"]);
    const { signal, after, onFollowing: listener } = options;
    this.#host = context.host;
    this.#name = name;
    this.#following = new WatchSupervisor(context.host, `the copy of the configuration ${JSON.stringify(name)}`, (attempt) => {
      const onFollowing = (isFollowing: boolean): void => {
        attempt.onFollowing(isFollowing);
        logRejection(context.host, "onFollowing", listener?.(isFollowing));
      };
      const request = { ...attempt, onFollowing, after: this.#current === undefined ? after : undefined };
      return this.#follow(subscribeConfig(context, name, request), attempt, prepare);
    });
    this.#following.reportTo(options.onStale);
    whenAborted(signal, () => this.close());
  }

  /**
   * Resolves when a state is available. If the host has stopped the subscription, also waits up to a second for the current one. Rejects
   * if the store refuses the subscription before the first state, and after about a minute at an address that has never responded.
   */
  get ready(): Promise<void> {
    return this.#following.untilAvailable(() => {
      if (this.#isClosed || this.#current !== undefined) return true;
      if (this.#following.failure) throw this.#following.failure.error;
      return false;
    });
  }

  /** Whether the state may be outdated because the watch is interrupted, or the codec refuses a value. The copy recovers by itself. */
  get stale(): boolean {
    return this.#following.isStale;
  }

  /** undefined until the first state has arrived. */
  get current(): ConfigSnapshot | undefined {
    this.#following.revive();
    return this.#current;
  }

  /** Returns a value: parsed if it is JSON, and otherwise as text. undefined if there is none, or if it is binary, which is logged. */
  get(key: string): unknown {
    const { current } = this;
    const entry = (this.#validEntries ?? current?.entries)?.get(key);
    if (entry === undefined) return undefined;
    const value = parseConfigValue(entry.value);
    if (value === undefined) {
      const source = describeConfigKey(this.#name, key);
      this.#host.warn?.(`ignoring ${source}: ${BINARY_VALUE}`, source);
    }
    return value;
  }

  /** Waits for a newer state; undefined if the copy is closed. @throws the error with which the store refuses the subscription */
  newerThan(revision: number): Promise<ConfigSnapshot | undefined> {
    return this.until((now) => now > revision || (revision === this.#lostRevision && now < revision));
  }

  /** @internal Like `newerThan`, for any condition on the revision. */
  async until(isWanted: (revision: number) => boolean): Promise<ConfigSnapshot | undefined> {
    for (;;) {
      const { current } = this;
      if (current !== undefined && isWanted(current.revision)) return current;
      if (this.#isClosed) return undefined;
      if (this.#following.failure) throw this.#following.failure.error;
      await this.#following.untilChange();
    }
  }

  /** Stops watching the configuration. */
  close(): void {
    this.#following.close();
    this.#isClosed = true;
    this.#following.changed();
  }

  async #follow(steps: AsyncIterable<ConfigStep>, { signal }: Attempt, prepare: PrepareState | undefined): Promise<void> {
    for await (const step of steps) {
      if (signal.aborted) return;
      const validEntries = await prepare?.(step, signal);
      if (signal.aborted) return;
      this.#validEntries = validEntries ?? undefined;
      // States are read linearizably, so a member that lags cannot cause this.
      if (this.#current !== undefined && step.revision < this.#current.revision) this.#lostRevision = this.#current.revision;
      this.#current = step;
      this.#following.arrived(this.#validEntries !== undefined);
    }
  }
}
