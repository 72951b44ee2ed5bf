/** Continues a long poll of the v1 API after a failed attempt or a time in the client's queue, so that its caller sees one wait. */
import type { Call } from "../wire/wire.ts";

const WAITED = "quorate-waited";
const WAIT = /([?&]wait=)\d+ms/;

/**
 * Returns the call for a further attempt. It waits only for the remaining time, and reports its wait from the first attempt on, because the
 * caller computes from that how long a lease or a message is valid.
 * @param elapsedMs since the first attempt was sent, or the call was queued
 */
export function resumedCall<T>(call: Call<T>, elapsedMs: number): Call<T> {
  // Not 0, which would make it another kind of request.
  const waitMs = Math.max(1, Math.ceil((call.waitMs ?? 0) - elapsedMs));
  return {
    ...call,
    ...(call.waitMs && WAIT.test(call.path) && { waitMs, path: call.path.replace(WAIT, `$1${waitMs}ms`) }),
    decode: (body, headers: Pick<Headers, "get">) => {
      const waited = headers.get(WAITED);
      // A replayed response counts from an earlier attempt already.
      if (waited === null || headers.get("idempotent-replayed") !== null) return call.decode(body, headers);
      const total = `${Number(waited) + Math.floor(elapsedMs)}`;
      return call.decode(body, { get: (name: string) => (name === WAITED ? total : headers.get(name)) });
    },
  };
}
