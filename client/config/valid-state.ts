/**
 * Chooses the values of a configuration that a typed reader uses. They are the first of these that pass its check:
 * 1. the published state;
 * 2. that state with earlier values for the invalid keys, and for the keys that were changed together with them (invalid-keys.ts);
 * 3. the same for the invalid keys alone;
 * 4. a valid state with all later publications that keep it valid (valid-publications.ts).
 *
 * So a valid value never gives way to an older one because of a separate publication. A state that lacks a published key would use its
 * default, so it is chosen only with `allowsDefaults`.
 */
import { type QuorateError, errBadValue } from "../../core/errors.ts";
import type { ConfigSnapshot } from "../../core/recipes/config/config.ts";
import { differences } from "../../core/recipes/config/rollback.ts";
import { warnOnce } from "../warnings.ts";
import {
  ConfigHistory,
  type ConfigState,
  type KnownStates,
  type PublishedState,
  type SearchOptions,
  type TypedSource,
} from "./config-history.ts";
import { errInvalidConfig } from "./config-schema.ts";
import { type RepairedState, type Search, replaceInvalidValues } from "./invalid-keys.ts";
import { applyValidPublications, statesSinceValid } from "./valid-publications.ts";

const NO_VALID_STATE =
  "No earlier valid values are known: publish valid ones (a string of digits needs quotes), or delete a key to use its default";

/** A state that matches the schema. */
export interface ValidState<T> extends ConfigState {
  /** The output of the schema. */
  readonly values: T;
}

/** What a reader uses while one state is published. */
export interface StateChoice<T> {
  /** undefined: no valid state is available. */
  readonly state: ValidState<T> | undefined;
  /** Why the published state is not used. */
  readonly error: QuorateError | undefined;
  readonly published: PublishedState & Pick<ConfigSnapshot, "etag">;
  /** The earlier states on which this choice depends. */
  readonly history?: KnownStates;
}

interface ChoiceOptions<T> extends SearchOptions {
  /** The reader's last choice. */
  readonly previous: StateChoice<T> | undefined;
  /** Whether no state lies between that choice and the published state. */
  readonly isNext?: boolean;
  /** Whether a default may replace a published value. Default: false. */
  readonly allowsDefaults?: boolean;
}

/**
 * Chooses the state to use. Sends requests only for an invalid state that is new to the reader, and logs it once in each process.
 * @throws the errors of those requests
 */
export async function chooseState<T>(
  source: TypedSource<T>,
  { entries, revision, etag }: ConfigSnapshot,
  { previous, isNext = false, allowsDefaults = false, ...options }: ChoiceOptions<T>,
): Promise<StateChoice<T>> {
  const { name, check } = source;
  const checked = await check(entries);
  const published = { entries, revision, etag, issues: checked.issues ?? [] };
  // Rule 1.
  if (checked.issues === undefined) return { state: { entries, revision, values: checked.values }, error: undefined, published };
  if (previous?.error !== undefined && previous.published.etag === etag) return previous;

  const error = errInvalidConfig(name, checked.issues);
  const warn = (line: string): void => warnOnce(line, line + etag);
  // Before the search, which may time out.
  warn(error.message);

  // A store that was restored from a backup may reuse revisions.
  const isLater = previous !== undefined && previous.published.revision < revision;
  const known = new Map(isLater ? previous.history : []);
  if (isLater && isNext) known.set(revision - 1, { ...previous.published, revision: revision - 1 });
  const history = new ConfigHistory(source, published, { ...options, known });
  const unknownKeys = new Set(checked.issues.flatMap(({ key, isUnknownKey }) => (isUnknownKey ? key : [])));
  const isAllowed = (state: ConfigState): boolean =>
    allowsDefaults || [...entries.keys()].every((key) => state.entries.has(key) || unknownKeys.has(key));
  const inUse = previous?.state;
  const found = await findValidState(source, { check, history, inUse }, { isNext, isAllowed });
  // A schema that depends on the time or on another service may refuse even the state in use.
  const state = found ?? (inUse && isAllowed(inUse) ? inUse : undefined);
  if (found !== undefined) warn(`in the configuration ${JSON.stringify(name)}, ${describeReplacements(published, found)}`);
  const reported = state === undefined ? errBadValue(`${error.message}. ${NO_VALID_STATE}`, undefined, error.details) : error;
  return { state, error: reported, published, history: history.used };
}

/** Applies rules 2 to 4. */
async function findValidState<T>(
  { check }: TypedSource<T>,
  search: Search,
  { isNext, isAllowed }: { isNext: boolean; isAllowed: (state: ConfigState) => boolean },
): Promise<ValidState<T> | undefined> {
  const ifValid = async ({ entries, revision }: ConfigState): Promise<ValidState<T> | undefined> => {
    if (!isAllowed({ entries, revision })) return undefined;
    const checked = await check(entries);
    return checked.issues === undefined ? { entries, revision, values: checked.values } : undefined;
  };
  const repaired = await replaceInvalidValues(search);
  // Rule 2.
  const withCompanions = await ifValid({ entries: repaired.withCompanions, revision: repaired.revision });
  if (withCompanions) return withCompanions;
  // Rule 3.
  const withoutCompanions = await ifValid(repaired);
  if (withoutCompanions) return withoutCompanions;
  // Rule 4.
  const replayed = await replayPublications(search, repaired, isNext);
  return replayed && ifValid(replayed);
}

/** Where rule 4 begins. */
interface ReplayStart {
  readonly valid: ConfigState;
  /** The published state that `valid` stands for. Later changes are found by comparing with it. */
  readonly published: ConfigState;
  /** States that were published between that one and the current one, oldest first. */
  readonly between: readonly ConfigState[];
}

/** Starts from a valid state, and applies the later publications that keep it valid. @returns undefined if no valid state is known */
async function replayPublications(search: Search, repaired: RepairedState, isNext: boolean): Promise<ConfigState | undefined> {
  const start = await findReplayStart(search, repaired, isNext);
  if (start === undefined) return undefined;
  let { entries } = start.valid;
  let previous = start.published.entries;
  // The newest publication takes part as repaired, since its invalid values cannot be applied.
  for (const { entries: wanted } of [...start.between, repaired]) {
    entries = await applyValidPublications(search.check, entries, { previous, wanted });
    previous = wanted;
  }
  // Values of both remain, so the state is only known to be complete up to the older one.
  return { entries, revision: Math.min(start.valid.revision, repaired.revision) };
}

async function findReplayStart(search: Search, repaired: RepairedState, isNext: boolean): Promise<ReplayStart | undefined> {
  const { history, inUse } = search;
  // The reader has seen every earlier publication, so only the newest one is left to apply.
  if (isNext) {
    if (inUse === undefined) return undefined;
    const lastPublished = await history.stateAt(history.published.revision - 1);
    return { valid: inUse, published: lastPublished ?? inUse, between: [] };
  }
  // If an earlier value of an invalid key contradicts a valid one, a state from the history would take the valid one back.
  const mayUseHistory = !(await hasNewIssue(search, repaired));
  if (mayUseHistory) {
    const [lastValid, ...between] = await statesSinceValid(search);
    if (lastValid) return { valid: lastValid, published: lastValid, between };
  }
  return inUse && { valid: inUse, published: inUse, between: [] };
}

/** Whether the repair has caused an issue that the published state does not have. */
async function hasNewIssue({ check, history }: Search, repaired: RepairedState): Promise<boolean> {
  const publishedIssues = new Set(history.published.issues.map(({ message }) => message));
  const { issues = [] } = await check(repaired.entries);
  return issues.some(({ message }) => !publishedIssues.has(message));
}

/** Names keys only, because values may be secrets. */
function describeReplacements(published: ConfigState, used: ConfigState): string {
  const changes = differences(published, used);
  const earlier = changes.filter(({ value }) => value !== null).map(({ key }) => key);
  const defaults = changes.filter(({ value }) => value === null).map(({ key }) => key);
  const parts: string[] = [];
  if (earlier.length > 0) parts.push(`earlier values replace ${earlier.join(", ")}`);
  if (defaults.length > 0) parts.push(`defaults replace ${defaults.join(", ")}`);
  return parts.join("; ");
}
