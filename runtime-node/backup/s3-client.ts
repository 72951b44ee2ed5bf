/**
 * Signed requests to one bucket of an S3-compatible service, with timeouts and retries.
 * Source: https://docs.aws.amazon.com/AmazonS3/latest/API/
 */
import { createHash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { AwsV4Signer } from "aws4fetch";
import { QuorateError } from "../../core/errors.ts";
import { ConfigError } from "../config/config-error.ts";
import { causeOf, describeRefusal, elementsIn, readLimitedText } from "./aws-responses.ts";
import { type Credentials, findCredentials } from "./s3-credentials.ts";

/** Time for sending a request, and for each chunk of a response. A part of 8 MiB needs 0.6 Mbit/s. */
const IDLE_MS = 120_000;
/** Pauses before a request is repeated after a lost connection or an error of the service. */
const RETRY_MS: readonly number[] = [200, 1_000, 3_000];
/** Statuses below 500 that ask for a repetition. Amazon reports a stalled upload with 400 and the code `RequestTimeout` instead. */
const TEMPORARY_STATUSES: readonly number[] = [408, 429];
const TEMPORARY_CODES: readonly string[] = ["RequestTimeout", "IncompleteBody", "OperationAborted"];

export interface S3Options {
  readonly bucket: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  /** Has the credentials, and defaults for endpoint and region. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Replaces `RETRY_MS` in tests. */
  readonly retryMs?: readonly number[];
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer>;
  /** The root element of the response. One that lacks its end was cut short, so the request is repeated. */
  readonly result?: string;
  readonly signal: AbortSignal | undefined;
}

interface Reply {
  readonly status: number;
  readonly headers: Headers;
  /** Must be read, at least in part. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export class S3Client {
  /** The URL of the bucket, without a slash at the end. */
  readonly url: string;
  readonly #bucket: string;
  readonly #region: string;
  readonly #credentials: Credentials;
  readonly #retryMs: readonly number[];

  /** @throws ConfigError for missing credentials, or an invalid endpoint or region */
  constructor({ bucket, environment, retryMs = RETRY_MS, ...given }: S3Options) {
    // Secrets that were made from files often end with a line break.
    const variable = (name: string): string | undefined => environment[name]?.trim() || undefined;
    const region = given.region ?? variable("AWS_REGION") ?? "us-east-1";
    if (!/^[\w-]+$/.test(region)) throw new ConfigError(`the S3 region is ${JSON.stringify(region)}; expected a name such as eu-west-1`);
    const endpoint = given.endpoint ?? variable("AWS_ENDPOINT_URL_S3") ?? variable("AWS_ENDPOINT_URL");
    this.url = bucketUrl(bucket, region, endpoint);
    this.#bucket = bucket;
    this.#region = region;
    // A token that is meant for another service must not be sent to Amazon.
    const isAmazon = endpoint === undefined || /\.amazonaws\.com(\.cn)?$/.test(new URL(endpoint).hostname);
    this.#credentials = findCredentials({ bucket, variable, stsUrl: isAmazon ? `https://${amazonHost("sts", region)}` : endpoint });
    this.#retryMs = retryMs;
  }

  /** Sends a request whose response is short. @throws QuorateError `notFound` or `unavailable` */
  call(request: S3Request): Promise<{ readonly headers: Headers; readonly text: string }> {
    return this.#send(request, async ({ status, headers, chunks }) => {
      const text = await readLimitedText(chunks);
      // The completion of a multipart upload sends the status 200 first, then whitespace, and only then its result or an error.
      if (text.includes("<Error>")) throw this.#refusal(request, status, text);
      if (request.result !== undefined && !text.includes(`</${request.result}>`))
        throw this.#failure(request, "the response is incomplete");
      return { headers, text };
    });
  }

  /** Reads an object. @throws QuorateError `notFound` or `unavailable` */
  async *download(key: string, signal: AbortSignal | undefined): AsyncIterable<Uint8Array> {
    yield* await this.#send({ method: "GET", key, signal }, async ({ chunks }) => chunks);
  }

  /** @param read gets a response with a successful status. If it throws, the request is repeated */
  async #send<T>(request: S3Request, read: (reply: Reply) => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      let isTemporary = true;
      try {
        const reply = await this.#sendOnce(request);
        const { status } = reply;
        if (status < 300) return await read(reply);
        const text = await readLimitedText(reply.chunks);
        isTemporary = status >= 500 || TEMPORARY_STATUSES.includes(status) || TEMPORARY_CODES.includes(elementsIn(text, "Code")[0] ?? "");
        if (!isTemporary && (status === 400 || status === 403)) this.#credentials.invalidate?.();
        throw this.#refusal(request, status, text);
      } catch (error) {
        const delayMs = this.#retryMs[attempt];
        if (!isTemporary || delayMs === undefined || request.signal?.aborted === true) throw error;
        await pause(delayMs, undefined, { signal: request.signal });
      }
    }
  }

  async #sendOnce(request: S3Request): Promise<Reply> {
    const { method, key, query = {}, body, signal } = request;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encode(value)}`);
    const url = `${this.url}/${key.split("/").map(encode).join("/")}${search.length === 0 ? "" : "?"}${search.join("&")}`;
    // The service then refuses a damaged body. Buckets with Object Lock require this header.
    const checksum = body === undefined ? {} : { "content-md5": await md5Of(body) };
    const signing = { ...(await this.#credentials.key(signal)), region: this.#region, service: "s3" };
    const { headers } = await new AwsV4Signer({ ...signing, method, url, headers: checksum }).sign();
    const ended = new AbortController();
    const idle = setTimeout(() => ended.abort(new Error(`no response for ${IDLE_MS / 1_000} s`)), IDLE_MS).unref();
    const fail = (error: unknown): never => {
      clearTimeout(idle);
      throw this.#failure(request, causeOf(error));
    };
    const response = await fetch(url, {
      method,
      headers,
      body: body ?? null,
      redirect: "manual", // a backup goes only to the configured address
      signal: signal === undefined ? ended.signal : AbortSignal.any([signal, ended.signal]),
    }).catch(fail);
    async function* chunks(): AsyncIterable<Uint8Array> {
      try {
        for await (const chunk of response.body ?? []) {
          idle.refresh();
          yield chunk;
        }
      } catch (error) {
        fail(error);
      } finally {
        clearTimeout(idle);
      }
    }
    return { status: response.status, headers: response.headers, chunks: chunks() };
  }

  #refusal(request: S3Request, status: number, text: string): QuorateError {
    const advice =
      status === 403
        ? ` (check ${this.#credentials.advice})`
        : status >= 300 && status < 400
          ? " (check --backup-s3-region and --backup-s3-endpoint)"
          : "";
    return this.#failure(request, describeRefusal(status, text) + advice, status === 404 ? "notFound" : "unavailable");
  }

  #failure({ method, key }: S3Request, why: string, reason: "notFound" | "unavailable" = "unavailable"): QuorateError {
    const verb = method === "GET" ? (key === "" ? "list" : "read") : method === "DELETE" ? "delete" : "write";
    return new QuorateError(reason, reason, `cannot ${verb} s3://${this.#bucket}/${key} at ${new URL(this.url).origin}: ${why}`);
  }
}

const amazonHost = (service: "s3" | "sts", region: string): string =>
  `${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;

function bucketUrl(bucket: string, region: string, endpoint: string | undefined): string {
  if (endpoint === undefined) {
    const host = amazonHost("s3", region);
    // Amazon's certificate does not cover host names with further dots.
    return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
  }
  if (endpoint.includes("@"))
    throw new ConfigError("the S3 endpoint contains credentials: put them into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  if (/^https?:\/\/[^?#]+$/.test(endpoint) && URL.canParse(endpoint)) return `${endpoint.replace(/\/+$/, "")}/${bucket}`;
  throw new ConfigError(`the S3 endpoint is ${JSON.stringify(endpoint)}; expected http://HOST:PORT or https://HOST`);
}

/** Percent-encodes everything that the signature does. */
const encode = (text: string): string =>
  encodeURIComponent(text).replaceAll(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);

/** Hashes in slices, so that requests of clients are served in between. */
async function md5Of(body: Uint8Array): Promise<string> {
  const [hash, sliceBytes] = [createHash("md5"), 1 << 20];
  for (let at = 0; at < body.length; at += sliceBytes) {
    if (at > 0) await pause(0);
    hash.update(body.subarray(at, at + sliceBytes));
  }
  return hash.digest("base64");
}
