/** Copies a response while it is sent, and delays its end until the copy is saved: afterwards the function may be frozen. */
import type { Context } from "hono";
import type { Client } from "../tiny.ts";
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { type Bytes, fromUint8Array } from "../../core/bytes/bytes.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { abortQuietly, whenAborted } from "../../core/recipes/when-aborted.ts";
import { WHOLE_BODY_MS, atMost, replaceBody } from "./call-store.ts";

/** Fits into one request to the store after base64 encoding. */
const BODY_BYTES_MAX = 1_000_000;
/** How long a stream may continue after its client has disconnected. */
const WITHOUT_CLIENT_MS = 30_000;

/**
 * Records the body of `c.res`. A complete response waits for `save`; a stream is passed on at once, and its end waits.
 * @param save gets the body in base64, or null if it is too large or incomplete. It must not reject
 */
export async function recordResponse(c: Context, q: Client, save: (body: string | null) => Promise<unknown>): Promise<void> {
  const left = new AbortController();
  const unlink = whenAborted(c.req.raw.signal, () => left.abort());
  const body = copyBody(q, c.res, left.signal).catch(() => null);
  const saved = body.finally(unlink).then(save);
  q.host.background(saved);
  if (await atMost(q, WHOLE_BODY_MS, body)) return void (await saved);
  const reader = c.res.body!.getReader();
  const source: UnderlyingDefaultSource<Uint8Array> = {
    pull: async (out) => {
      const { done, value } = await reader.read().catch((error: unknown) => saved.then(() => Promise.reject(error)));
      if (!done) return out.enqueue(value);
      await saved;
      out.close();
    },
    cancel: async (reason) => {
      left.abort();
      await Promise.allSettled([reader.cancel(reason), saved]);
    },
  };
  replaceBody(c, new ReadableStream(source));
}

/**
 * Reads a copy of the body, so that a disconnected client can get it by retrying. The handler sees the disconnect only afterwards.
 * @returns the body in base64; null if it is too large @throws if it fails, or continues too long without its client
 */
async function copyBody({ host }: Client, response: Response, left: AbortSignal): Promise<string | null> {
  const reader = response.clone().body?.getReader();
  if (reader === undefined) return "";
  const over = new AbortController();
  const giveUp = (): void => abortQuietly(over);
  const unlink = whenAborted(left, () => void host.sleep(WITHOUT_CLIENT_MS, over.signal).then(giveUp, () => {}));
  try {
    for (let text = ""; text.length <= BODY_BYTES_MAX;) {
      const { done, value } = await unlessAborted(reader.read(), over.signal);
      if (done) return encodeBase64(text as Bytes);
      text += fromUint8Array(value.subarray(0, BODY_BYTES_MAX + 1));
    }
    return null;
  } finally {
    unlink();
    giveUp();
    reader.cancel().catch(() => {}); // settles only when the client's copy has ended too
  }
}
