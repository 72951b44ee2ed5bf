/**
 * Chooses whether a schema gets an integer beyond 2^53 as a number or a string. Most are strings already, because they would be rounded.
 * But about one ID in a hundred prints the same digits as a number, and is read as one. It becomes a string too if the schema refuses the
 * number, or makes another bigint of it.
 */

/** The most integers that are tried one by one if an issue does not show which one it means. */
const SINGLE_TRIES_MAX = 32;
/** From here on, numbers are printed with an exponent. */
const EXPONENT_FROM = 1e21;

type Path = readonly string[];
type Fields = Record<string, unknown>;

interface LongInteger {
  readonly value: number;
  readonly path: Path;
}

/** The output of a schema, or the paths that it refuses. */
interface Outcome {
  readonly values?: unknown;
  readonly issues?: readonly { readonly path?: Path }[] | undefined;
}

/**
 * Applies a schema with the forms that suit it.
 * @param read returns a new copy of the input, because a transform may modify its argument
 */
export async function chooseIntegerForms<Result extends Outcome>(
  read: () => unknown,
  apply: (input: unknown) => Promise<Result>,
): Promise<Result> {
  const input = read();
  const integers = longIntegersIn(input);
  let outcome: Result = await apply(input);
  if (integers.length === 0) return outcome;
  let strings = new Set<LongInteger>();
  const tryOtherForm = async (some: readonly LongInteger[], accepts: (next: Outcome) => boolean): Promise<boolean> => {
    if (some.length === 0) return false;
    const changed = new Set(strings);
    for (const integer of some) if (!changed.delete(integer)) changed.add(integer);
    const next: Result = await apply(withStrings(read(), changed));
    if (!accepts(next)) return false;
    strings = changed;
    outcome = next;
    return true;
  };
  const refusedOf = (some: readonly LongInteger[]): LongInteger[] => {
    const refused = refusedPaths(outcome);
    return some.filter(({ path }) => refused.has(JSON.stringify(path)));
  };

  const named = refusedOf(integers);
  await tryOtherForm(named, () => true);
  // If both forms are refused, the issue of the number is more useful.
  await tryOtherForm(refusedOf(named), () => true);

  // A union, a codec or a transform that throws refuses a whole object.
  const addsNoIssue = (next: Outcome): boolean => {
    const known = refusedPaths(outcome);
    return [...refusedPaths(next)].every((path) => known.has(path));
  };
  for (const parent of refusedPaths(outcome)) {
    const names = JSON.parse(parent) as Path;
    const within = integers
      .filter(({ path }) => path.length > names.length && names.every((name, at) => name === path[at]))
      .filter((integer) => !strings.has(integer));
    // A rule about the whole state is checked only when all keys are valid, so its issue may appear now.
    const solves = (next: Outcome): boolean => !refusedPaths(next).has(parent) && (names.length > 0 || addsNoIssue(next));
    if (!(await tryOtherForm(within, solves))) continue;
    for (const integer of within.slice(0, SINGLE_TRIES_MAX)) await tryOtherForm([integer], addsNoIssue);
  }
  if (outcome.issues !== undefined) return outcome;

  const parts = partsOf(outcome.values);
  const isMisread = ({ value, path }: LongInteger): boolean => {
    const wrong = BigInt(value);
    if (String(wrong) === String(value) || typeof valueAt(outcome.values, path) === "number") return false;
    return parts.has(wrong) || parts.has(String(wrong));
  };
  await tryOtherForm(
    integers.filter((integer) => !strings.has(integer) && isMisread(integer)),
    addsNoIssue,
  );
  return outcome;
}

function longIntegersIn(input: unknown): LongInteger[] {
  type Part = { readonly value: unknown; readonly name?: string; readonly parent?: Part };
  const found: LongInteger[] = [];
  const queue: Part[] = [{ value: input }];
  for (const part of queue) {
    const { value } = part;
    if (isLongInteger(value)) {
      const path: string[] = [];
      for (let at = part; at.parent !== undefined; at = at.parent) path.push(at.name!);
      found.push({ value, path: path.reverse() });
    } else if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value)) {
      for (const [name, inner] of Object.entries(value as Fields))
        if (typeof inner === "object" || isLongInteger(inner)) queue.push({ value: inner, name, parent: part });
    }
  }
  return found;
}

function isLongInteger(value: unknown): value is number {
  return typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < EXPONENT_FROM;
}

function withStrings(input: unknown, integers: Iterable<LongInteger>): unknown {
  for (const { value, path } of integers) {
    if (path.length === 0) return String(value);
    (valueAt(input, path.slice(0, -1)) as Fields)[path.at(-1)!] = String(value);
  }
  return input;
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
