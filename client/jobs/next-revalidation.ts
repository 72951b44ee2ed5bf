/**
 * Next.js before 16.5 applies `revalidatePath` and `revalidateTag` when a route returns, and ignores calls while its body is streamed. It
 * also applies those of `after` callbacks, so late calls are moved into one. This package cannot import `next/server`, so it uses the state
 * of the request that Next.js attaches to `fetch`.
 */
import { isNextJs } from "../transport/uncached.ts";

/** The second is the name in early releases of Next.js 15. */
const TAG_LISTS = ["pendingRevalidatedTags", "revalidatedTags"] as const;

interface WorkStore extends Partial<Record<(typeof TAG_LISTS)[number], unknown[]>> {
  readonly afterContext?: {
    readonly isRequestClosed?: boolean;
    readonly runCallbacksOnClosePromise?: unknown;
    after?(task: () => void, workUnitStore: object): void;
  };
}

interface PatchedFetch {
  __nextGetStaticStore?(): { getStore?(): WorkStore | undefined } | undefined;
}

/**
 * Call it during a request.
 * @returns a function to call when a handler ends after its route has returned, which throws if revalidations are lost; undefined if they
 * could not be applied then, so that the route must not return early
 */
export function prepareEarlyReturn(): (() => void) | undefined {
  if (!isNextJs()) return () => {};
  // oxlint-disable-next-line no-underscore-dangle -- named by Next.js
  const store = (globalThis.fetch as PatchedFetch).__nextGetStaticStore?.()?.getStore?.();
  const context = store?.afterContext;
  if (store === undefined || typeof context?.after !== "function") return undefined;
  return () => {
    for (const name of TAG_LISTS) {
      // Next.js applies only the tags that a callback adds to the list.
      const tags = store[name]?.splice(0) ?? [];
      if (tags.length === 0) continue;
      // It does that once, when the connection closes.
      if (context.isRequestClosed && context.runCallbacksOnClosePromise)
        throw new Error("Next.js cannot apply the revalidations of this run, because its request has already ended");
      context.after!(() => void store[name]!.push(...tags), { phase: "action" });
    }
  };
}
