/**
 * Chooses for each long integer whether a schema gets a string or a number. It is a number if JavaScript prints the same digits, and
 * otherwise a string. It takes the other form if the schema refuses the first, or makes a wrong value of it.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { losesDigits, replaceLongIntegers } from "../../core/recipes/config/long-integers.ts";

/** The most integers that are tried one by one if an issue does not show which one it means. */
const SINGLE_TRIES_MAX = 32;

type Path = readonly string[];

export interface LongInteger {
  readonly digits: string;
  /** Its position in the stored value. */
  readonly offset: number;
  readonly path: Path;
}

/** The output of a schema, or the paths that it refuses. */
interface Outcome {
  readonly values?: unknown;
  readonly issues?: readonly { readonly path?: Path }[] | undefined;
}

/** Lists the long integers of a stored value. @param root the path of that value */
export function longIntegersIn(stored: Bytes, root: Path): LongInteger[] {
  const marked = replaceLongIntegers(stored, (digits, offset) => `{"digits":"${digits}","offset":${offset}}`);
  if (marked === stored) return [];
  const found: LongInteger[] = [];
  const queue: [unknown, unknown, Path][] = [[JSON.parse(utf8Decode(stored)), JSON.parse(utf8Decode(marked)), root]];
  for (const [plain, mark, path] of queue) {
    if (typeof mark !== "object" || mark === null) continue;
    if (typeof plain === "number") found.push({ ...(mark as Omit<LongInteger, "path">), path });
    else for (const [name, part] of Object.entries(mark)) queue.push([valueAt(plain, [name]), part, [...path, name]]);
  }
  return found;
}

/** Puts quotes around some integers of a stored value. */
export function withQuotes(stored: Bytes, integers: readonly LongInteger[]): Bytes {
  if (integers.length === 0) return stored;
  const offsets = new Set(integers.map(({ offset }) => offset));
  return replaceLongIntegers(stored, (digits, offset) => (offsets.has(offset) ? `"${digits}"` : digits));
}

/** Applies a schema with the forms that suit it. @returns its outcome, and the integers that a valid outcome has rounded */
export async function chooseIntegerForms<Result extends Outcome>(
  integers: readonly LongInteger[],
  apply: (isString: (integer: LongInteger) => boolean) => Promise<Result>,
): Promise<{ outcome: Result; rounded: LongInteger[] }> {
  let strings = new Set(integers.filter(wouldRound));
  let outcome: Result = await apply((integer) => strings.has(integer));
  if (integers.length === 0) return { outcome, rounded: [] };
  const hasFirstForm = (integer: LongInteger): boolean => strings.has(integer) === wouldRound(integer);
  const tryOtherForm = async (some: readonly LongInteger[], accepts: (next: Outcome) => boolean): Promise<boolean> => {
    if (some.length === 0) return false;
    const changed = new Set(strings);
    for (const integer of some) if (!changed.delete(integer)) changed.add(integer);
    const next: Result = await apply((integer) => changed.has(integer));
    if (!accepts(next)) return false;
    strings = changed;
    outcome = next;
    return true;
  };

  const refused = refusedPaths(outcome);
  const named = integers.filter(({ path }) => refused.has(JSON.stringify(path)));
  await tryOtherForm(named, () => true);
  // If both forms are refused, the issue of the number is more useful.
  const stillRefused = refusedPaths(outcome);
  await tryOtherForm(
    named.filter((integer) => strings.has(integer) && stillRefused.has(JSON.stringify(integer.path))),
    () => true,
  );

  // A union, a codec or a transform that throws refuses a whole object.
  const addsNoIssue = (next: Outcome): boolean => {
    const known = refusedPaths(outcome);
    return [...refusedPaths(next)].every((path) => known.has(path));
  };
  for (const parent of refusedPaths(outcome)) {
    const names = JSON.parse(parent) as Path;
    const within = integers
      .filter(({ path }) => path.length > names.length || names.length === 0)
      .filter(({ path }) => names.every((name, at) => name === path[at]))
      .filter(hasFirstForm);
    // A rule about the whole state is checked only when all keys are valid, so its issue may appear now.
    const solves = (next: Outcome): boolean => !refusedPaths(next).has(parent) && (names.length > 0 || addsNoIssue(next));
    for (const group of [within.filter((integer) => !wouldRound(integer)), within.filter(wouldRound), within]) {
      if (!(await tryOtherForm(group, solves))) continue;
      for (const integer of group.slice(0, SINGLE_TRIES_MAX)) await tryOtherForm([integer], addsNoIssue);
      break;
    }
  }
  if (outcome.issues !== undefined) return { outcome, rounded: [] };

  const parts = partsOf(outcome.values);
  const isMisread = (integer: LongInteger): boolean => {
    const givesNumber = typeof valueAt(outcome.values, integer.path) === "number";
    // That number may be the fallback for a refused string.
    if (strings.has(integer)) return givesNumber;
    const wrong = BigInt(Number(integer.digits));
    return !givesNumber && (parts.has(wrong) || parts.has(String(wrong)));
  };
  const misread = integers.filter(hasFirstForm).filter(isMisread);
  for (const group of [misread.filter(wouldRound), misread.filter((integer) => !wouldRound(integer))])
    await tryOtherForm(group, addsNoIssue);
  return { outcome, rounded: integers.filter((integer) => wouldRound(integer) && !strings.has(integer)) };
}

function wouldRound({ digits }: LongInteger): boolean {
  return losesDigits(digits);
}

/** As JSON. */
function refusedPaths({ issues = [] }: Outcome): Set<string> {
  return new Set(issues.map(({ path = [] }) => JSON.stringify(path)));
}

function valueAt(root: unknown, path: Path): unknown {
  return path.reduce<unknown>((value, name) => (value as Record<string, unknown> | undefined)?.[name], root);
}

/** Everything that an output contains, because a transform may have moved a value. */
function partsOf(output: unknown): Set<unknown> {
  const parts = new Set<unknown>([output]);
  for (const part of parts) {
    if (typeof part !== "object" || part === null) continue;
    const children: Iterable<unknown> = part instanceof Map || part instanceof Set ? part : Object.values(part);
    for (const child of children) parts.add(child);
  }
  return parts;
}
