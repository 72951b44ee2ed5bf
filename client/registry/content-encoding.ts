/** `fetch` decompresses a body, but keeps the headers of the compressed one. Nobody could read such a response if a gateway returned it. */
import { isNode } from "../transport/node/modules.ts";
import { isAtLeast } from "../transport/send-once.ts";

/** Lets `fetch` offer the encodings that it can decode, instead of those of a forwarded request. */
export function resetAcceptEncoding(headers: Headers): void {
  if (headers.get("accept-encoding") !== "identity") headers.delete("accept-encoding");
}

/** Returns a response whose headers describe its body. @param sent the headers of the request */
export function withDecodedHeaders(response: Response, sent: Headers): Response {
  const { status, statusText, url, redirected } = response;
  if (!wasDecoded(response, sent)) return response;
  const headers = new Headers(response.headers);
  headers.delete("content-encoding");
  headers.delete("content-length");
  const hasBody = ![204, 205, 304].includes(status);
  const decoded = new Response(hasBody ? response.body : null, { status, statusText, headers });
  return Object.defineProperties(decoded, { url: { value: url }, redirected: { value: redirected } });
}

/** Whether `fetch` has decompressed the body of this response. @param sent the headers of the request */
export function wasDecoded({ url, headers }: Response, sent: Headers): boolean {
  const encoding = headers.get("content-encoding");
  // A response without a URL comes straight from a handler, so nothing has decoded it.
  if (encoding === null || url === "") return false;
  // Only Node undoes a list of encodings.
  const names = isNode() ? encoding.split(",") : [encoding];
  return names.every((name) => decodedEncodings(sent).includes(name.trim().toLowerCase()));
}

/** Whether a response has ranges of bytes. Those are cut from the compressed content, unlike ranges in another unit, such as rows. */
export function hasByteRanges(status: number, headers: Headers): boolean {
  return status === 206 && /^(bytes |multipart\/byteranges)/i.test(headers.get("content-range") ?? headers.get("content-type") ?? "");
}

/** Makes the headers of a compressed response fit its decompressed body. A strong ETag, or ranges, would promise the same bytes. */
export function describeDecoded(headers: Headers): void {
  for (const name of ["content-encoding", "content-length", "accept-ranges"]) headers.delete(name);
  const tag = headers.get("etag");
  if (tag?.startsWith('"')) headers.set("etag", `W/${tag}`);
}

/** A response does not show whether it was decoded, and the runtimes differ. */
function decodedEncodings(sent: Headers): readonly string[] {
  const isDeno = "Deno" in globalThis;
  const isWorker = "WebSocketPair" in globalThis;
  const wantsOriginal = sent.has("range") || sent.get("accept-encoding") === "identity";
  if (isDeno && wantsOriginal) return [];
  if (isDeno || isWorker) return ["gzip", "br"];
  return ["gzip", "x-gzip", "br", "deflate", ...(lacksZstd() ? [] : ["zstd"])];
}

/** Node's `fetch` decompresses zstd only since undici 7.11, which came with Node 24.4. */
function lacksZstd(): boolean {
  const { process } = globalThis as { readonly process?: { readonly versions?: { readonly undici?: string } } };
  const undici = isNode() ? process?.versions?.undici : undefined;
  return undici !== undefined && !isAtLeast(undici, [7, 11]);
}
