/**
 * Maps that share their entries until one is read. The reader then gets a copy of its own, which it may modify.
 *
 * The methods are replaced on an ordinary, complete `Map`. A subclass would not compare as equal to one, and a view would be empty for
 * `structuredClone` and `console.log`.
 */
import { copyPlain } from "./plain-data.ts";

type Entries = Map<string, object>;

const SHARED = /* @__PURE__ */ Symbol("shared");

/** Marks an entry as shared. The mark is not enumerable, so its copies lack it. @param entry must pass `isPlainData` */
export function share<Entry extends object>(entry: Entry): Entry {
  return Object.defineProperty(entry, SHARED, { value: true });
}

/** Returns a copy of a map. Its shared entries are copied when they are first read. */
export function copyOnRead<Entry extends object>(entries: ReadonlyMap<string, Entry>): Map<string, Entry> {
  const copy = new Map<string, Entry>();
  // In V8, this takes a third less time than `new Map(entries)`.
  entries.forEach((entry, key) => copy.set(key, entry));
  return Object.defineProperties(copy, READERS);
}

function get(this: Entries, key: string): object | undefined {
  const entry = Map.prototype.get.call(this, key) as object | undefined;
  return entry === undefined ? undefined : unshare(entry, key, this);
}

function unshare(entry: object, key: string, entries: Entries): object {
  if (!Object.hasOwn(entry, SHARED)) return entry;
  const copy = copyPlain(entry);
  entries.set(key, copy);
  return copy;
}

function afterUnsharingAll(name: "entries" | "values" | "forEach"): PropertyDescriptor {
  return methodOf(function (this: Entries, ...parameters: unknown[]): unknown {
    Map.prototype.forEach.call(this, unshare);
    return Reflect.apply(Map.prototype[name], this, parameters);
  });
}

function methodOf(value: unknown): PropertyDescriptor {
  return { value, writable: true, configurable: true };
}

function describeReaders(): PropertyDescriptorMap {
  return {
    get: methodOf(get),
    entries: afterUnsharingAll("entries"),
    values: afterUnsharingAll("values"),
    forEach: afterUnsharingAll("forEach"),
    [Symbol.iterator]: afterUnsharingAll("entries"),
  };
}

const READERS = /* @__PURE__ */ describeReaders();
