/**
 * Updates a value whose schema transforms it. The store has the input of the schema, but an update starts from its output. Written back as it
 * is, `{ ...read, name }` would have every other field transformed once more. So the parts that the update has left as they were read keep
 * their stored form, and only the others count as new input.
 *
 *     stored { euros: 5, name: "a" }  →  read { euros: 500, name: "a" }  →  updated { euros: 500, name: "b" }  →  { euros: 5, name: "b" }
 */

type Fields = Readonly<Record<string, unknown>>;

/** A part of the value that the update left unchanged. */
interface Unchanged {
  readonly path: readonly string[];
  readonly value: unknown;
}

/**
 * Returns the input to store for an updated value.
 * @param stored returns a new copy of the stored input, because a transform may modify its argument
 * @param parse returns the output of the schema, and rejects if the input does not match
 */
export async function inputForUpdate(
  updated: unknown,
  stored: () => unknown,
  parse: (input: unknown) => Promise<unknown>,
): Promise<unknown> {
  const [before, read] = [stored(), await parse(stored())];
  if (isEqual(before, read)) return updated;
  const unchanged: Unchanged[] = [];
  const restored = restore(updated, read, before, [], unchanged);
  const preservedBy = async (input: unknown): Promise<number> => {
    try {
      const output = await parse(JSON.parse(JSON.stringify(input)));
      return unchanged.filter(({ path, value }) => isEqual(partAt(output, path), value)).length;
    } catch {
      return -1; // encoding reports the error
    }
  };
  // A transform may reorder or combine parts, so that those of input and output do not correspond. Reading both back shows that.
  const [asRestored, asUpdated] = [await preservedBy(restored), await preservedBy(updated)];
  const isInput = await parse(updated).then(
    () => true,
    () => false,
  );
  return asRestored > asUpdated || !isInput ? restored : updated;
}

/** Replaces the unchanged parts by their stored form, and adds them to `unchanged`. */
function restore(updated: unknown, read: unknown, stored: unknown, path: readonly string[], unchanged: Unchanged[]): unknown {
  if (isEqual(updated, read)) {
    unchanged.push({ path, value: read });
    return stored;
  }
  if (Array.isArray(updated) && Array.isArray(read) && Array.isArray(stored) && read.length === stored.length) {
    return sourcesOf(updated, read).map((from, at): unknown =>
      from < 0 ? updated[at] : restore(updated[at], read[from], stored[from], [...path, `${at}`], unchanged),
    );
  }
  if (!isRecord(updated) || !isRecord(read) || !isRecord(stored)) return updated;
  return Object.fromEntries(
    Object.entries(updated).map(([name, value]) => [
      name,
      Object.hasOwn(read, name) ? restore(value, read[name], stored[name], [...path, name], unchanged) : value,
    ]),
  );
}

/** For each updated element, its index in the array that was read; -1 if it is new. Elements may have moved or changed in place. */
function sourcesOf(updated: readonly unknown[], read: readonly unknown[]): number[] {
  const indexes = new Map(read.map((element, at) => [fingerprint(element), at]));
  const equal = updated.map((element) => indexes.get(fingerprint(element)));
  const matched = new Set(equal);
  return equal.map((from, at) => from ?? (at < read.length && !matched.has(at) ? at : -1));
}

function partAt(value: unknown, path: readonly string[]): unknown {
  return path.reduce((part, name) => (part as Fields | undefined)?.[name], value);
}

function isRecord(value: unknown): value is Fields {
  return Object.prototype.toString.call(value) === "[object Object]" && !("toJSON" in (value as object));
}

function isEqual(one: unknown, other: unknown): boolean {
  return fingerprint(one) === fingerprint(other);
}

/** A string that is the same for equal values, including the types that transforms commonly return. */
function fingerprint(value: unknown): string {
  if (typeof value !== "object" || value === null) return typeof value + JSON.stringify(String(value));
  if (Symbol.iterator in value) return `${value.constructor.name}[${Array.from(value as Iterable<unknown>, fingerprint).join()}]`;
  if (value instanceof RegExp) return `${value}`;
  if (!isRecord(value)) return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, field]) => JSON.stringify(name) + fingerprint(field));
  return `{${fields.sort().join()}}`;
}
