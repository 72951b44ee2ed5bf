/** Limits concurrent password checks, which are slow by design. Each address is a flow, so a brute-force attempt locks no other out. */
import { errTooManyRequests, errWaitCanceled } from "../errors.ts";
import { hasLeft, type Requester, flowOf } from "./requester.ts";
import type { Semaphore } from "../flow/semaphore.ts";

export const CONCURRENT_PASSWORD_CHECKS = 2;
/** Beyond this queue length, an address may only queue a few checks. */
export const PASSWORDS_WAITING_MAX = 1_000;
const GUARANTEED_PER_ADDRESS = 8;
/** The flow of clients that have closed their side. Most have timed out, but some still read, so they are served last. */
const HALF_CLOSED = "half-closed";

/** Runs a check with a permit, unless its client has disconnected by then. @throws QuorateError tooManyRequests, waitCanceled */
export async function limitPasswordCheck<T>(checks: Semaphore, client: Requester | undefined, check: () => Promise<T>): Promise<T> {
  const flow = flowOf(client?.source);
  const isFull = checks.queued - checks.queuedIn(HALF_CLOSED) >= PASSWORDS_WAITING_MAX;
  if (isFull && checks.queuedIn(flow) >= GUARANTEED_PER_ADDRESS) throw errTooManyRequests();
  await checks.acquire({ flow });
  try {
    if (client?.isGone?.() !== true && hasLeft(client)) {
      if (checks.queuedIn(HALF_CLOSED) >= PASSWORDS_WAITING_MAX) throw errTooManyRequests();
      checks.release();
      await checks.acquire({ flow: HALF_CLOSED, priority: "low" });
    }
    if (client?.isGone?.() === true) throw errWaitCanceled();
    return await check();
  } finally {
    checks.release();
  }
}
