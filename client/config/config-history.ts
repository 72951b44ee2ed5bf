/**
 * Reads and checks earlier states of a configuration: from the store's history, which also has direct writes of the keys, and beyond that
 * from the last publications. It needs only the permission to read the configuration.
 */
import type { QuorateError } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type ConfigEntry, type ConfigSnapshot, configPrefix, keyIn, readStoredConfig } from "../../core/recipes/config/config.ts";
import { type KeptPublication, entriesAt, readPublications } from "../../core/recipes/config/publications.ts";
import { isHistoryGone } from "../../core/recipes/follow.ts";
import { keysUnder } from "../../core/recipes/requests.ts";
import { type RecipeRetryOptions, isCompacted } from "../../core/recipes/retry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import type { Checked, ConfigIssue } from "./config-schema.ts";

/** The most changes that a search examines one by one, because a request of the application may be waiting. So many are kept. */
export const SEARCH_DEPTH_MAX = 20;
/** The most states that are read for all invalid keys together. */
const STATES_MAX = 64;
/** A watch does not report that it has found nothing, so it ends after this time. */
const DELETIONS_WAIT_MS = 500;

export type ConfigEntries = ConfigSnapshot["entries"];

/** Stored values, which may come from several revisions. */
export interface ConfigState {
  readonly entries: ConfigEntries;
  /** They include every change up to this revision. */
  readonly revision: number;
}

/** A state that was published. It is valid if it has no issues. */
export interface PublishedState extends ConfigState {
  readonly issues: readonly ConfigIssue[];
}

/** A configuration, and what a reader requires of it. */
export interface TypedSource<T> {
  readonly context: RecipeContext;
  readonly name: string;
  readonly check: (entries: ConfigEntries) => Promise<Checked<T>>;
}

/** Options of the requests of a search. */
export type SearchOptions = CallOptions & Pick<RecipeRetryOptions, "until">;

/** States by revision. undefined: it is no longer known. */
export type KnownStates = ReadonlyMap<number, PublishedState | undefined>;

interface Deletion {
  readonly key: string;
  readonly revision: number;
}

/** The history before one published state. Its methods throw the errors of their requests. */
export class ConfigHistory {
  /** What the next search is likely to need again. */
  readonly used: Map<number, PublishedState | undefined> = new Map();
  readonly published: PublishedState;
  readonly #source: TypedSource<unknown>;
  readonly #known: KnownStates;
  readonly #options: SearchOptions;
  readonly #reads = new Map<number, Promise<PublishedState | undefined>>();
  #deletions: Promise<readonly Deletion[]> | undefined;
  #publications: Promise<readonly KeptPublication[]> | undefined;
  /** The history is known to lack the states up to this revision. */
  #lostRevision = 0;

  constructor(source: TypedSource<unknown>, published: PublishedState, { known, ...options }: SearchOptions & { known: KnownStates }) {
    this.#source = source;
    this.published = published;
    this.#known = new Map(known).set(published.revision, published);
    this.#options = options;
  }

  /** @returns undefined if the state is no longer known, or too many have been read */
  async stateAt(revision: number): Promise<PublishedState | undefined> {
    if (!this.#reads.has(revision)) {
      if (revision < 1 || this.#reads.size >= STATES_MAX) return undefined;
      this.#reads.set(revision, this.#read(revision));
    }
    const state = await this.#reads.get(revision);
    this.used.set(revision, state);
    return state;
  }

  /** The revision at which a key got its value in a state, or was deleted; 0 if that is unknown. */
  async lastChangeOf(key: string, state: ConfigState): Promise<number> {
    const put = state.entries.get(key)?.revision;
    return put ?? (await this.#deletionsUpTo(state)).findLast((deletion) => deletion.key === key)?.revision ?? 0;
  }

  /** The revision of the publication that led to a state; 0 if that is unknown. */
  async lastChange(state: ConfigState): Promise<number> {
    const changes = [...state.entries.values(), ...(await this.#deletionsUpTo(state))];
    return changes.reduce((last, { revision }) => Math.max(last, revision), 0);
  }

  async #read(revision: number): Promise<PublishedState | undefined> {
    if (this.#known.has(revision)) return this.#known.get(revision);
    const entries = (await this.#readStored(revision)) ?? entriesAt(revision, this.published, await this.#kept());
    return entries && { entries, revision, issues: (await this.#source.check(entries)).issues ?? [] };
  }

  async #readStored(revision: number): Promise<ConfigEntries | undefined> {
    if (revision <= this.#lostRevision) return undefined;
    const { context, name } = this.#source;
    try {
      return (await readStoredConfig(context, name, { ...this.#options, revision })).entries;
    } catch (error) {
      if (!isHistoryGone(error)) throw error;
      if (isCompacted(error)) this.#lostRevision = Math.max(this.#lostRevision, revision);
      return undefined;
    }
  }

  #kept(): Promise<readonly KeptPublication[]> {
    return (this.#publications ??= readPublications(this.#source.context, this.#source.name, this.#options));
  }

  /** A deleted key leaves no revision in a state. */
  async #deletionsUpTo(state: ConfigState): Promise<Deletion[]> {
    this.#deletions ??= readDeletions(this.#source, this.published.revision, { ...this.#options, kept: () => this.#kept() });
    return (await this.#deletions).filter(({ revision }) => revision <= state.revision);
  }
}

/** Oldest first. @param options.kept for those that have been compacted */
async function readDeletions(
  { context, name }: TypedSource<unknown>,
  upTo: number,
  { signal, kept }: CallOptions & { readonly kept: () => Promise<readonly KeptPublication[]> },
): Promise<Deletion[]> {
  const deletions: Deletion[] = [];
  const prefix = configPrefix(name);
  const scope = openScope(context.host, [signal], DELETIONS_WAIT_MS);
  let compactRevision = 0;
  const readAfter = async (known: number): Promise<void> => {
    if (known >= upTo) return;
    const request = { ...keysUnder(prefix), startRevision: known + 1, noPut: true, signal: scope.signal };
    try {
      for await (const { events, revision } of context.store.watch(request)) {
        for (const { kv } of events) {
          const key = keyIn(prefix, kv.key);
          if (key !== undefined) deletions.push({ key, revision: kv.modRevision });
        }
        if (revision >= upTo) return;
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
      compactRevision = Number((error as QuorateError).details["compactRevision"]);
      if (compactRevision > known) await readAfter(compactRevision);
    }
  };
  await readAfter(0).finally(() => scope.close());
  signal?.throwIfAborted();
  for (const { revision, changes } of compactRevision > 0 ? await kept() : []) {
    if (revision <= compactRevision) for (const [key, action] of changes) if (action === "delete") deletions.push({ key, revision });
  }
  return deletions.sort((a, b) => a.revision - b.revision);
}

/** The value to use for a key. undefined: it has none, so that its default applies. */
export type Replacement = readonly [key: string, entry: ConfigEntry | undefined];

/** Returns a copy with other values for some keys. */
export function withReplacements(entries: ConfigEntries, replacements: Iterable<Replacement>): ConfigEntries {
  const result = new Map(entries);
  for (const [key, entry] of replacements) {
    if (entry === undefined) result.delete(key);
    else result.set(key, entry);
  }
  return result;
}
