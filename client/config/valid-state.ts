/**
 * Chooses the state of a configuration that a reader with a schema uses. It is the first of these that is valid:
 * 1. the published state;
 * 2. the last valid state in the store's history, so that an instance that has just started agrees with those that were running;
 * 3. the state that the reader has used so far;
 * 4. the published state, with defaults in place of the invalid values.
 *
 * An invalid state is logged once in each process.
 */
import type { QuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { ConfigSnapshot } from "../../core/recipes/config/config.ts";
import type { StandardSchema } from "../keys/values.ts";
import { warnOnce } from "../warnings.ts";
import { type ConfigIssue, checkState, errInvalidConfig } from "./config-schema.ts";
import { type SearchOptions, type ValidState, findValidState } from "./config-history.ts";

/** The revision of an empty store. A state that was never published has it, so that acknowledging it completes no rollout. */
const FIRST_REVISION = 1;

/** What a reader uses while one state is published. */
export interface StateChoice<T> {
  /** undefined: no valid state is available. */
  readonly state: ValidState<T> | undefined;
  /** Why the published state is not used. */
  readonly error: QuorateError | undefined;
  readonly issues: readonly ConfigIssue[];
  /** Of the published state. */
  readonly etag: string;
}

/** A configuration and its schema. */
export interface TypedSource<T> {
  readonly context: RecipeContext;
  readonly namespace: string;
  readonly schema: StandardSchema<unknown, T>;
}

interface ChoiceOptions<T> extends SearchOptions {
  /** The reader's last choice. */
  readonly previous: StateChoice<T> | undefined;
  /** Whether no state lies between that choice and the published state. */
  readonly isNext?: boolean;
  /** Whether defaults may replace invalid values. Default: true. */
  readonly allowsDefaults?: boolean;
}

/** Chooses the state to use. Sends requests only for an invalid state that is new to the reader. @throws the errors of those requests */
export async function chooseState<T>(
  { context, namespace, schema }: TypedSource<T>,
  published: ConfigSnapshot,
  { previous, isNext = false, allowsDefaults = true, ...options }: ChoiceOptions<T>,
): Promise<StateChoice<T>> {
  const { etag } = published;
  const checked = await checkState(schema, published.entries);
  if (checked.issues === undefined) return { state: { ...published, values: checked.values }, error: undefined, issues: [], etag };

  const { issues } = checked;
  const error = errInvalidConfig(namespace, issues);
  const warn = (line: string): void => warnOnce(line, line + etag);
  // Before the search, which may time out.
  warn(`${error.message}. Its last valid state applies, if there is one`);

  const hasSeenAll = isNext || previous?.etag === etag;
  const search = { namespace, schema, invalid: published, issues, after: previous?.state?.revision ?? 0 };
  const found = hasSeenAll ? undefined : await findValidState(context, search, options);
  let state = found ?? previous?.state;
  if (state === undefined && allowsDefaults) {
    state = await withDefaults(schema, published, issues);
    if (state) warn(`no valid state of the configuration ${JSON.stringify(namespace)} was found: defaults replace its invalid values`);
  }
  return { state, error, issues, etag };
}

async function withDefaults<T>(
  schema: StandardSchema<unknown, T>,
  published: ConfigSnapshot,
  issues: readonly ConfigIssue[],
): Promise<ValidState<T> | undefined> {
  const isInvalid = (name: string): boolean => issues.some(({ key }) => key === name || key === undefined);
  const entries = new Map([...published.entries].filter(([name]) => !isInvalid(name)));
  const checked = await checkState(schema, entries);
  return checked.issues === undefined ? { entries, values: checked.values, revision: FIRST_REVISION } : undefined;
}
