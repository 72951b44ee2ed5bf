/**
 * Decompresses what `fetch` does, but fails if the data ends early. `DecompressionStream` refuses padding, and before Node 24.19 ignores a
 * slow reader.
 */
import { type Decompressor, builtIn } from "./modules.ts";
import { outsideRequests } from "./outside-requests.ts";

export type Chunk = Uint8Array<ArrayBuffer>;

/** Returns the next part of a body, which is not empty, or undefined at its end. */
export type ReadChunk = () => Promise<Chunk | undefined>;

const ENCODINGS = ["gzip", "x-gzip", "deflate", "br", "zstd"] as const;
/** Each encoding of a response has buffers of its own. */
const ENCODINGS_MAX = 5;

export type Encoding = (typeof ENCODINGS)[number];

/** The encodings of a `Content-Encoding` header, in the order in which they were applied. Empty unless all can be undone. */
export function encodingsOf(header: string | null | undefined): readonly Encoding[] {
  if (!header) return [];
  const names = header.toLowerCase().split(",", ENCODINGS_MAX + 1);
  const known = names.flatMap((name) => ENCODINGS.filter((encoding) => encoding === name.trim()));
  return known.length === names.length && known.length <= ENCODINGS_MAX ? known : [];
}

/** Returns the reader of the content. It reads ahead only a little, and throws a `TypeError` for data that is not valid. */
export function decompressed(read: ReadChunk, encodings: readonly Encoding[]): ReadChunk {
  return encodings.reduceRight(undone, read);
}

/** Reads to the end. */
export async function readAll(read: ReadChunk): Promise<Chunk> {
  const chunks: Chunk[] = [];
  for (let chunk = await read(); chunk !== undefined; chunk = await read()) chunks.push(chunk);
  return joined(chunks);
}

/** Copies only if there are several chunks. */
export function joined(chunks: readonly Chunk[]): Chunk {
  if (chunks.length === 1) return chunks[0]!;
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}

function undone(read: ReadChunk, encoding: Encoding): ReadChunk {
  const content = contentOf(read, encoding);
  return async () => (await content.next()).value;
}

async function* contentOf(read: ReadChunk, encoding: Encoding): AsyncGenerator<Chunk, undefined> {
  const first = await read();
  if (first === undefined) return undefined;
  // The context of a request may refer to this body. Node cannot collect such a cycle through a native object.
  const decompressor = outsideRequests(decompressorOf, encoding, first);
  let readFailure: { readonly error: unknown } | undefined;
  feed(decompressor, first, read).catch((error: unknown) => {
    readFailure = { error };
    decompressor.destroy();
  });
  try {
    yield* decompressor;
  } catch (cause) {
    throw readFailure ? readFailure.error : new TypeError("terminated", { cause });
  }
  return undefined;
}

async function feed(decompressor: Decompressor, first: Chunk, read: ReadChunk): Promise<void> {
  for (let chunk: Chunk | undefined = first; chunk !== undefined && !decompressor.destroyed; chunk = await read()) {
    await new Promise<void>((resolve) => decompressor.write(chunk, resolve));
  }
  decompressor.end();
}

function decompressorOf(encoding: Encoding, start: Chunk): Decompressor {
  const zlib = builtIn("zlib");
  switch (encoding) {
    case "gzip":
    case "x-gzip":
      return zlib.createGunzip();
    case "deflate": {
      // Some servers omit the header of the zlib format, whose low four bits are 8.
      const hasHeader = (start[0]! & 0x0f) === 8;
      return zlib[hasHeader ? "createInflate" : "createInflateRaw"]();
    }
    case "br":
      return zlib.createBrotliDecompress();
    case "zstd":
      return zlib.createZstdDecompress();
  }
}
