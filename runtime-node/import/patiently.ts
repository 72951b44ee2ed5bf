/** Waits for the request rate of a namespace, which a restore or an import easily exceeds. */
import { setTimeout as sleep } from "node:timers/promises";
import { isQuorateError } from "../../core/errors.ts";

const FIRST_WAIT_MS = 20;
/** Even the lowest rate admits a request after this time. */
const WAIT_MS_MAX = 1_000;
/** A request fails if other clients use up the rate for this long. */
const PATIENCE_MS = 120_000;

/** Whether a limit refused a request. Compares the message, because etcd's protocol has no reasons and a namespace appends its limit. */
export const isTooMany = (error: unknown, what: "requests" | "leases"): boolean =>
  isQuorateError(error) && error.message.includes(`etcdserver: too many ${what}`);

/** Sends a request again while it is refused as one of too many. Such a refusal has no effect, so any request can be repeated. */
export async function patiently<T>(request: () => Promise<T>): Promise<T> {
  for (let waitMs = FIRST_WAIT_MS, waitedMs = 0; ; waitedMs += waitMs, waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
    try {
      return await request();
    } catch (error) {
      if (!isTooMany(error, "requests") || waitedMs >= PATIENCE_MS) throw error;
    }
    await sleep(waitMs * (0.5 + Math.random()));
  }
}
