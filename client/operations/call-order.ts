/** Makes overlapping calls on one handle take effect in the order in which they were made. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { Codec } from "../keys/values.ts";
import type { CallOptions, Host } from "../../core/recipes/client-port.ts";
import { unlessAborted, within } from "../../core/recipes/scope.ts";

/** A serverless runtime can end a request, whose calls then never settle. After this time, later calls continue without them. */
const ABANDONED_MS = 30_000;

/** The keys that a call depends on or changes. Calls without a common key run concurrently. */
type Scope = ReadonlySet<string> | "all";

interface PendingCall {
  readonly scope: Scope;
  readonly settled: Promise<unknown>;
}

interface OrderOptions extends CallOptions {
  /** Default: all. */
  readonly scope?: Scope;
}

export class CallOrder {
  readonly #host: Host;
  readonly #pending = new Set<PendingCall>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Runs a call after the earlier ones in its scope have ended. @throws the signal's reason, and what `call` throws */
  run<T>(call: () => Promise<T> | T, options: OrderOptions = {}): Promise<T> {
    const result = this.after(call, options);
    const remove = (): boolean => this.#pending.delete(pending);
    const pending: PendingCall = { scope: options.scope ?? "all", settled: result.then(remove, remove) };
    this.#pending.add(pending);
    return result.then(); // a new promise, so that a rejection which the caller ignores is still reported
  }

  /** Like `run`, but shared calls only begin in order, and do not wait for each other to end. */
  runShared<T>(call: () => Promise<T>): Promise<T> {
    const begun = this.run(() => ({ result: call() }), { scope: new Set(["begin"]) });
    return this.run(async () => (await begun).result, { scope: new Set() });
  }

  /** Like `run`, for a call that undoes nothing, so that later ones need not wait for it. */
  async after<T>(call: () => Promise<T> | T, { scope = "all", signal }: OrderOptions = {}): Promise<T> {
    let earlier = [...this.#pending].filter((other) => overlaps(scope, other.scope));
    while (earlier.length > 0) {
      const [oldest, newest] = [earlier[0]!, earlier.at(-1)!];
      const wait = (over: AbortSignal): Promise<unknown> => unlessAborted(newest.settled, over);
      await within(this.#host, [signal], ABANDONED_MS, wait, () => this.#pending.delete(oldest));
      earlier = earlier.filter((other) => this.#pending.has(other));
    }
    return call();
  }
}

function overlaps(a: Scope, b: Scope): boolean {
  return a === "all" || b === "all" || [...a].some((key) => b.has(key));
}

/** Begins to encode the value of a call that may have to wait, because the caller can change it meanwhile. */
export function encodeNow<In>(codec: Pick<Codec<unknown, In>, "encode">, value: In): Promise<Bytes> {
  const encoded = Promise.resolve(codec.encode(value));
  encoded.catch(() => {}); // the call throws it after the wait
  return encoded;
}
