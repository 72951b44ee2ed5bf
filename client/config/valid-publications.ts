/**
 * Handles issues that do not show which key is invalid: a rule such as `min <= max`, or a transform that throws. Starting from a valid
 * state, it applies each later publication that keeps the state valid.
 */
import {
  type ConfigEntries,
  type ConfigHistory,
  type ConfigState,
  type PublishedState,
  type Replacement,
  SEARCH_DEPTH_MAX,
  withReplacements,
} from "./config-history.ts";
import type { Search } from "./invalid-keys.ts";

/** Changes that are applied together or not at all. */
type Publication = readonly Replacement[];

/** The last valid state, followed by states between it and the published one. Empty if none is found since the one in use. */
export async function statesSinceValid({ history, inUse }: Search): Promise<ConfigState[]> {
  const states: ConfigState[] = [];
  // The history limits the number of states that are read.
  for (let state: PublishedState = history.published; ;) {
    const skipped: PublishedState[] = states.length < SEARCH_DEPTH_MAX ? [] : await skipUnrelatedChanges(history, state);
    const before: PublishedState | undefined = await history.stateAt((await history.lastChange(skipped[0] ?? state)) - 1);
    if (before === undefined || before.revision < (inUse?.revision ?? 0)) return [];
    states.unshift(before, ...skipped);
    if (before.issues.length === 0) return states;
    state = before;
  }
}

/** Searches the revisions of a state's entries for the one that caused its issues. @returns earlier states with those issues, oldest first */
async function skipUnrelatedChanges(history: ConfigHistory, from: PublishedState): Promise<PublishedState[]> {
  const messages = new Set(from.issues.map(({ message }) => message));
  const revisions = [...new Set(Array.from(from.entries.values(), ({ revision }) => revision))].toSorted((a, b) => b - a);
  const states: PublishedState[] = [];
  const addIfInvalid = async (revision: number): Promise<boolean> => {
    const state = await history.stateAt(revision);
    if (state === undefined || !state.issues.some(({ message }) => messages.has(message))) return false;
    states.unshift(state);
    return true;
  };
  let [low, high] = [0, revisions.length];
  while (low < high) {
    // The steps start small, because the same rule may also have been broken long ago.
    const at = Math.min(Math.max(0, 2 * low - 1), (low + high) >> 1);
    if (await addIfInvalid(revisions[at]! - 1)) low = at + 1;
    else high = at;
  }
  if (low < revisions.length) await addIfInvalid(revisions[low]!);
  return states;
}

/** Returns a valid state with as many of the wanted values as possible. `previous` was published before them. */
export async function applyValidPublications(
  check: Search["check"],
  valid: ConfigEntries,
  { previous, wanted }: { previous: ConfigEntries; wanted: ConfigEntries },
): Promise<ConfigEntries> {
  const isChange = ([key, entry]: Replacement): boolean => previous.get(key)?.value !== entry?.value;
  let entries = valid;
  /** Bisects, so that one invalid publication among thousands takes few checks. */
  const apply = async (publications: readonly Publication[]): Promise<void> => {
    if (publications.length === 0) return;
    const candidate = withReplacements(entries, publications.flat());
    if ((await check(candidate)).issues === undefined) entries = candidate;
    else if (publications.length > 1) {
      const half = publications.length >> 1;
      await apply(publications.slice(0, half));
      await apply(publications.slice(half));
    }
  };
  // A later publication can make an earlier one valid.
  for (let before; before !== entries;) {
    before = entries;
    await apply(publicationsBetween(entries, wanted));
    // A refused value that is only written again must not hold back the rest of its publication.
    const changes = publicationsBetween(entries, wanted).map((publication) => publication.filter(isChange));
    await apply(changes.filter((publication) => publication.length > 0));
    // A valid value of a refused publication must not give way to a default.
    await apply([...wanted].filter(([key]) => !entries.has(key)).map((added) => [added]));
  }
  return entries;
}

/** Oldest first. Deletions have no revision, so they come last, one by one. */
function publicationsBetween(from: ConfigEntries, to: ConfigEntries): Publication[] {
  const puts = new Map<number, Replacement[]>();
  for (const [key, entry] of to) {
    if (from.get(key)?.revision === entry.revision) continue;
    if (!puts.has(entry.revision)) puts.set(entry.revision, []);
    puts.get(entry.revision)!.push([key, entry]);
  }
  const deletions = [...from.keys()].filter((key) => !to.has(key)).map((key): Publication => [[key, undefined]]);
  return [...[...puts].toSorted(([a], [b]) => a - b).map(([, publication]) => publication), ...deletions];
}
