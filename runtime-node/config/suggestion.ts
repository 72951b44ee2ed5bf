/** Finds the name that was probably meant. */
import { distance } from "fastest-levenshtein";

const EDITS_MAX = 3;
/** Keeps a short word from being near to every other short word. */
const LETTERS_PER_EDIT = 3;
/** Endings that people leave out. */
const ENDING = /[-_](?:file|urls)$/i;

const lettersOf = (name: string): string => name.split("").toSorted().join("");

/** The nearest of the names, or undefined if none is near. Never the typed name itself. */
export function suggestionFor(typed: string, names: readonly string[]): string | undefined {
  const editsMax = Math.min(EDITS_MAX, Math.floor(typed.length / LETTERS_PER_EDIT));
  const isNear = (name: string): boolean => {
    const edits = distance(typed, name);
    const hasSwappedLetters = edits === 2 && lettersOf(name) === lettersOf(typed);
    return edits <= editsMax || hasSwappedLetters || name.replace(ENDING, "") === typed;
  };
  const near = names.filter((name) => name !== typed && isNear(name));
  return near.toSorted((a, b) => distance(typed, a) - distance(typed, b))[0];
}

/** The end of a message about an unknown name. */
export const didYouMean = (meant: string | undefined): string => (meant === undefined ? "" : `; did you mean ${meant}?`);
