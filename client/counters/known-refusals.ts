/**
 * The refusals of rate limits that this process has received, so that a flood from one subject does not reach the store. They are kept for
 * the process, because many programs create a limiter, or even a client, for each request.
 */
import { BoundedMap } from "../../core/bounded-map.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { RateResult } from "../../core/store/counters/gcra.ts";
import { cacheKey } from "../cached/cache-key.ts";
import { currentCaller } from "../cached/caller.ts";
import { clientKey } from "../cached/client-key.ts";
import type { HttpStore } from "../transport/http-store.ts";

/** How long a reset or a new rule of another process can go unnoticed. */
const KNOWN_MS_MAX = 1_000;
const SUBJECTS_MAX = 10_000;
/** Refusals of one subject, which differ in their store, credentials, rule or number of tokens. */
const VARIANTS_MAX = 4;

interface Refusal {
  readonly variant: string;
  readonly taken: RateResult;
  /** Both are on the monotonic clock. */
  readonly receivedMs: number;
  readonly untilMs: number;
}

/** By the path of the subject. A reset applies to all variants, since it may use other credentials than the takes. */
const refusals = /* @__PURE__ */ new BoundedMap<string, readonly Refusal[]>(SUBJECTS_MAX);
/** Counts the resets and changes of rules. The response to a take that overlaps with one may be outdated. */
let changes = 0;

/** A take, as far as its result depends on it. */
export interface TakeRequest {
  /** `/v1/limits/<name>/<subject>`. */
  readonly path: string;
  readonly query: string;
  readonly signal: AbortSignal | undefined;
}

/** Repeats a recent refusal of the same request, or sends it. */
export async function unlessRefused<Taken extends RateResult>(
  context: RecipeContext,
  request: TakeRequest,
  send: () => Promise<Taken>,
): Promise<Taken> {
  const { host, store } = context;
  const { path, query, signal } = request;
  const caller = currentCaller(store);
  // A `fetch` that does not name its caller may reach another store with each request.
  if (caller === undefined) return send();
  const variantOf = async (): Promise<string> =>
    cacheKey([(store as Partial<HttpStore>).givenFetch, caller, query]) + (await clientKey(context, signal));
  const changesBefore = changes;
  if (refusals.has(path)) {
    const variant = await variantOf();
    const known = refusals.get(path)?.find((one) => one.variant === variant);
    const now = host.monotonicMs();
    signal?.throwIfAborted();
    if (known !== undefined && now < known.untilMs) return aged(known.taken as Taken, Math.floor(now - known.receivedMs));
  }
  const sentMs = host.monotonicMs();
  const taken = await send();
  if (taken.ok) return taken;
  // The store has decided in between. So the refusal holds from the earlier time on, and a retry is allowed from the later one on.
  const times = { receivedMs: host.monotonicMs(), untilMs: sentMs + Math.min(taken.retryAfterMs, KNOWN_MS_MAX) };
  const variant = await variantOf();
  const others = (refusals.get(path) ?? []).filter((one) => one.variant !== variant).slice(0, VARIANTS_MAX - 1);
  if (changes === changesBefore) refusals.set(path, [{ variant, taken: { ...taken }, ...times }, ...others]);
  return taken;
}

function aged<Taken extends RateResult>(taken: Taken, ms: number): Taken {
  return { ...taken, retryAfterMs: taken.retryAfterMs - ms, resetMs: Math.max(0, taken.resetMs - ms) };
}

/**
 * Forgets refusals once a change has ended, whatever its outcome.
 * @param path that of a subject, or with a final slash that of a limit
 */
export async function changing<T>(path: string, change: Promise<T>): Promise<T> {
  try {
    return await change;
  } finally {
    changes++;
    refusals.delete(path);
    if (path.endsWith("/")) for (const known of refusals.keys()) if (known.startsWith(path)) refusals.delete(known);
  }
}
