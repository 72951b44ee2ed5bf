/**
 * Lets a program read a response that a gateway on Node passes on compressed. `body` and the methods that return bytes match the headers,
 * because servers send those. The methods that parse the content decompress it, as they do after `fetch`.
 */
import { builtIn } from "../../transport/node/modules.ts";
import { describeDecoded } from "../content-encoding.ts";

type Bytes = Uint8Array<ArrayBuffer>;

const DECOMPRESSORS = { gzip: "gunzip", "x-gzip": "gunzip", deflate: "inflate", br: "brotliDecompress", zstd: "zstdDecompress" } as const;

/** Replaces `text`, `json`, `formData` and `clone` of this response, unless its encoding is unknown. */
export function withReadableText(response: Response): Response {
  const encodings = (response.headers.get("content-encoding") ?? "").toLowerCase().split(/\s*,\s*/);
  if (!encodings.every((name): name is keyof typeof DECOMPRESSORS => Object.hasOwn(DECOMPRESSORS, name))) return response;
  const decoded = async (): Promise<Response> => {
    const compressed = response.arrayBuffer();
    // Programs copy the headers into a response with the changed text.
    describeDecoded(response.headers);
    let bytes = new Uint8Array(await compressed);
    for (const name of encodings.toReversed()) bytes = await decompress(name, bytes);
    return new Response(bytes, { headers: response.headers });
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

function decompress(encoding: keyof typeof DECOMPRESSORS, bytes: Bytes): Promise<Bytes> {
  if (bytes.length === 0) return Promise.resolve(bytes);
  // Some servers omit the header of the zlib format, whose low four bits are 8.
  const isRaw = encoding === "deflate" && (bytes[0]! & 0x0f) !== 8;
  const run = builtIn("zlib")[isRaw ? "inflateRaw" : DECOMPRESSORS[encoding]];
  return new Promise((resolve, reject) => run(bytes, (error, result) => (error ? reject(error) : resolve(result))));
}
