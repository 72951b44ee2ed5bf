/** A handler that returns a stream is still working, so its lock is released when the body ends. */
import type { Context } from "hono";
import type { Client, Hold } from "../tiny.ts";
import { abortQuietly, whenAborted } from "../../core/recipes/when-aborted.ts";
import { WHOLE_BODY_MS, atMost, replaceBody } from "./call-store.ts";

/** Number of chunks to read ahead, to detect a body that is already complete. */
const CHUNKS_AHEAD = 16;

/**
 * Releases a hold after the handler has written the body of `c.res`, and before the client sees its end: then the function may be frozen.
 *
 * A stream is aborted if the hold is lost, or if nothing is read of it for the TTL of the hold: Workers do not say that a client has left.
 * The handler of an aborted stream may still be running, so the signal of the hold fires before the release.
 * @param release may be called more than once, and must not reject
 * @throws the reason of the hold's signal, if the release finds that the hold was taken away
 */
export async function releaseAfterBody(c: Context, q: Client, hold: Hold, release: () => Promise<void>): Promise<void> {
  const reader = c.res.body?.getReader();
  if (reader === undefined) return release().then(() => hold.signal.throwIfAborted());
  let isComplete = false;
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  let unread = new AbortController();
  let unlink = (): void => {};
  let canceling: Promise<void> | undefined;

  const finish = (): Promise<void> => {
    unlink();
    abortQuietly(unread);
    if (!isComplete) hold.session.lose("its response was aborted");
    end();
    return release();
  };
  // Canceling may be slow: `idempotent` lets the handler complete the response first.
  const cancel = (reason: unknown): Promise<void> => (canceling ??= reader.cancel(reason).then(finish, finish));
  const abort = (out: ReadableStreamDefaultController, reason: unknown): Promise<void> => cancel(reason).then(() => out.error(reason));

  const source: UnderlyingDefaultSource<Uint8Array> = {
    start: (out) => {
      unlink = whenAborted(hold.signal, () => {
        out.error(hold.signal.reason); // at once, because another request may have begun
        void cancel(hold.signal.reason);
      });
    },
    pull: async (out) => {
      abortQuietly(unread);
      try {
        const { done, value } = await reader.read();
        if (canceling !== undefined) return;
        hold.session.check(); // the session may have expired while the process was suspended
        if (done) {
          isComplete = true;
          await finish();
          hold.signal.throwIfAborted();
          return out.close();
        }
        out.enqueue(value);
      } catch (error) {
        return abort(out, error);
      }
      if (out.desiredSize! > 0) return;
      const stalled = (): Promise<void> => abort(out, new Error("the client reads nothing"));
      q.host.sleep(hold.session.ttlSeconds * 1_000, (unread = new AbortController()).signal).then(stalled, () => {});
    },
    cancel,
  };
  const readable = new ReadableStream(source, { highWaterMark: CHUNKS_AHEAD });
  await atMost(q, WHOLE_BODY_MS, ended);
  // A complete body keeps its length.
  if (isComplete) return replaceBody(c, await new Response(readable).arrayBuffer());
  if (c.req.method !== "HEAD") return replaceBody(c, readable);
  // Hono drops the body of such a response without canceling it.
  await cancel(new Error("the response to HEAD has no body"));
  replaceBody(c, null);
}
