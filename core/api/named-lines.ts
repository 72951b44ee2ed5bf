/**
 * Lets few requests of a member work on the same thing at a time. If a thousand compared and wrote the same key at once, all but one would
 * fail, in each of a thousand rounds.
 */
import { isQuorateError } from "../errors.ts";
import type { LineOptions } from "../recipes/in-line.ts";

interface NamedLine {
  running: number;
  readonly waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[];
}

/** Implements `HostWithLines.inLine`. */
export class NamedLines {
  readonly #lines = new Map<string, NamedLine>();

  /** Number of names for which work is going on. */
  get size(): number {
    return this.#lines.size;
  }

  /** @throws what the work throws; QuorateError noLeader without beginning it, if that has happened to work before it */
  readonly run = async <T>(name: string, work: () => Promise<T>, { width = 1, isUrgent = false }: LineOptions = {}): Promise<T> => {
    const line = this.#lines.get(name) ?? { running: 0, waiting: [] };
    this.#lines.set(name, line);
    if (line.running < width) line.running++;
    else await new Promise<void>((resolve, reject) => line.waiting[isUrgent ? "unshift" : "push"]({ resolve, reject }));
    try {
      return await work();
    } catch (error) {
      // Otherwise each would wait as long, one after another.
      if (isQuorateError(error) && error.reason === "noLeader") for (const { reject } of line.waiting.splice(0)) reject(error);
      throw error;
    } finally {
      const next = line.waiting.shift();
      if (next !== undefined) next.resolve();
      else if (--line.running === 0) this.#lines.delete(name);
    }
  };
}
