/** Reads the response to a pushed message, for implementations of `Outbound` that use the Fetch API. */
import type { OutboundResult } from "../../../recipes/push/outbound-port.ts";
import { EXCERPT_BYTES_MAX, EXCERPT_MS_MAX, isSuccess, responseResult } from "../../../recipes/push/response.ts";
import { unlessAborted } from "../../../recipes/scope.ts";

/**
 * Waits for the end of a successful response, or for the start of another one's body.
 * @throws if a successful response is interrupted, or the signal fires before its end
 */
export async function readResponse(
  { status, headers, body }: Response,
  signal: AbortSignal,
  after: (ms: number, action: () => void) => () => void,
): Promise<OutboundResult> {
  const reader: ReadableStreamDefaultReader<Uint8Array> | undefined = body?.getReader();
  const close = (): void => void reader?.cancel().catch(() => {}); // `read` reports the errors of the stream
  const cancelTimer = isSuccess(status) ? undefined : after(EXCERPT_MS_MAX, close);
  const start: number[] = [];
  try {
    while (start.length < EXCERPT_BYTES_MAX) {
      const chunk = reader && (await unlessAborted(reader.read(), signal)).value;
      if (chunk === undefined) break;
      if (!isSuccess(status)) start.push(...chunk.subarray(0, EXCERPT_BYTES_MAX));
    }
  } catch (error) {
    if (isSuccess(status)) throw error; // otherwise the status is the result
  } finally {
    cancelTimer?.();
    close();
  }
  return responseResult(status, (name) => headers.get(name) ?? undefined, start);
}
