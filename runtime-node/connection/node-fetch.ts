/**
 * `fetch` on top of `node:http`. The built-in `fetch` would need another library for custom certificates and for closing connections on
 * exit. Also, loading it (or `Response` and `Headers`) doubles the run time of a short command, so responses are plain objects with only
 * the members that `client/transport/http-store.ts` and the commands use.
 */
import type { Agent as HttpAgent, ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import type { Agent as HttpsAgent, AgentOptions } from "node:https";
import { DIRECT, type ProxyVariables } from "../../adapters/outbound/environment-proxy.ts";
import type { Fetch } from "../../client/transport/http-store.ts";
import { connectionProblem } from "./connection-problem.ts";
import { destinationOf } from "./socket-endpoint.ts";

// An import evaluates the export `WebSocket`, which loads Node's `fetch`. Older versions of Deno and Bun lack this function, and that cost.
const { Agent, request: requestHttp } = process.getBuiltinModule?.("node:http") ?? (await import("node:http"));

export interface NodeFetch {
  readonly fetch: Fetch;
  /** Closes all connections, including those in use. */
  close(): void;
}

/** The part of a `Response` that client commands use. */
interface Reply extends Pick<Response, "ok" | "status" | "body" | "text"> {
  readonly headers: Pick<Headers, "get" | "has">;
}

type Send = (url: string, options: RequestOptions, answered: (reply: IncomingMessage) => void) => ClientRequest;

/** @param tls for https: trusted authorities and the client certificate */
export function nodeFetch(tls: AgentOptions, proxyEnv: ProxyVariables = DIRECT): NodeFetch {
  const agent: HttpAgent = new Agent({ keepAlive: true, proxyEnv });
  const sendPlain: Send = (url, options, answered) => requestHttp(url, { ...options, agent }, answered);
  let secureAgent: HttpsAgent | undefined;
  /** Loads TLS, which commands on plain HTTP do without. */
  const secureSender = async (): Promise<Send> => {
    const { Agent: TlsAgent, request } = await import("node:https");
    const shared = (secureAgent ??= new TlsAgent({ ...tls, keepAlive: true, proxyEnv }));
    return (url, options, answered) => request(url, { ...options, agent: shared }, answered);
  };
  const fetch = async (requested: string, { method = "GET", headers = {}, body, signal }: RequestInit): Promise<Reply> => {
    const { url, ...at } = destinationOf(requested);
    const secure = url.startsWith("https:");
    const send = secure ? await secureSender() : sendPlain;
    return new Promise((resolve, reject) => {
      const options = { ...at, method, headers: headers as Record<string, string>, ...(signal ? { signal } : {}) };
      const sent = send(url, options, (reply) => resolve(replyOf(reply)));
      sent.on("error", (error) =>
        reject(
          signal?.aborted === true ? (signal.reason as Error) : withMessage(connectionProblem(error, secure && tls.cert !== undefined)),
        ),
      );
      sent.end(body as string | undefined);
    });
  };
  return {
    fetch: fetch as Fetch,
    close: () => {
      agent.destroy();
      secureAgent?.destroy();
    },
  };
}

function replyOf(reply: IncomingMessage): Reply {
  const status = reply.statusCode ?? 0;
  return {
    status,
    ok: status >= 200 && status < 300,
    headers: { get: (name) => reply.headers[name.toLowerCase()]?.toString() ?? null, has: (name) => name.toLowerCase() in reply.headers },
    get body() {
      return process.getBuiltinModule("node:stream").Readable.toWeb(reply) as ReadableStream<Uint8Array<ArrayBuffer>>;
    },
    text: async () => {
      let text = "";
      for await (const part of reply.setEncoding("utf8")) text += part as string;
      return text;
    },
  };
}

/** After several addresses failed, Node's error has no message of its own. */
function withMessage(error: Error): Error {
  if (!(error instanceof AggregateError) || error.message !== "") return error;
  const errors = error.errors as Error[];
  return new AggregateError(errors, errors.map(({ message }) => message).join("; "));
}
