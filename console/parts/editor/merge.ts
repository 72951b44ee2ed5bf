/** Line-based three-way merge. Lines that the two edits changed differently are conflicts for the user to resolve. */
import { boundedDiff } from "./bounded-diff.ts";

/** Enough to replace about 1,700 lines on each side. */
const DIFF_BUDGET = 3_000_000;

/** A part of the merged text. */
export type Hunk =
  | { readonly lines: readonly string[] }
  /** A conflict. An empty side means that the lines were deleted. */
  | { readonly mine: readonly string[]; readonly theirs: readonly string[] };

export const isConflict = (hunk: Hunk): hunk is Extract<Hunk, { readonly mine: unknown }> => "mine" in hunk;

/** Lines [from, to) of the original text that were replaced. */
interface Change {
  readonly from: number;
  readonly to: number;
  readonly lines: readonly string[];
}

/** @param base the common ancestor @returns undefined if the texts are too different */
export function merge(base: string, mine: string, theirs: string): readonly Hunk[] | undefined {
  const lines = base.split("\n");
  const [own, other] = [mine, theirs].map((text) => changesOf(lines, text.split("\n")));
  if (own === undefined || other === undefined) return undefined;
  const hunks: Hunk[] = [];
  const [left, right] = [[...own], [...other]];
  let at = 0;
  while (left.length > 0 || right.length > 0) {
    const from = Math.min(left[0]?.from ?? Infinity, right[0]?.from ?? Infinity);
    const [a, b] = [[] as Change[], [] as Change[]];
    let to = from;
    // Adjacent or overlapping changes form one hunk.
    for (let isMore = true; isMore;) {
      isMore = false;
      for (const [all, taken] of [
        [left, a],
        [right, b],
      ] as const) {
        if (all[0] === undefined || all[0].from > to) continue;
        const next = all.shift()!;
        taken.push(next);
        to = Math.max(to, next.to);
        isMore = true;
      }
    }
    if (from > at) hunks.push({ lines: lines.slice(at, from) });
    at = to;
    const [before, after] = [a, b].map((changes) => applied(lines, from, to, changes)) as [string[], string[]];
    if (a.length === 0 || isSame(before, after)) hunks.push({ lines: after });
    else if (b.length === 0) hunks.push({ lines: before });
    else hunks.push({ mine: before, theirs: after });
  }
  if (at < lines.length) hunks.push({ lines: lines.slice(at) });
  return hunks;
}

function changesOf(base: readonly string[], edited: readonly string[]): Change[] | undefined {
  const parts = boundedDiff(base, edited, DIFF_BUDGET);
  if (parts === undefined) return undefined;
  const changes: Change[] = [];
  let at = 0;
  for (const { added, removed, value } of parts) {
    const last = changes.at(-1);
    if (removed) changes.push({ from: at, to: at + value.length, lines: [] });
    else if (added && last?.to === at && last.lines.length === 0) changes[changes.length - 1] = { ...last, lines: value };
    else if (added) changes.push({ from: at, to: at, lines: value });
    if (!added) at += value.length;
  }
  return changes;
}

const isSame = (a: readonly string[], b: readonly string[]): boolean => a.length === b.length && a.every((line, at) => line === b[at]);

/** Lines [from, to) of the original text with some changes. */
function applied(lines: readonly string[], from: number, to: number, changes: readonly Change[]): string[] {
  const result: string[] = [];
  let at = from;
  for (const change of changes) {
    result.push(...lines.slice(at, change.from), ...change.lines);
    at = change.to;
  }
  return [...result, ...lines.slice(at, to)];
}

export type Choice = "mine" | "theirs" | "both";

/** The merged text. @param choices for the conflicts, in their order */
export function mergedText(hunks: readonly Hunk[], choices: readonly Choice[]): string {
  let conflict = 0;
  return hunks
    .flatMap((hunk) => {
      if (!isConflict(hunk)) return hunk.lines;
      const choice = choices[conflict++];
      return choice === "both" ? [...hunk.theirs, ...hunk.mine] : hunk[choice ?? "mine"];
    })
    .join("\n");
}
