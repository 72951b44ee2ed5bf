/**
 * Lets a program read a response that a gateway on Node passes on compressed. `body` and the methods that return bytes match the headers,
 * because servers send those. The methods that parse the content decompress it, as they do after `fetch`.
 */
import { type Chunk, decompressed, encodingsOf, readAll } from "../../transport/node/decompression.ts";
import { describeDecoded } from "../content-encoding.ts";

/** Replaces `text`, `json`, `formData` and `clone` of this response, unless its encoding is unknown. */
export function withReadableText(response: Response): Response {
  const encodings = encodingsOf(response.headers.get("content-encoding"));
  if (encodings.length === 0) return response;
  const decoded = async (): Promise<Response> => {
    const compressed = response.arrayBuffer();
    // Programs copy the headers into a response with the changed text.
    describeDecoded(response.headers);
    const unread: Chunk[] = [new Uint8Array(await compressed)].filter(({ length }) => length > 0);
    const content = await readAll(decompressed(async () => unread.pop(), encodings));
    return new Response(content, { headers: response.headers });
  };
  const clone = response.clone.bind(response);
  const methods = {
    text: async () => (await decoded()).text(),
    json: async () => (await decoded()).json(),
    formData: async () => (await decoded()).formData(),
    clone: () => withReadableText(clone()),
  };
  // Not assigned, because the methods of @hono/node-server's `Response` are read-only.
  for (const [name, value] of Object.entries(methods)) Object.defineProperty(response, name, { value, configurable: true, writable: true });
  return response;
}
