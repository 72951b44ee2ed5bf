/** Reads from a route with an ETag, which sends nothing if the client already has the current state. */
import type { AsOf, RecipeContext } from "../../core/recipes/client-port.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { serverOf } from "../operations/operation.ts";

/** Matches nothing. Browsers bypass their cache for a conditional request, so the first read is one too. */
const NO_ETAG = '"none"';

/** A state as of a revision. `content` remains the same object until the store reports a change. */
export interface Tagged<T> extends AsOf {
  readonly content: T;
  /** Missing if the store has sent none. */
  readonly etag?: string | undefined;
}

/** Where a state is read. */
export interface TaggedRoute<T> {
  readonly path: string;
  /** @throws if the body is not that of the route */
  parse(body: string): Tagged<T>;
}

/** Returns the current state. @throws QuorateError */
export function readIfChanged<T>(
  context: RecipeContext,
  route: TaggedRoute<T>,
  known: Tagged<T> | undefined,
  signal: AbortSignal,
): Promise<Tagged<T>> {
  const store = serverOf(context, "a cached read");
  const decode = (body: string, received: Headers): Tagged<T> => {
    const isUnchanged = body === "" && known !== undefined;
    if (isUnchanged) return { ...known, revision: Number(received.get("quorate-revision") ?? known.revision) };
    return { ...route.parse(body), etag: received.get("etag") ?? undefined };
  };
  const call = { method: "GET", path: route.path, headers: { "if-none-match": known?.etag ?? NO_ETAG }, repeatable: true, decode };
  return withRetries(context, () => store.call(call, signal), { signal });
}
