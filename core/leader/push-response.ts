/** Reads the response to a pushed message, for implementations of `Outbound` that use the Fetch API. */
import type { OutboundRequest, OutboundResult } from "../recipes/push/outbound-port.ts";
import { EXCERPT_MS_MAX, ResponseBuffer } from "../recipes/push/response-buffer.ts";
import { isSuccess } from "../recipes/push/response.ts";
import { unlessAborted } from "../recipes/scope.ts";

/**
 * Waits for the end of a successful response, or for the start of another one's body.
 * @throws if a successful response is interrupted, or the signal fires before its end
 */
export async function readResponse(
  request: OutboundRequest,
  { status, headers, body }: Response,
  signal: AbortSignal,
  after: (ms: number, action: () => void) => () => void,
): Promise<OutboundResult> {
  const reader: ReadableStreamDefaultReader<Uint8Array> | undefined = body?.getReader();
  const close = (): void => void reader?.cancel().catch(() => {}); // `read` reports the errors of the stream
  const cancelTimer = isSuccess(status) ? undefined : after(EXCERPT_MS_MAX, close);
  const buffer = new ResponseBuffer(request, status);
  try {
    for (;;) {
      const chunk = reader && (await unlessAborted(reader.read(), signal)).value;
      if (chunk === undefined || !buffer.add(chunk)) break;
    }
  } catch (error) {
    if (isSuccess(status)) throw error; // otherwise the status is the result
  } finally {
    cancelTimer?.();
    close();
  }
  return buffer.result((name) => headers.get(name) ?? undefined);
}
