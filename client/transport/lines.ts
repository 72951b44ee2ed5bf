/** Splits a streamed body into lines. */

/**
 * Ends with the body. Text after the last line break is dropped, because it was cut off.
 * @param timed wraps the wait for each chunk, so that a long line on a slow connection does not count as silence
 */
export async function* linesOf(
  body: ReadableStream<Uint8Array>,
  timed = <T>(read: Promise<T>): Promise<T> => read,
): AsyncGenerator<string, void, void> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for (;;) {
      const { done, value } = await timed(reader.read());
      if (done) return;
      const lines = (rest + decoder.decode(value, { stream: true })).split(/\r?\n/);
      rest = lines.pop()!;
      yield* lines;
    }
  } finally {
    // If the connection is broken, there is nothing to cancel.
    await reader.cancel().catch(() => {});
  }
}
