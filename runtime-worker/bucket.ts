/**
 * Stores files of any size in a bucket of R2. Source: https://developers.cloudflare.com/r2/api/workers/workers-api-reference/.
 */

/** The part of a bucket's binding that is used here. */
export interface Bucket {
  put(key: string, value: Uint8Array): Promise<unknown>;
  get(key: string): Promise<{ readonly body: ReadableStream<Uint8Array> } | null>;
  /** In the order of their keys. */
  list(options: { readonly prefix: string; readonly cursor?: string }): Promise<BucketPage>;
  delete(keys: string[]): Promise<void>;
  createMultipartUpload(key: string): Promise<Upload>;
}

interface BucketPage {
  readonly objects: readonly BucketFile[];
  readonly truncated: boolean;
  readonly cursor?: string;
}

export interface BucketFile {
  readonly key: string;
  readonly size: number;
}

interface Upload {
  uploadPart(number: number, value: Uint8Array): Promise<object>;
  complete(parts: object[]): Promise<unknown>;
  abort(): Promise<void>;
}

/** All parts but the last must have the same size, of at least 5 MiB. */
const PART_BYTES = 8 * 2 ** 20;
/** Most files are small, and many objects can share one isolate's memory. */
const FIRST_BYTES = 64 * 1024;
/** Number of files that can be deleted at once. */
const DELETED_MAX = 1_000;

/**
 * Streams a file to the bucket, buffering at most one part. It becomes visible only when complete.
 * @returns its size
 */
export async function upload(bucket: Bucket, key: string, chunks: AsyncIterable<Uint8Array>): Promise<number> {
  let part = new Uint8Array(FIRST_BYTES);
  const sent: object[] = [];
  let filled = 0;
  let parts: Upload | undefined;
  try {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        const taken = chunk.subarray(at, at + PART_BYTES - filled);
        if (filled + taken.length > part.length) part = extended(part, filled + taken.length);
        part.set(taken, filled);
        [at, filled] = [at + taken.length, filled + taken.length];
        if (filled < PART_BYTES) continue;
        parts ??= await bucket.createMultipartUpload(key);
        sent.push(await parts.uploadPart(sent.length + 1, part));
        filled = 0;
      }
    }
    const bytes = sent.length * PART_BYTES + filled;
    if (parts === undefined) await bucket.put(key, part.subarray(0, filled));
    else {
      if (filled > 0) sent.push(await parts.uploadPart(sent.length + 1, part.subarray(0, filled)));
      await parts.complete(sent);
    }
    return bytes;
  } catch (error) {
    await parts?.abort().catch(() => {}); // the platform removes incomplete uploads after a week
    throw error;
  }
}

/** Copies a part into a buffer of at least `bytes`. */
function extended(part: Uint8Array, bytes: number): Uint8Array<ArrayBuffer> {
  const longer = new Uint8Array(Math.min(PART_BYTES, Math.max(bytes, 2 * part.length)));
  longer.set(part);
  return longer;
}

/** Deletes any number of files. */
export async function remove(bucket: Bucket, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += DELETED_MAX) await bucket.delete(keys.slice(at, at + DELETED_MAX));
}

/** Lists all files whose keys begin with `prefix`. */
export async function filesIn(bucket: Bucket, prefix: string): Promise<readonly BucketFile[]> {
  const found: BucketFile[] = [];
  for (let cursor: string | undefined; ;) {
    const page = await bucket.list({ prefix, ...(cursor !== undefined && { cursor }) });
    found.push(...page.objects.map(({ key, size }) => ({ key, size })));
    if (!page.truncated) return found;
    cursor = page.cursor;
  }
}
