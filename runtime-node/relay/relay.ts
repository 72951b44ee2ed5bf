/**
 * The entry `quorate/relay`: serves the APIs of a cluster where no member can run. Use it on hosts that have `fetch` but neither files nor
 * listening sockets (such as Deno Deploy), and in front of members that are not publicly reachable. It is stateless, so any number of
 * instances can run.
 *
 *     Deno.serve(relay({ endpoints: ["http://10.0.0.1:2379", "http://10.0.0.2:2379"] }));
 *
 * If a member fails, the relay retries reads, and requests that certainly did not reach it, at another member. For other writes the outcome
 * is unknown, and the reply says so in the format of the API.
 */
import { platform } from "../../client/host.ts";
import { type Endpoint, type Endpoints, endpointsOf } from "../../client/transport/endpoints.ts";
import { neverSent } from "../../client/transport/never-sent.ts";
import { isSafeMethod, sendOnce } from "../../client/transport/send-once.ts";
import { refuseBatch, withoutBatchOffer } from "../../client/transport/without-batches.ts";
import { Access } from "../../core/api/http/access.ts";
import type { ApiReply } from "../../core/api/http/exchange.ts";
import { pathAndQuery, readBody, toResponse } from "../../core/api/http/exchange-fetch.ts";
import { bodyTooLargeReply, lostReply, noUpgradeReply, unknownPathPage, unreachableReply } from "../../core/api/http/pages.ts";
import { toUint8Array } from "../../core/bytes/bytes.ts";

export interface RelayOptions {
  /** Client URLs of one or more members. */
  readonly endpoints: readonly string[];
  /** Maximum size of a request body in bytes. Default: 2 MiB, the limit of a member. */
  readonly bodyBytesMax?: number;
  /** Timeout in milliseconds for the start of a member's reply to a read that does not wait. Default: 5 s. */
  readonly attemptMs?: number;
  /** Default: the global `fetch`. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** Paths that are forwarded. Metrics are not, since they belong to one member. */
const PATHS = /^\/(v1|v2|v3|v3beta)\/|^\/(version|health|livez|readyz)$/;

/** Hop-by-hop headers (RFC 9110 section 7.6.1), and headers that are regenerated for the next hop. */
const HOP_BY_HOP = [
  ...["connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection", "te", "trailer", "transfer-encoding"],
  ...["upgrade", "host", "content-length", "expect", "accept-encoding"],
];

const BODY_BYTES_MAX = 2 * 1024 * 1024;
const ATTEMPT_MS = 5_000;

/** A request that is being forwarded. */
interface Relayed {
  readonly request: Request;
  readonly pathAndQuery: string;
  readonly headers: Headers;
  readonly body: Uint8Array<ArrayBuffer> | null;
  /** Whether the request is safe to repeat. */
  readonly isRead: boolean;
  /** Timeout until the headers of the reply. Undefined: no limit. */
  readonly attemptMs: number | undefined;
}

/**
 * Creates a relay to a cluster.
 * @returns a handler for `Deno.serve` and other hosts that accept a Fetch handler. It never rejects.
 * @throws QuorateError badField for an invalid endpoint
 */
export function relay(options: RelayOptions): (request: Request) => Promise<Response> {
  const { bodyBytesMax = BODY_BYTES_MAX, attemptMs = ATTEMPT_MS, fetch: custom } = options;
  const send = async (url: string, init: RequestInit): Promise<Response> =>
    sendOnce((once) => (custom ?? fetch)(url, once), init, { isCustom: custom !== undefined });
  const app = new Relayer({ ...options, bodyBytesMax, attemptMs, fetch: send });
  return (request) => app.answer(request);
}

class Relayer {
  readonly #options: Required<RelayOptions>;
  readonly #endpoints: Endpoints;
  /** For replies of the relay itself, which any web page may read. Replies of members keep the members' headers. */
  readonly #access = new Access({ corsOrigins: ["*"], hosts: ["*"] });

  constructor(options: Required<RelayOptions>) {
    this.#options = options;
    this.#endpoints = endpointsOf(options.endpoints, platform);
  }

  async answer(request: Request): Promise<Response> {
    const localResponse = (reply: ApiReply): Response => toResponse(reply, request, this.#access);
    const { method, headers } = request;
    const { path, query } = pathAndQuery(request.url);
    if (headers.get("content-type")?.startsWith("application/grpc") === true) return noGrpc();
    if (!PATHS.test(path)) return localResponse(unknownPathPage(path, false));
    if (headers.has("upgrade")) return localResponse(noUpgradeReply(path));
    const refusal = refuseBatch(path);
    if (refusal !== undefined) return refusal;
    let body: Relayed["body"] = null;
    try {
      const read = await readBody(request, this.#options.bodyBytesMax);
      if (read === undefined) return localResponse(bodyTooLargeReply(path));
      if (request.body !== null) body = toUint8Array(read);
    } catch {
      return localResponse(lostReply(path)); // never read: the client has disconnected
    }
    const isRead = isSafeMethod(method) || /^\/v3(beta)?\/kv\/range$/.test(path);
    const waits = new URLSearchParams(query).has("wait") || headers.get("accept")?.includes("text/event-stream") === true;
    const reply = await this.#passOn({
      request,
      pathAndQuery: query === "" ? path : `${path}?${query}`,
      headers: passedOn(headers),
      body,
      isRead,
      attemptMs: isRead && !waits ? this.#options.attemptMs : undefined,
    });
    if (reply === "unreachable") return localResponse(unreachableReply(path));
    return reply === "lost" ? localResponse(lostReply(path)) : withoutBatchOffer(reply);
  }

  async #passOn(relayed: Relayed): Promise<Response | "unreachable" | "lost"> {
    const tried = new Set<Endpoint>();
    while (tried.size < this.#endpoints.count) {
      const endpoint = this.#endpoints.choose(tried);
      tried.add(endpoint);
      try {
        const response = await this.#sendTo(endpoint, relayed);
        // The member has no leader or is shutting down, so try another one.
        if (response.status !== 503 || !relayed.isRead || tried.size === this.#endpoints.count) return replyOf(response);
        this.#endpoints.failed(endpoint);
        await response.body?.cancel();
      } catch (error) {
        if (relayed.request.signal.aborted) return "lost"; // aborted by the client, not a failure of the member
        this.#endpoints.failed(endpoint);
        if (!relayed.isRead && !neverSent(error)) return "lost";
      }
    }
    return "unreachable";
  }

  async #sendTo(endpoint: Endpoint, { request, pathAndQuery: at, headers, body, attemptMs }: Relayed): Promise<Response> {
    const late = new AbortController();
    const timer = attemptMs === undefined ? undefined : setTimeout(() => late.abort(), attemptMs);
    const sentMs = platform.monotonicMs();
    try {
      const response = await this.#options.fetch(endpoint.url + at, {
        method: request.method,
        headers,
        body,
        redirect: "manual",
        signal: AbortSignal.any([request.signal, late.signal]),
      });
      // The duration of a waiting request says nothing about the speed of the member.
      if (attemptMs !== undefined) this.#endpoints.responded(endpoint, platform.monotonicMs() - sentMs);
      return response;
    } finally {
      clearTimeout(timer);
    }
  }
}

function passedOn(given: Headers): Headers {
  const headers = withoutConnection(given);
  // The body is forwarded unchanged. Compression would delay streams and change the length.
  headers.set("accept-encoding", "identity");
  return headers;
}

function replyOf(response: Response): Response {
  const headers = withoutConnection(response.headers);
  const length = response.headers.get("content-length");
  const packed = response.headers.get("content-encoding") ?? "identity";
  // If a proxy has compressed the reply, `fetch` has already decompressed it.
  if (packed !== "identity") headers.delete("content-encoding");
  else if (length !== null) headers.set("content-length", length);
  return new Response(response.body, { status: response.status, headers });
}

function withoutConnection(given: Headers): Headers {
  const headers = new Headers(given);
  const named = (given.get("connection") ?? "").split(",").map((name) => name.trim());
  for (const name of [...HOP_BY_HOP, ...named.filter((one) => /^[\w-]+$/.test(one))]) headers.delete(name);
  return headers;
}

/** Refuses gRPC. The status is in the headers, because Fetch responses cannot have trailers. */
function noGrpc(): Response {
  const message = "gRPC is not served here: use the JSON gateway at /v3, /v2 or /v1";
  return new Response(null, {
    status: 200,
    headers: { "content-type": "application/grpc", "grpc-status": "12", "grpc-message": encodeURI(message) },
  });
}
