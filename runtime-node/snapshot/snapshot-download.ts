/**
 * Downloads the snapshot of a running member over its JSON gateway. POST /v3/maintenance/snapshot returns one JSON object per line,
 * `{"result":{"remaining_bytes":"…","blob":"base64"}}`; the last one has no `remaining_bytes`. (etcd sends a checksum after it; surplus
 * data is detected when the file is verified.) Any other end of the stream is an error that names the endpoint, so that an interrupted
 * download is never mistaken for a complete one.
 * Source: the gateway of etcd, https://etcd.io/docs/v3.4/dev-guide/api_grpc_gateway/
 */
import { Agent as HttpAgent, type IncomingMessage, request as requestHttp } from "node:http";
import { Agent as HttpsAgent, request as requestHttps } from "node:https";
import type { SecureContextOptions } from "node:tls";
import { environmentProxy } from "../../adapters/outbound/environment-proxy.ts";
import type { Token } from "../../client/transport/http-store.ts";
import { SNAPSHOT_FORMAT, type SnapshotFormat } from "../../core/api/v3/services/snapshot-format.ts";
import { QuorateError, isQuorateError } from "../../core/errors.ts";
import type { Login } from "../connection/credentials.ts";
import { connectionProblem } from "../connection/connection-problem.ts";

const SNAPSHOT = "/v3/maintenance/snapshot";
const AUTHENTICATE = "/v3/auth/authenticate";
/** The login error when authentication is off; requests then need no token. */
const AUTH_DISABLED = "etcdserver: authentication is not enabled";
/** Time without any data after which the member is considered dead. */
const IDLE_TIMEOUT_MS = 30_000;
/** Maximum length of a message. A member sends blobs of about 64 to 320 KiB, which base64 makes a third longer. */
const LINE_CHARACTERS_MAX = 16 * 1024 * 1024;
/** Maximum length of a reply that is not a stream. */
const ERROR_CHARACTERS_MAX = 64 * 1024;

/** Connection settings of a member. */
export interface Access {
  /** `http://host:port` or `https://host:port`, for a namespace followed by `/ns/NAME`. */
  readonly endpoint: string;
  /** For https: trusted authorities and a client certificate. Default: the authorities that Node trusts, and no certificate. */
  readonly tls?: SecureContextOptions | undefined;
  /** User and password, if no token is used. */
  readonly login?: Login | undefined;
  readonly token?: Token | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Default: Quorate's own. Members of releases that know only Quorate's own format always send that. */
  readonly format?: SnapshotFormat | undefined;
}

/**
 * Downloads a snapshot.
 * @returns its chunks in order, with backpressure on the member
 * @throws QuorateError `snapshotFailed` with the endpoint and the reason
 */
export async function* downloadSnapshot(access: Access): AsyncGenerator<Buffer, void, undefined> {
  const { endpoint, signal } = access;
  let received = 0;
  try {
    const token = await tokenFor(access);
    const reply = await post(access, SNAPSHOT, "{}", token);
    if (reply.statusCode !== 200) throw new Error(await refusal(reply));
    let complete = false;
    for await (const line of linesOf(reply)) {
      const { blob, last } = parseMessage(line);
      complete = last;
      received += blob.length;
      yield blob;
    }
    if (!complete) throw new Error("the stream ended before its last message");
  } catch (error) {
    if (isQuorateError(error)) throw error;
    const after = received === 0 ? "" : ` after ${received} bytes`;
    const message = `no snapshot from ${endpoint}${after}: ${signal?.aborted === true ? "it was interrupted" : describeDownloadError(error)}`;
    throw new QuorateError("unavailable", "snapshotFailed", message, { endpoint, received }, { cause: error });
  }
}

/** Gets a token for the requests. @returns undefined if none is needed @throws Error with the member's message if the login fails */
async function tokenFor(access: Access): Promise<string | undefined> {
  if (access.login === undefined) return typeof access.token === "function" ? access.token() : access.token;
  const reply = await post(access, AUTHENTICATE, JSON.stringify(access.login));
  const text = await textUpTo(reply, ERROR_CHARACTERS_MAX);
  if (reply.statusCode === 200) return (JSON.parse(text) as { token: string }).token;
  if (text.includes(AUTH_DISABLED)) return undefined;
  throw new Error(`the login as ${access.login.name} failed: ${describeReply(reply, text)}`);
}

function post({ endpoint, tls, signal, format = "quorate" }: Access, path: string, body: string, token?: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const url = new URL(endpoint.replace(/\/+$/, "") + path);
    const secure = url.protocol === "https:";
    const options = {
      method: "POST",
      agent: new (secure ? HttpsAgent : HttpAgent)({ proxyEnv: environmentProxy() }),
      timeout: IDLE_TIMEOUT_MS,
      headers: {
        "content-type": "application/json",
        "content-length": Buffer.byteLength(body),
        [SNAPSHOT_FORMAT]: format,
        ...(token === undefined ? {} : { authorization: token }),
      },
      ...(signal === undefined ? {} : { signal }),
    };
    const sent = secure ? requestHttps(url, { ...options, ...tls }, resolve) : requestHttp(url, options, resolve);
    sent.on("timeout", () => sent.destroy(new Error(`no data received for ${IDLE_TIMEOUT_MS / 1000} s`)));
    sent.on("error", (error) => reject(connectionProblem(error, secure && tls?.cert !== undefined)));
    sent.end(body);
  });
}

async function* linesOf(reply: IncomingMessage): AsyncGenerator<string, void, undefined> {
  reply.setEncoding("latin1");
  let rest: string[] = [];
  let held = 0;
  for await (const chunk of reply as AsyncIterable<string>) {
    const lines = chunk.split("\n");
    const unfinished = lines.pop()!;
    for (const line of lines) {
      const whole = rest.join("") + line;
      [rest, held] = [[], 0];
      if (whole !== "") yield whole;
    }
    rest.push(unfinished);
    held += unfinished.length;
    if (held > LINE_CHARACTERS_MAX) throw new Error(`received a message with more than ${LINE_CHARACTERS_MAX} characters`);
  }
  if (held > 0) yield rest.join("");
}

/** Parses a message of the stream. @throws Error for an invalid message, or with the reason for which the member aborted the stream */
function parseMessage(line: string): { blob: Buffer; last: boolean } {
  let message: { result?: { blob?: unknown; remaining_bytes?: unknown }; error?: { message?: unknown } } | null;
  try {
    message = JSON.parse(line) as typeof message;
  } catch {
    throw new Error(`the reply is not a snapshot stream: ${line.slice(0, 100)}`); // not JSON
  }
  if (message?.error !== undefined) throw new Error(`the member aborted the snapshot: ${String(message.error.message)}`);
  const { blob = "", remaining_bytes: remaining = "0" } = message?.result ?? { blob: null };
  if (typeof blob !== "string") throw new Error(`the reply is not a snapshot stream: ${line.slice(0, 100)}`);
  return { blob: Buffer.from(blob, "base64"), last: Number(remaining) === 0 };
}

async function refusal(reply: IncomingMessage): Promise<string> {
  return `the member replied ${describeReply(reply, await textUpTo(reply, ERROR_CHARACTERS_MAX))}`;
}

/** The status and the member's own message, if there is one. */
function describeReply({ statusCode }: IncomingMessage, text: string): string {
  const [, message] = /"message":("(?:[^"\\]|\\.)*")/.exec(text) ?? [];
  return `${statusCode} ${message === undefined ? text.trim().slice(0, 500) : (JSON.parse(message) as string)}`;
}

async function textUpTo(reply: IncomingMessage, charactersMax: number): Promise<string> {
  let text = "";
  reply.setEncoding("utf8");
  for await (const chunk of reply as AsyncIterable<string>) {
    text += chunk;
    if (text.length > charactersMax) break;
  }
  return text;
}

/** After several addresses failed, Node's error has no message of its own. */
function describeDownloadError(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(describeDownloadError).join("; ");
  if (!(error instanceof Error)) return String(error);
  return error.message === "aborted" ? "the connection was lost" : error.message;
}
