/** Reads a WebSocket like the body of a response, with each message as a line. */
import { whenAborted } from "../../core/recipes/when-aborted.ts";

/** Detects an unresponsive member within seconds. The host of a hibernating store responds to pings without waking it. */
const PING_MS = 2_000;

/** The parts of a WebSocket that are used. */
export type MessageSocket = Pick<WebSocket, "readyState" | "send" | "close" | "onmessage" | "onclose" | "onerror">;

/** @param url with http or https @param signal closes the socket */
export function socketBody(url: string, signal: AbortSignal): ReadableStream<Uint8Array> {
  return messagesOf(new WebSocket(url.replace("http", "ws")), signal);
}

/** The same for an existing socket. */
export function messagesOf(socket: MessageSocket, signal: AbortSignal): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  return new ReadableStream({
    start: (controller) => {
      const pings = setInterval(() => socket.readyState === 1 && socket.send("ping"), PING_MS);
      // Browsers do not report why a socket could not be opened. The reader only sees that nothing has arrived.
      let unlink = (): void => {};
      const end = (): void => {
        unlink();
        socket.onmessage = socket.onclose = socket.onerror = null;
        clearInterval(pings);
        socket.close();
        controller.close();
      };
      socket.onmessage = ({ data }) => controller.enqueue(encoder.encode(`${data}\n`));
      // On Workers, no `close` may follow an error.
      socket.onclose = socket.onerror = end;
      unlink = whenAborted(signal, end);
    },
  });
}
