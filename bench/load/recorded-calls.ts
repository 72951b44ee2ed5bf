/** Records the requests of the SDK, and repeats them over bare TLS sockets, so that the callers do not limit the rate. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectTls } from "node:tls";
import { type FullClient, connect } from "../../client/all.ts";
import { REQUEST_ID_PREFIX } from "../../core/recipes/request-id.ts";
import type { Defer } from "../cleanup.ts";
import { onMessages } from "./http-messages.ts";
import { KEYS } from "./production-operations.ts";

/** Makes call number `n`. */
export type SdkCall = (q: FullClient, n: number) => Promise<unknown>;

interface RecordedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The requests of one call. */
export type Recording = readonly RecordedRequest[];

/** Sends the requests of call number `n`. @returns the last reply */
export type BareCaller = (recording: Recording, n: number) => Promise<string>;

/** The number of the recorded call, which its names contain. */
const RECORDED = 777;
const ID_START = randomBytes(7).toString("hex");
let ids = 0;

/** Makes a call, and returns its requests. */
export async function record(url: string, token: string, call: SdkCall): Promise<Recording> {
  const requests: RecordedRequest[] = [];
  const send = async (to: string, init: RequestInit): Promise<Response> => {
    const { pathname, search } = new URL(to);
    const headers = Object.fromEntries(new Headers(init.headers));
    requests.push({ method: init.method!, path: pathname + search, headers, body: await new Response(init.body).text() });
    return fetch(to, init);
  };
  await call(connect({ url, token, fetch: send }), RECORDED);
  return requests;
}

/** Opens a connection with one request in progress at a time. */
export async function bareCaller(port: number, token: string, defer: Defer): Promise<BareCaller> {
  const socket = connectTls(port, "127.0.0.1");
  defer(() => void socket.destroy());
  let settle: (reply: string) => void;
  onMessages(socket, (_, whole) => settle(whole));
  await once(socket, "secureConnect");
  return async (recording, n) => {
    // A lock gets a lease of its own, and its release the guard from the reply before.
    const lease = /[?&]id=(\d+)/.exec(recording[0]!.path)?.[1] ?? "no lease";
    const fill = (text: string): string =>
      text
        .replace(lease, `${1e15 + n}`)
        .replace(`key${RECORDED}`, `key${n % KEYS}`)
        .replace(`lock${RECORDED}`, `lock${n}`);
    let reply = "";
    for (const { method, path, headers, body } of recording) {
      const fields: Record<string, string> = { ...headers, authorization: `Bearer ${token}` };
      if ("idempotency-key" in fields) fields["idempotency-key"] = REQUEST_ID_PREFIX + ID_START + (ids++).toString(16).padStart(10, "0");
      if ("quorate-guard" in fields) fields["quorate-guard"] = /"guard":"([^"]+)"/.exec(reply)![1]!;
      const content = fill(body);
      let text = `${method} ${fill(path)} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${content.length}\r\n`;
      for (const name in fields) text += `${name}: ${fields[name]}\r\n`;
      reply = await new Promise((resolve) => {
        settle = resolve;
        socket.write(`${text}\r\n${content}`, "latin1");
      });
    }
    return reply;
  };
}
