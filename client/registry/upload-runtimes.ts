/** How the runtimes differ in sending a streamed body. */
import { BUFFERED_BYTES_MAX } from "./upload.ts";

type Body = ReadableStream<Uint8Array>;

interface WorkerGlobals {
  readonly FixedLengthStream?: new (length: number) => TransformStream<Uint8Array, Uint8Array>;
}

/** Whether a streamed body certainly keeps its `Content-Length`. Deno and some versions of Bun send it in chunks instead. */
export const streamsWithLength = (): boolean => !("Deno" in globalThis || "Bun" in globalThis);

/** Whether a server can tell that a body without a length has failed. workerd ends it as if it were complete. */
export const abortsChunkedBody = (): boolean => !("FixedLengthStream" in globalThis);

/** Workers take the length from the type of the stream, and ignore the header. */
export function withLength(body: Body, length: number | undefined): Body {
  const { FixedLengthStream } = globalThis as WorkerGlobals;
  return FixedLengthStream && length !== undefined ? body.pipeThrough(new FixedLengthStream(length)) : body;
}

/**
 * Node's `fetch` splits a body with `tee`, and never reads the first branch, which therefore collects the whole upload. Its only option
 * against that would turn redirects into errors. So this cancels that branch if it stays unused. Any request refuses a canceled body.
 */
export function dropUnreadCopy(body: Body): void {
  const tee = body.tee.bind(body);
  body.tee = () => {
    const [copy, sent] = tee();
    let sentBytes = 0;
    const transform = (chunk: Uint8Array, controller: TransformStreamDefaultController<Uint8Array>): void => {
      sentBytes += chunk.length;
      const isUnused = sentBytes > BUFFERED_BYTES_MAX && !copy.locked;
      if (isUnused) copy.cancel().catch(() => {}); // the other branch reports a failed body
      controller.enqueue(chunk);
    };
    return [copy, sent.pipeThrough(new TransformStream({ transform }))];
  };
}
