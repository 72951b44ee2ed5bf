/**
 * Replaces each invalid value by the last valid one of its key. The store's history is preferred to what the reader has used so far, so
 * that an instance that has just started agrees with those that were running.
 */
import {
  type ConfigEntries,
  type ConfigHistory,
  type ConfigState,
  type PublishedState,
  type Replacement,
  SEARCH_DEPTH_MAX,
  type TypedSource,
  withReplacements,
} from "./config-history.ts";
import type { ConfigIssue } from "./config-schema.ts";

/** An empty store. Acknowledging its revision completes no rollout. */
const DEFAULTS: ConfigState = { entries: /* @__PURE__ */ new Map(), revision: 1 };

/** How many publications that repeat an invalid value a search passes, in addition to its depth. */
const REWRITES_MAX = 32;

/** What a search for valid values starts from. */
export interface Search {
  readonly check: TypedSource<unknown>["check"];
  readonly history: ConfigHistory;
  /** The valid state that the reader has used so far. */
  readonly inUse: ConfigState | undefined;
}

/** The published state with other values for its invalid keys. It may still break a rule that spans several keys. */
export interface RepairedState extends ConfigState {
  /** The same, but the keys that were changed together with an invalid one have their previous values too. */
  readonly withCompanions: ConfigEntries;
}

/** Replaces the invalid values of the published state, as far as valid ones are known. */
export async function replaceInvalidValues(search: Search): Promise<RepairedState> {
  const { history, inUse } = search;
  const { published } = history;
  const keys = await findInvalidKeys(search);
  const pastStates = await Promise.all(keys.map((key) => findLastValid(history, key)));
  const replacements: Replacement[] = [];
  let { revision } = published;
  for (const [at, key] of keys.entries()) {
    const past = pastStates[at];
    // The history may be incomplete: see `DELETIONS_WAIT_MS`.
    const isOutdated = past !== undefined && past.revision < (inUse?.entries.get(key)?.revision ?? 0);
    const donor = (isOutdated ? inUse : past) ?? inUse ?? DEFAULTS;
    replacements.push([key, donor.entries.get(key)]);
    revision = Math.min(revision, donor.revision);
  }
  const entries = withReplacements(published.entries, replacements);
  return { entries, revision, withCompanions: withReplacements(entries, await findCompanions(search, keys)) };
}

/** A rule that spans several keys may name one whose value is valid. Such a key is left out. */
async function findInvalidKeys({ check, history }: Search): Promise<string[]> {
  const { entries, issues } = history.published;
  const named = new Set(issues.flatMap(({ key }) => key ?? []));
  const withoutOthers = await check(new Map([...entries].filter(([key]) => named.has(key))));
  const isInvalid = async (key: string): Promise<boolean> => {
    const whenPublished = await history.stateAt(entries.get(key)?.revision ?? 0);
    return hasIssue(whenPublished ?? withoutOthers, key);
  };
  const verdicts = await Promise.all([...named].map(isInvalid));
  return [...named].filter((_, at) => verdicts[at]);
}

/** The last state in which a key had no issue. */
async function findLastValid(history: ConfigHistory, key: string): Promise<PublishedState | undefined> {
  let state: PublishedState = history.published;
  for (let depth = 0, rewrites = 0; depth < SEARCH_DEPTH_MAX;) {
    const before: PublishedState | undefined = await history.stateAt((await history.lastChangeOf(key, state)) - 1);
    if (before === undefined || !hasIssue(before, key)) return before;
    if (isStillInvalid(key, before, state) && rewrites < REWRITES_MAX) rewrites++;
    else depth++;
    state = before;
  }
  return undefined;
}

/** The previous values of the keys that were changed together with invalid ones: a new host should not be used with the old port. */
async function findCompanions({ history, inUse }: Search, invalidKeys: readonly string[]): Promise<Replacement[]> {
  const { published } = history;
  const isInvalidPublication = async (revision: number, state: PublishedState): Promise<boolean> => {
    for (const key of invalidKeys) {
      if ((await history.lastChangeOf(key, state)) !== revision || !hasIssue(state, key)) continue;
      const before = await history.stateAt(revision - 1);
      if (before === undefined || !isStillInvalid(key, before, state)) return true;
    }
    return false;
  };
  const revisions = new Set(await Promise.all(invalidKeys.map((key) => history.lastChangeOf(key, published))));
  for (const revision of revisions) {
    if (!(await isInvalidPublication(revision, published))) revisions.delete(revision);
  }
  const companions: Replacement[] = [];
  for (const [key, { revision, value }] of published.entries) {
    const isApplied = inUse?.entries.get(key)?.value === value;
    if (!revisions.has(revision) || isApplied || hasIssue(published, key)) continue;
    // An attempt to correct the publication may have been invalid too.
    for (let changedAt = revision; ;) {
      const before = await history.stateAt(changedAt - 1);
      const entry = before?.entries.get(key);
      if (before === undefined || entry === undefined || hasIssue(before, key)) break;
      if (!(await isInvalidPublication(entry.revision, before))) {
        companions.push([key, entry]);
        break;
      }
      changedAt = entry.revision;
    }
  }
  return companions;
}

/** Whether a key has the same invalid value as before. Writing it again is not a change. */
function isStillInvalid(key: string, before: PublishedState, after: ConfigState): boolean {
  return hasIssue(before, key) && before.entries.get(key)?.value === after.entries.get(key)?.value;
}

function hasIssue({ issues = [] }: { readonly issues?: readonly ConfigIssue[] | undefined }, key: string): boolean {
  return issues.some((issue) => issue.key === key);
}
