/** Backups under a prefix in a bucket. A file larger than one part is a multipart upload, so that only one part is in memory. */
import { QuorateError, isQuorateError } from "../../core/errors.ts";
import { elementsIn } from "./aws-responses.ts";
import type { BackupStorage, StoredFile } from "./backup-storage.ts";
import type { BucketUrl } from "./bucket-url.ts";
import { S3Client, type S3Options } from "./s3-client.ts";

/** S3 needs at least 5 MiB, and R2 needs parts of equal size. */
export const PART_BYTES = 8 << 20;
/** The limit of S3, which makes 78 GiB. */
const PARTS_MAX = 10_000;
/** Time for cancelling a failed upload, which a member that shuts down waits for. */
const CANCEL_MS = 2_000;

export class S3Storage implements BackupStorage {
  readonly #client: S3Client;
  readonly #bucket: string;
  /** Empty, or with a slash at the end. */
  readonly #prefix: string;

  /** @throws ConfigError as `S3Client` */
  constructor({ bucket, path }: BucketUrl, options: Omit<S3Options, "bucket">) {
    this.#client = new S3Client({ ...options, bucket });
    this.#bucket = bucket;
    this.#prefix = path.map((part) => `${part}/`).join("");
  }

  locate(name = ""): string {
    return `s3://${this.#bucket}/${this.#prefix}${name}`;
  }

  async list(signal?: AbortSignal): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const query: Record<string, string> = { "list-type": "2", delimiter: "/", prefix: this.#prefix };
    for (;;) {
      const { text } = await this.#client.call({ method: "GET", key: "", query, signal });
      if (!text.includes("</ListBucketResult>")) throw this.#unexpected("a list of objects");
      for (const item of text.split("<Contents>").slice(1)) {
        const [key = ""] = elementsIn(item, "Key");
        const name = key.slice(this.#prefix.length);
        if (key.startsWith(this.#prefix) && /^[^/]+$/.test(name)) files.push({ name, bytes: Number(elementsIn(item, "Size")[0]) });
      }
      if (elementsIn(text, "IsTruncated")[0] !== "true") return files;
      const [token] = elementsIn(text, "NextContinuationToken");
      if (token === undefined || token === query["continuation-token"]) throw this.#unexpected("the rest of a list");
      query["continuation-token"] = token;
    }
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void> {
    const [client, key] = [this.#client, this.#prefix + name];
    const parts: string[] = [];
    let uploadId: string | undefined;
    try {
      for await (const { body, isLast } of partsOf(chunks)) {
        if (isLast && uploadId === undefined) return void (await client.call({ method: "PUT", key, body, signal }));
        uploadId ??= elementsIn((await client.call({ method: "POST", key, query: { uploads: "" }, signal })).text, "UploadId")[0];
        if (uploadId === undefined) throw this.#unexpected("the ID of a multipart upload");
        if (parts.length === PARTS_MAX)
          throw new QuorateError("resourceExhausted", "noSpace", `${this.locate(name)} would have more than ${PARTS_MAX} parts of 8 MiB`);
        const partNumber = String(parts.length + 1);
        const { headers } = await client.call({ method: "PUT", key, query: { partNumber, uploadId }, body, signal });
        const tag = (headers.get("etag") ?? "").replaceAll("&", "&amp;").replaceAll("<", "&lt;");
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${tag}</ETag></Part>`);
      }
      await this.#complete(name, uploadId!, parts, signal);
    } catch (error) {
      // Parts are billed until the upload is cancelled. If that fails too, the first error is the one to report.
      if (uploadId !== undefined)
        await client.call({ method: "DELETE", key, query: { uploadId }, signal: AbortSignal.timeout(CANCEL_MS) }).catch(() => undefined);
      throw error;
    }
  }

  async #complete(name: string, uploadId: string, parts: readonly string[], signal: AbortSignal | undefined): Promise<void> {
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    const result = "CompleteMultipartUploadResult";
    try {
      await this.#client.call({ method: "POST", key: this.#prefix + name, query: { uploadId }, body, result, signal });
    } catch (error) {
      // If the response to a successful attempt was lost, the repetition finds no upload.
      const isForgotten = isQuorateError(error) && error.reason === "notFound";
      if (!isForgotten || !(await this.list(signal)).some((file) => file.name === name)) throw error;
    }
  }

  read(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#client.download(this.#prefix + name, signal);
  }

  async remove(name: string, signal?: AbortSignal): Promise<void> {
    try {
      await this.#client.call({ method: "DELETE", key: this.#prefix + name, signal });
    } catch (error) {
      if (!isQuorateError(error) || error.reason !== "notFound") throw error;
    }
  }

  #unexpected(what: string): QuorateError {
    return new QuorateError("unavailable", "unavailable", `${this.#client.url} did not send ${what}: check that it is an S3 service`);
  }
}

/** Regroups chunks into at least one part. All parts share a buffer. */
async function* partsOf(chunks: AsyncIterable<Uint8Array>): AsyncIterable<{ body: Uint8Array<ArrayBuffer>; isLast: boolean }> {
  const buffer = new Uint8Array(PART_BYTES);
  let used = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      if (used === PART_BYTES) {
        yield { body: buffer, isLast: false };
        used = 0;
      }
      const slice = chunk.subarray(at, at + PART_BYTES - used);
      buffer.set(slice, used);
      used += slice.length;
      at += slice.length;
    }
  }
  yield { body: buffer.subarray(0, used), isLast: true };
}
