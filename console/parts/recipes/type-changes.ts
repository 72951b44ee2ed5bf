/** Finds the types that an edit changes. A slip in YAML, such as `retries:4`, is often a valid value of another type. */

function typeOf(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "a list";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

const isContainer = (value: unknown): value is Readonly<Record<string, unknown>> => typeof value === "object" && value !== null;

/** Compares two JSON texts. @returns texts such as `an object with a string at db.options`, outermost first */
export function typeChanges(before: string, after: string): string[] {
  const found: string[] = [];
  // A queue instead of recursion, because a value can be nested very deeply.
  const pairs: (readonly [unknown, unknown, string])[] = [[JSON.parse(before), JSON.parse(after), ""]];
  for (const [old, now, path] of pairs) {
    if (typeOf(old) !== typeOf(now)) found.push(`${typeOf(old)} with ${typeOf(now)}${path === "" ? "" : ` at ${path}`}`);
    else if (isContainer(old) && isContainer(now)) {
      for (const name of Object.keys(old)) {
        if (Object.hasOwn(now, name)) pairs.push([old[name], now[name], path === "" ? name : `${path}.${name}`]);
      }
    }
  }
  return found;
}
