/** Searches the history of a configuration backwards for a valid state. It needs only the permission to read the configuration. */
import type { QuorateError } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type ConfigSnapshot, configPrefix, readConfig } from "../../core/recipes/config/config.ts";
import { isHistoryGone } from "../../core/recipes/follow.ts";
import { keysUnder } from "../../core/recipes/requests.ts";
import { type RecipeRetryOptions, isCompacted } from "../../core/recipes/retry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import type { StandardSchema } from "../keys/values.ts";
import { type ConfigIssue, checkState } from "./config-schema.ts";

/** Each state takes a request, for which a request of the application may be waiting. */
const STATES_MAX = 16;
/** After this many states, changes of keys without an issue are skipped. They matter only to rules that span several keys. */
const SINGLE_STEPS_MAX = 4;
/** A watch does not report that it has found nothing, so it ends after this time. */
const DELETIONS_WAIT_MS = 500;

/** A state that matches the schema. */
export interface ValidState<T> extends Omit<ConfigSnapshot, "etag"> {
  /** The output of the schema. */
  readonly values: T;
}

/** Options of the requests of a search. */
export type SearchOptions = CallOptions & Pick<RecipeRetryOptions, "until">;

interface Search<T> {
  readonly namespace: string;
  readonly schema: StandardSchema<unknown, T>;
  /** The state to start from, which has these issues. */
  readonly invalid: ConfigSnapshot;
  readonly issues: readonly ConfigIssue[];
  /** Only later revisions are read. */
  readonly after: number;
}

/** Returns the last valid state before an invalid one; undefined if the history or the limit of the search ends first. */
export async function findValidState<T>(
  context: RecipeContext,
  search: Search<T>,
  options: SearchOptions,
): Promise<ValidState<T> | undefined> {
  let { invalid: state, issues } = search;
  let deletions: readonly number[] | undefined;
  for (let step = 0; step < STATES_MAX; step++) {
    // A deleted key leaves no revision in the state.
    const mayLackKey = issues.some(({ key }) => key === undefined || !state.entries.has(key));
    if (mayLackKey) deletions ??= await readDeletions(context, search, options);
    const isSuspect = (name: string): boolean => step < SINGLE_STEPS_MAX || issues.some(({ key }) => key === name || key === undefined);
    const puts = [...state.entries].filter(([name]) => isSuspect(name)).map(([, entry]) => entry.revision);
    const lastDeletion = deletions?.findLast((deletedAt) => deletedAt <= state.revision) ?? 0;
    const revision = puts.reduce((last, put) => Math.max(last, put), lastDeletion) - 1;
    if (revision <= search.after) return undefined;
    try {
      state = await readConfig(context, search.namespace, { ...options, revision });
    } catch (error) {
      if (isHistoryGone(error)) return undefined;
      throw error;
    }
    const checked = await checkState(search.schema, state.entries);
    if (checked.issues === undefined) return { ...state, values: checked.values };
    issues = checked.issues;
  }
  return undefined;
}

/** The revisions at which keys were deleted, oldest first. */
async function readDeletions(
  { host, store }: RecipeContext,
  { namespace, invalid, after }: Search<unknown>,
  { signal }: CallOptions,
): Promise<number[]> {
  const revisions: number[] = [];
  const scope = openScope(host, [signal], DELETIONS_WAIT_MS);
  const readAfter = async (known: number): Promise<void> => {
    if (known >= invalid.revision) return;
    const request = { ...keysUnder(configPrefix(namespace)), startRevision: known + 1, noPut: true, signal: scope.signal };
    try {
      for await (const { events, revision } of store.watch(request)) {
        for (const { kv } of events) revisions.push(kv.modRevision);
        if (revision >= invalid.revision) return;
      }
    } catch (error) {
      if (!isCompacted(error)) throw error;
      const oldest = Number((error as QuorateError).details["compactRevision"]);
      if (oldest > known) await readAfter(oldest);
    }
  };
  await readAfter(after).finally(() => scope.close());
  signal?.throwIfAborted();
  return revisions;
}
