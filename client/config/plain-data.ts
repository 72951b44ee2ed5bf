/** Copies values that consist of primitives, plain objects and arrays, which is many times faster than decoding them again. */

/** Deeper values could overflow the stack. */
const DEPTH_MAX = 64;

type Container = Record<string, unknown>;

/**
 * Whether `copyPlain` reproduces a value exactly. It does not if the value contains an instance of a class, a function, an accessor, a
 * frozen object, or the same object twice.
 */
export function isPlainData(value: unknown): boolean {
  const seen = new Set<unknown>();
  const isPlainWithin = (part: unknown, levels: number): boolean => {
    if (isPrimitive(part)) return true;
    if (levels === 0 || seen.has(part) || !isPlainContainer(part as object)) return false;
    seen.add(part);
    return Object.values(part as Container).every((inner) => isPlainWithin(inner, levels - 1));
  };
  return isPlainWithin(value, DEPTH_MAX);
}

/** Returns a deep copy. @param value must pass `isPlainData` */
export function copyPlain<T>(value: T): T {
  if (isPrimitive(value)) return value;
  if (Array.isArray(value)) return value.map(copyPlain) as T;
  const copy = { ...value } as Container;
  for (const name of Object.keys(copy)) if (!isPrimitive(copy[name])) copy[name] = copyPlain(copy[name]);
  return copy as T;
}

function isPrimitive(value: unknown): boolean {
  return value === null || (typeof value !== "object" && typeof value !== "function");
}

/** Whether a shallow copy has the same prototype and properties. */
function isPlainContainer(container: object): boolean {
  const isArray = Array.isArray(container);
  const prototype: object = isArray ? Array.prototype : Object.prototype;
  if (Object.getPrototypeOf(container) !== prototype || !Object.isExtensible(container)) return false;
  return Reflect.ownKeys(container).every((name) => {
    if (typeof name === "symbol") return false;
    if (isArray && !/^\d+$/.test(name)) return name === "length";
    const { enumerable, writable } = Object.getOwnPropertyDescriptor(container, name)!;
    return enumerable === true && writable === true;
  });
}
