/**
 * Recovers the bytes of a request body that middleware has read. Hono caches a body in the form in which it was first read, and derives
 * the other forms from that. Text, JSON and form data do not convert back to the same bytes.
 */
import type { Context, MiddlewareHandler } from "hono";
import { stillDeferred } from "./defer-raw.ts";

/** The message for a request whose body cannot be recovered. */
export const BODY_LOST =
  "the request was not executed, because middleware consumed its body and the original bytes are lost: " +
  "call `await c.req.arrayBuffer()` before anything else reads the body, and read it through `c.req`, not `c.req.raw`";

/** Makes later middleware cache the bytes first. It reads nothing itself, because some request bodies are endless streams. */
export const cacheBytesFirst: MiddlewareHandler = ({ req }, next) => {
  if (stillDeferred(req) === undefined && req.raw.bodyUsed) return next();
  const copy = async (): Promise<Response> =>
    new Response(await req.arrayBuffer(), { headers: { "content-type": req.header("content-type") ?? "" } });
  for (const form of ["text", "json", "formData"] as const) Object.assign(req, { [form]: async () => (await copy())[form]() });
  return next();
};

/** Returns the request with its original body unread, or undefined if that body is lost. */
export async function withOriginalBody({ req, env }: Context): Promise<Request | undefined> {
  if (!req.raw.bodyUsed) return req.raw;
  const { url, method, headers, signal } = req.raw;
  const [form] = Object.keys(req.bodyCache);
  if (form !== "arrayBuffer" && form !== "blob" && form !== "text") return undefined;
  const body = await req.arrayBuffer();
  if (form === "text") {
    // Decoding replaces invalid UTF-8 with U+FFFD, and removes a byte order mark, which only the length reveals. The program's own
    // requests, from `app.request()`, have no length and are assumed to have no such mark.
    const length = headers.get("content-length");
    const isWhole = length === null ? env === undefined && !headers.has("host") : Number(length) === body.byteLength;
    if (!isWhole || (await req.text()).includes("\uFFFD")) return undefined;
  }
  return new Request(url, { method, headers, signal, body });
}
