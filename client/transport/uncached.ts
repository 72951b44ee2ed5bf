/** Keeps requests to the store out of the caches of frameworks. Next.js ignores `Cache-Control`, and also caches POST requests. */

/** Number of requests sent from Next.js. */
let count = 0;

/** Whether this runs in a server of Next.js. Its releases from 15 set the symbol, which remains if another library wraps `fetch`. */
export const isNextJs = (): boolean => Symbol.for("next-patch") in globalThis || "__nextPatched" in Object(globalThis.fetch);

/** Adds the option that bypasses caches. */
export function withNoStore(init: RequestInit): RequestInit {
  // Workers with a compatibility date before 2024-11-11 reject the option.
  const isOldWorker = "WebSocketPair" in globalThis && !("cache" in Request.prototype);
  return isOldWorker ? init : { ...init, cache: "no-store" };
}

/** Returns the options of `fetch` with which a request always reaches the store. */
export function uncached(init: RequestInit): RequestInit {
  const isNext = isNextJs();
  // Browsers obey `Cache-Control`, and with `no-store`, Chromium repeats the CORS preflight for every request.
  if (!isNext && "XMLHttpRequest" in globalThis) return init;
  const options = withNoStore(init);
  if (!isNext) return options;
  // `fetchCache = "force-cache"` and reloads in `next dev` override the option, but headers are part of the cache key.
  // Next.js can forbid `Date.now()` and random numbers while it prerenders.
  const nonce = `${performance.timeOrigin}-${performance.now()}-${count++}`;
  return { ...options, headers: { ...Object.fromEntries(new Headers(init.headers)), "quorate-nonce": nonce } };
}

/** Whether this is the error with which Next.js stops prerendering at an uncached request. It must reach Next.js unchanged. */
export function isPrerenderInterrupt(error: unknown): boolean {
  return typeof (error as { readonly digest?: unknown } | undefined)?.digest === "string";
}
