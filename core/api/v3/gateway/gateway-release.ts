/**
 * Differences between releases of etcd's JSON gateway. Up to 3.5, an error contains its message twice. 3.6 has a newer grpc-gateway, which
 * also uses other statuses and reports unknown paths and methods in JSON. Handlers produce 3.4 replies, which are converted here for 3.7.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { CODES } from "../../../errors.ts";
import type { ApiReply, Handler, ReplySink } from "../../http/exchange.ts";
import type { MessageTable } from "../codec/message-table.ts";

/** The etcd release whose JSON is emulated. All other releases match one of these. */
export type GatewayRelease = "3.4" | "3.7";

/** The message table with only the fields that a release has. */
export function inRelease<T>(table: MessageTable<T>, release: GatewayRelease): MessageTable<T> {
  if (release === "3.7" || !table.fields.some(({ isLater }) => isLater)) return table;
  return { ...table, fields: table.fields.filter(({ isLater }) => !isLater) };
}

/** Converts a handler's replies to a release's format. */
export function repliesOf(handle: Handler, release: GatewayRelease): Handler {
  if (release === "3.4") return handle;
  return (request) => {
    const reply = handle(request);
    return reply instanceof Promise ? reply.then(changed) : changed(reply);
  };
}

const JSON_TYPE = Object.freeze({ "content-type": "application/json" });
const errorBody = (code: number | string, message: string): Bytes => `{"code":${code},"message":${message}}` as Bytes;

/** Replies of Go's own server, by status. */
const PAGES: Readonly<Record<number, ApiReply>> = {
  404: { status: 404, headers: JSON_TYPE, body: errorBody(CODES.notFound, '"Not Found"') },
  405: { status: 501, headers: JSON_TYPE, body: errorBody(CODES.unimplemented, '"Method Not Allowed"') },
};
/** Codes whose status has changed. */
const STATUS: Readonly<Record<string, number>> = { [CODES.canceled]: 499, [CODES.failedPrecondition]: 400 };

const ERROR = /^\{"error":("(?:[^"\\]|\\.)*"),"message":.*,"code":(\d+)\}$/s;
const ERROR_IN_STREAM = /^\{"error":\{"grpc_code":(\d+),"http_code":\d+,"message":("(?:[^"\\]|\\.)*"),/;

function changed(reply: ApiReply): ApiReply {
  const { status, headers, body } = reply;
  if (typeof body === "function") return { ...reply, body: (sink) => body(withChangedErrors(sink)) };
  if (status < 400 || typeof body !== "string") return reply;
  if (headers["content-type"] !== JSON_TYPE["content-type"]) return PAGES[status] ?? reply;
  const [, message, code] = ERROR.exec(body) ?? [];
  return message === undefined ? reply : { status: STATUS[code!] ?? status, headers, body: errorBody(code!, message) };
}

/** The error of a stream is a line of its own. */
function withChangedErrors(sink: ReplySink): ReplySink {
  const lineOf = (chunk: Bytes): Bytes => {
    const [, code, message] = ERROR_IN_STREAM.exec(chunk) ?? [];
    return message === undefined ? chunk : (`{"error":${errorBody(code!, message)}}` as Bytes);
  };
  return {
    write: (chunk, lineBytes) => sink.write(lineOf(chunk), lineBytes),
    onDrain: (resume) => sink.onDrain(resume),
    onClose: (closed) => sink.onClose(closed),
    end: () => sink.end(),
  };
}
