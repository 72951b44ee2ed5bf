/** Responds to a request that Node's parser has rejected, and closes its connection. */
import type { Socket } from "node:net";
import { currentResponseOf } from "../node-internals/node-internals.ts";

const STATUS: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
};

/** The parser reports its error again for everything that follows. */
const refused = new WeakSet<Socket>();

/** For the event `clientError` of Node's server. @returns false if the connection's error is already known */
export function refuseRequest({ code = "" }: NodeJS.ErrnoException, socket: Socket): boolean {
  const isNew = !refused.has(socket);
  refused.add(socket);
  if (code === "ECONNRESET" || !socket.writable) socket.destroy();
  else if (isNew) answerInOrder(socket, STATUS[code] ?? "400 Bad Request");
  return isNew;
}

/** Earlier requests get their replies first, or the client would attribute the error to a write that succeeded. */
function answerInOrder(socket: Socket, status: string): void {
  if (!socket.writable) return;
  const reply = currentResponseOf(socket);
  if (reply?.req.complete === true) return void reply.once("finish", () => answerInOrder(socket, status));
  // A reply in progress is only aborted, since the error would become part of its body.
  if (reply?.headersSent !== true)
    socket.write(`HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n${status}`);
  socket.destroySoon();
}
