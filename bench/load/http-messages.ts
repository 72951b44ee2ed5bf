/** Splits what arrives on a socket into HTTP/1.1 messages with a `Content-Length`, at as little cost as possible. */
import type { Socket } from "node:net";

/** Calls `onMessage` with the head and the whole text of each message. */
export function onMessages(socket: Socket, onMessage: (head: string, whole: string) => void): void {
  let rest = "";
  socket.setNoDelay(true).on("error", () => {}); // the other end is stopped when the benchmark ends
  socket.on("data", (chunk: Buffer) => {
    rest += chunk.toString("latin1");
    for (let end; (end = rest.indexOf("\r\n\r\n")) >= 0;) {
      const head = rest.slice(0, end);
      const size = end + 4 + Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0);
      if (rest.length < size) return;
      const whole = rest.slice(0, size);
      rest = rest.slice(size);
      onMessage(head, whole);
    }
  });
}
