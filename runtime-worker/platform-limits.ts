/**
 * Recognises the errors with which Cloudflare enforces its limits on Durable Objects. They have no code, only a text.
 * Sources: https://developers.cloudflare.com/durable-objects/reference/faq/ and https://developers.cloudflare.com/durable-objects/platform/pricing/
 */

const SIZE = /SQLITE_FULL|database or disk is full/;
/** Cloudflare does not document this text. Users report it for written rows, read rows, requests and duration. */
const DAILY = /Exceeded allowed .* free tier/i;

const SIZE_ADVICE =
  "the namespace has reached Cloudflare's limit on size, which on the free plan is 1 GB for an object and 5 GB for an account: " +
  "move to a paid plan, or delete data and compact the history, which needs some free space too";
const DAILY_ADVICE = "the account has used up a daily limit of Cloudflare's free plan: wait until 00:00 UTC, or move to a paid plan";

/** Names the limit behind an error of the platform, and the remedy. Returns undefined for any other error. */
export function explainLimit(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const size = SIZE.exec(error.message);
  if (size !== null) return `${SIZE_ADVICE} (${size[0]})`;
  const daily = DAILY.exec(error.message);
  return daily === null ? undefined : `${DAILY_ADVICE} (${daily[0]})`;
}

/** Sizes at which the free plan's limit is near. An object cannot see its plan, but a larger one must be on a paid plan. */
const NEARLY_FULL_BYTES = { min: 800_000_000, max: 1_000_000_000 };

/** A deletion is stored as a write, so it must come before the object is full. */
export const NEARLY_FULL =
  "the namespace is close to 1 GB, at which Cloudflare's free plan refuses all writes, including deletions: " +
  "on that plan, delete data and compact the history now, and set QUOTA_BYTES to at most 200000000";

export const isNearlyFull = (bytes: number): boolean => bytes >= NEARLY_FULL_BYTES.min && bytes <= NEARLY_FULL_BYTES.max;
