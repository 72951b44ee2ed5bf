/** Orders the overlapping writes of one `Config`, so that a slow or retried write cannot undo a later one. */
import type { Host } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";

/** The longest wait for one write. A Worker drops a write together with its request, and the write then never settles. */
const ABANDONED_MS = 30_000;

/** The keys that a write depends on or changes. */
export type WriteScope = ReadonlySet<string> | "all";

interface Write {
  readonly scope: WriteScope;
  readonly result: Promise<unknown>;
}

/** Runs writes that share a key in the order of their calls, and others concurrently. */
export class WriteOrder {
  readonly #host: Host;
  readonly #pending = new Set<Write>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Calls `send` once the earlier writes in its scope have settled. @throws the signal's reason, and what `send` throws */
  async run<T>(scope: WriteScope, signal: AbortSignal | undefined, send: () => Promise<T>): Promise<T> {
    const earlier = [...this.#pending].filter((other) => overlaps(scope, other.scope));
    const write = { scope, result: this.#untilSettled(earlier, signal).then(send) };
    this.#pending.add(write);
    try {
      return await write.result;
    } finally {
      this.#pending.delete(write);
    }
  }

  async #untilSettled(writes: readonly Write[], signal: AbortSignal | undefined): Promise<void> {
    for (const write of writes) {
      if (!this.#pending.has(write)) continue;
      const settled = write.result.catch(() => {});
      const wait = (until: AbortSignal): Promise<unknown> => unlessAborted(settled, until);
      await within(this.#host, [signal], ABANDONED_MS, wait, () => this.#pending.delete(write));
    }
  }
}

function overlaps(a: WriteScope, b: WriteScope): boolean {
  return a === "all" || b === "all" || [...a].some((key) => b.has(key));
}
