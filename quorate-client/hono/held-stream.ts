/** A handler that returns a stream is still working. Whoever holds a lock for it has to know when that is over. */
import type { Context } from "hono";
import type { Client, Hold } from "../../client/client.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { WHOLE_BODY_MS, atMost } from "./reach.ts";

export interface Streaming {
  /** Resolves when the stream is complete, has failed, or was broken off. */
  readonly ended: Promise<void>;
}

/** Number of pieces that are read before the client asks for them, to see whether they are all. */
const PIECES_AHEAD = 16;

/**
 * Finds out whether the body of the response is still being written. Such a one is broken off if the hold is lost, or if nothing is read of it
 * for the TTL of the hold: Workers do not say that a client has left.
 */
export async function streamOf(c: Context, q: Client, hold: Hold): Promise<Streaming | undefined> {
  const { res } = c;
  if (res.body === null || c.req.method === "HEAD") return undefined;
  const reader = res.body.getReader();
  let isWhole = false;
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  let unread = new AbortController();
  const cancel = (reason: unknown): Promise<void> => reader.cancel(reason).then(end, end);
  let breakOff = (_reason: unknown): void => {};
  const source: UnderlyingDefaultSource<Uint8Array> = {
    start: (out) => {
      breakOff = (reason) => {
        out.error(reason);
        void cancel(reason);
      };
    },
    pull: async (out) => {
      unread.abort();
      const { done, value } = await reader.read().catch((error: unknown) => (breakOff(error), Promise.reject(error)));
      if (done) {
        out.close(); // throws if it was broken off
        isWhole = true;
        return end();
      }
      out.enqueue(value);
      if (out.desiredSize! > 0) return;
      const stalled = (): void => breakOff(new Error("the client reads nothing"));
      q.host.sleep(hold.session.ttlSeconds * 1_000, (unread = new AbortController()).signal).then(stalled, () => {});
    },
    cancel,
  };
  const readable = new ReadableStream(source, { highWaterMark: PIECES_AHEAD });
  const unlink = whenAborted(hold.signal, () => breakOff(hold.signal.reason));
  void ended.then(() => (unlink(), unread.abort()));
  await atMost(q, WHOLE_BODY_MS, ended);
  const streaming = isWhole ? undefined : { ended };
  // A whole body keeps its length. Without the first assignment, Hono would make a stream of it again.
  c.res = undefined;
  c.res = new Response(streaming ? readable : await new Response(readable).arrayBuffer(), res);
  return streaming;
}
