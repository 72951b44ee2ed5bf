/** What all implementations of `Outbound` keep of a response. */
import type { OutboundResult } from "./outbound-port.ts";

/** The body of a failure is read up to these limits. */
export const EXCERPT_BYTES_MAX = 512;
export const EXCERPT_MS_MAX = 1_000;

export const isSuccess = (status: number): boolean => status >= 200 && status < 300;

/** @param start the first bytes of a failure's body */
export function responseResult(status: number, header: (name: string) => string | undefined, start: readonly number[]): OutboundResult {
  const location = status >= 300 && status < 400 ? header("location")?.slice(0, EXCERPT_BYTES_MAX) : undefined;
  const excerpt = location ?? new TextDecoder().decode(Uint8Array.from(start.slice(0, EXCERPT_BYTES_MAX)));
  return { status, retryAfter: header("retry-after"), retry: header("quorate-retry"), excerpt: excerpt || undefined };
}
