/**
 * Matches methods and undecoded paths, for the route table and for the operations of v1. In a pattern, `{name}` matches one non-empty
 * segment, and a final `*` or `{name*}` matches the rest of the path, which may be empty. At each segment, a literal takes precedence
 * over a parameter, and a parameter over the rest. The method `*` matches every method that has no entry of its own.
 *
 * Hono's routers are not used here: Hono is a peer dependency, and they differ between its versions on valid keys. In 4.0, the empty key
 * does not match, and the key `constructor` throws.
 */
import { assert } from "../../invariant.ts";

/** A node of the trie, which has one level per segment. */
class PathNode<T> {
  readonly methods = new Map<string, T>();
  literals: Map<string, PathNode<T>> | undefined;
  param: PathNode<T> | undefined;
  rest: PathNode<T> | undefined;

  /** Returns the child for a segment of a pattern, creating it if necessary. */
  child(segment: string): PathNode<T> {
    if (segment.includes("*")) return (this.rest ??= new PathNode());
    if (segment.startsWith("{")) return (this.param ??= new PathNode());
    this.literals ??= new Map();
    if (!this.literals.has(segment)) this.literals.set(segment, new PathNode());
    return this.literals.get(segment)!;
  }

  value(method: string): T | undefined {
    return this.methods.get(method) ?? this.methods.get("*");
  }

  /** @param start offset of the first segment that is not matched yet */
  find(method: string, path: string, start: number): T | undefined {
    if (start > path.length) return this.value(method);
    const slash = path.indexOf("/", start);
    const end = slash < 0 ? path.length : slash;
    return (
      this.literals?.get(path.slice(start, end))?.find(method, path, end + 1) ??
      (end > start ? this.param?.find(method, path, end + 1) : undefined) ??
      this.rest?.value(method)
    );
  }
}

/** Maps methods and path patterns to values. */
export class Router<T> {
  readonly #root = new PathNode<T>();
  /** Patterns without parameters, so that most requests need a single lookup. */
  readonly #exact = new Map<string, PathNode<T>>();

  add(method: string, pattern: string, value: T): void {
    const node = pattern.split("/").reduce((parent, segment) => parent.child(segment), this.#root);
    if (!/[{*]/.test(pattern)) this.#exact.set(pattern, node);
    assert(!node.methods.has(method), () => `two routes for ${method} ${pattern}`);
    node.methods.set(method, value);
  }

  /** @param path as sent, without the query */
  find(method: string, path: string): T | undefined {
    return this.#exact.get(path)?.value(method) ?? this.#root.find(method, path, 0);
  }

  /** Whether exactly this path was added, for any method. */
  hasExact(path: string): boolean {
    return this.#exact.has(path);
  }
}
