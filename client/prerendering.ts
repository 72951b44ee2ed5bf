/**
 * Next.js tries to prerender each page, during the build and later on the server, and stops at the page's first uncached request. Until then,
 * `cacheComponents` forbids the wall clock and random numbers. A call that may be answered from memory therefore begins with a request that
 * needs no network. Otherwise Next.js would store the page with the data of that moment.
 */
import { isNextJs, isPrerenderInterrupt, uncached, withNoStore } from "./transport/uncached.ts";

interface Globals {
  readonly process?: { readonly env?: { readonly NEXT_PHASE?: string } };
}

const isNextBuild = (): boolean => isNextJs() && (globalThis as Globals).process?.env?.NEXT_PHASE === "phase-production-build";

/** See `Host.stopPrerendering`. */
export function stopPrerendering(): Promise<void> | undefined {
  return isNextJs() ? requestNothing() : undefined;
}

/** See `Host.markDynamic`. */
export function markDynamic(): void {
  // Next.js notes the request at once, even if nobody gets its error.
  if (isNextBuild()) requestNothing().catch(() => {});
}

async function requestNothing(): Promise<void> {
  const isBuild = isNextBuild();
  try {
    // With `fetchCache = "force-cache"`, a server would store a response for each call that has a nonce.
    await fetch("data:,", isBuild ? uncached({}) : withNoStore({}));
  } catch (error) {
    // A host that refuses such URLs must still serve the call.
    if (isBuild || isPrerenderInterrupt(error)) throw error;
  }
}
