/**
 * Host functions that core needs, based on web platform APIs: random numbers and timers. Clocks differ between hosts and are not
 * here.
 */

export function randomBytes(count: number): Uint8Array<ArrayBuffer> {
  return crypto.getRandomValues(new Uint8Array(count));
}

/** Returns a random decimal uint64. It is never zero, because zero means "no ID". */
export function randomId(): string {
  const id = crypto.getRandomValues(new BigUint64Array(1))[0]!;
  return id === 0n ? randomId() : id.toString();
}

/** Calls a function after a delay. @returns a function that cancels it */
export function after(ms: number, call: () => void): () => void {
  const timer = setTimeout(call, ms);
  return () => clearTimeout(timer);
}

/** Calls a function at regular intervals. @returns a function that stops it */
export function every(intervalMs: number, call: () => void): () => void {
  const timer = setInterval(call, intervalMs);
  return () => clearInterval(timer);
}
