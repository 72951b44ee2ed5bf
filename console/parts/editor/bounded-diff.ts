/**
 * Line diffs that give up after a fixed amount of work, so that the page stays responsive and every machine gets the same result.
 *
 * The library's `maxEditLength` would refuse cheap diffs: appending 50,000 lines takes less work than replacing 500.
 */
import { type ChangeObject, diffArrays, structuredPatch } from "diff";

/** Equal lines cost less than different ones, for which the algorithm also allocates a path. */
const EQUAL_COST = 0.25;
/** Low, because the preview is computed while the user types. Enough to replace about 1,200 lines. */
const PREVIEW_BUDGET = 1_500_000;
const CONTEXT_LINES = 3;

type Comparator = (a: string, b: string) => boolean;

class BudgetExceeded extends Error {}

function withBudget<Result>(budget: number, diff: (comparator: Comparator) => Result): Result | undefined {
  let cost = 0;
  const comparator: Comparator = (a, b) => {
    const isEqual = a === b;
    cost += isEqual ? EQUAL_COST : 1;
    if (cost > budget) throw new BudgetExceeded();
    return isEqual;
  };
  try {
    return diff(comparator);
  } catch (error) {
    if (error instanceof BudgetExceeded) return undefined;
    throw error;
  }
}

/**
 * Compares two lists of lines.
 * @param budget comparisons of different lines. Replacing all of n lines takes about n² of them
 * @returns undefined if the budget is exceeded
 */
export function boundedDiff(before: readonly string[], after: readonly string[], budget: number): ChangeObject<string[]>[] | undefined {
  return withBudget(budget, (comparator) => diffArrays([...before], [...after], { comparator }));
}

/**
 * The lines of a unified diff, with "…" between its hunks.
 * @returns undefined if the texts are too different
 */
export function diffPreview(before: string, after: string): string[] | undefined {
  const patch = withBudget(PREVIEW_BUDGET, (comparator) => {
    // The library documents `comparator` only for arrays. A test fails if patches stop using it.
    const options = { context: CONTEXT_LINES, comparator };
    return structuredPatch("", "", before, after, "", "", options);
  });
  return patch?.hunks.flatMap(({ lines }, at) => (at === 0 ? lines : ["…", ...lines]));
}
