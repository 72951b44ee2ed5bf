/** Makes overlapping calls on one handle take effect in the order in which they were made. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { Codec } from "../keys/values.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";

/** A serverless runtime can end a request, whose calls then never settle. After this time, later calls continue without them. */
const ABANDONED_MS = 30_000;

export class CallOrder {
  readonly #host: Host;
  /** The last call of `run`, until it has ended. */
  #last: Promise<unknown> | undefined;
  /** The unfinished calls of `runShared` since then. */
  readonly #shared = new Set<Promise<unknown>>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Runs a call after all earlier ones have ended. */
  run<T>(call: () => Promise<T> | T): Promise<T> {
    const result = this.#after([this.#last, ...this.#shared], call);
    this.#shared.clear();
    this.#last = result;
    return result.finally(() => {
      if (this.#last === result) this.#last = undefined;
    });
  }

  /** Runs a call after the earlier ones of `run`. Shared calls begin in order, and do not wait for each other. */
  runShared<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#after([this.#last], call);
    this.#shared.add(result);
    return result.finally(() => this.#shared.delete(result));
  }

  async #after<T>(earlier: readonly unknown[], call: () => Promise<T> | T): Promise<T> {
    const waitMs = this.#host.endsWork && earlier.some(Boolean) ? ABANDONED_MS : undefined;
    // Also without earlier calls, so that this one cannot overtake a shared call whose wait has just ended.
    const untilEnded = (signal: AbortSignal): Promise<unknown> => unlessAborted(Promise.allSettled(earlier), signal);
    await within(this.#host, [], waitMs, untilEnded, () => undefined);
    return call();
  }
}

/** Begins to encode the value of a call that may have to wait, because the caller can change it meanwhile. */
export function encodeNow<In>(codec: Pick<Codec<unknown, In>, "encode">, value: In): Promise<Bytes> {
  const encoded = Promise.resolve(codec.encode(value));
  encoded.catch(() => {}); // the call throws it after the wait
  return encoded;
}
