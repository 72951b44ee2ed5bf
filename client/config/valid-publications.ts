/**
 * Handles issues that do not show which key is invalid: a rule such as `min <= max`, or a transform that throws. Starting from a valid
 * state, it applies each later publication that keeps the state valid.
 */
import {
  type ConfigEntries,
  type ConfigState,
  type PublishedState,
  type Replacement,
  SEARCH_DEPTH_MAX,
  withReplacements,
} from "./config-history.ts";
import type { Search } from "./invalid-keys.ts";

/** Changes that are applied together or not at all. */
type Publication = readonly Replacement[];

/** The last valid state, followed by the states between it and the published one. Empty if none is found since the one in use. */
export async function statesSinceValid({ history, inUse }: Search): Promise<ConfigState[]> {
  const states: ConfigState[] = [];
  let state: PublishedState | undefined = history.published;
  while (states.length < SEARCH_DEPTH_MAX) {
    state = await history.stateAt((await history.lastChange(state)) - 1);
    if (state === undefined || state.revision < (inUse?.revision ?? 0)) break;
    states.unshift(state);
    if (state.issues.length === 0) return states;
  }
  return [];
}

/** Returns a valid state with as many of the wanted values as possible. */
export async function applyValidPublications(check: Search["check"], valid: ConfigEntries, wanted: ConfigEntries): Promise<ConfigEntries> {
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
