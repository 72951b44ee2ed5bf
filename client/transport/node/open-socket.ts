/** Opens a TCP or TLS connection with the settings and the timeout of `fetch`. */
import { BoundedMap } from "../../../core/bounded-map.ts";
import { type Socket, type WriteDone, builtIn } from "./modules.ts";

const CONNECT_MS = 10_000;
/** The system gives up soon after its first probe, so an earlier one would turn a short gap in the network into a broken connection. */
const TCP_KEEP_ALIVE_MS = 60_000;
const SESSIONS_MAX = 100;

/** The newest TLS session of each origin, which shortens the next handshake. */
const sessions = /* @__PURE__ */ new BoundedMap<string, Uint8Array>(SESSIONS_MAX);

/** An error with the code that `fetch` has for this timeout: see never-sent.ts. */
export const errTimeout = (code: string, what: string): Error => Object.assign(new Error(`timeout: ${what}`), { code });

/** Like `setTimeout`, but it does not keep the process alive. */
export function backgroundTimer(ms: number, task: () => void): ReturnType<typeof setTimeout> {
  const timer = setTimeout(task, ms);
  (timer as unknown as { unref?(): void }).unref?.(); // a fake timer may be a number
  return timer;
}

/**
 * Starts to open a connection. Write nothing before it is open, or a failed handshake is reported as a failed write.
 * @param done is called once: without an argument if the socket is open, and with the cause if it has closed instead
 */
export function openSocket(origin: string, done: (error?: Error) => void): Socket {
  const url = new URL(origin);
  const isSecure = url.protocol === "https:";
  const address = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || (isSecure ? 443 : 80)) };
  const socket = isSecure ? connectWithTls(origin, address) : builtIn("net").connect(address);
  socket.setNoDelay(true);
  socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
  // A request listens only for a part of the socket's life, and an error without a listener ends the process.
  socket.on("error", () => {});
  readAfterFailedWrite(socket);

  const timeOut = (): void => socket.destroy(errTimeout("UND_ERR_CONNECT_TIMEOUT", `no connection to ${url.host}`));
  const timer = backgroundTimer(CONNECT_MS, timeOut);
  const settle = (error?: Error): void => {
    clearTimeout(timer);
    socket.off("close", fail);
    done(error);
  };
  const fail = (): void => settle(socket.errored ?? new Error("the connection was closed before it was open"));
  socket.on("close", fail);
  socket.once(isSecure ? "secureConnect" : "connect", () => settle());
  return socket;
}

function connectWithTls(origin: string, address: { readonly host: string; readonly port: number }): Socket {
  const servername = builtIn("net").isIP(address.host) ? "" : address.host;
  const socket = builtIn("tls").connect({ ...address, servername, session: sessions.get(origin) });
  socket.on("session", (session) => sessions.set(origin, session));
  socket.on("error", () => sessions.delete(origin));
  return socket;
}

/**
 * A server that refuses an upload responds and closes the connection. Node destroys a socket at the first failed write, even if that
 * response is waiting to be read. So such a write stays pending, until reading has reached the end of the connection.
 */
function readAfterFailedWrite(socket: Socket): void {
  const deferred =
    (done: WriteDone): WriteDone =>
    (error) => {
      const isClosedByServer = error?.code === "EPIPE" || error?.code === "ECONNRESET";
      if (isClosedByServer && !socket.destroyed) socket.once("close", () => done(error));
      else done(error);
    };
  // Node's documented interface for the implementation of a stream.
  const { _write: write, _writev: writeAll } = socket;
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, deferred(done));
  socket._writev = (chunks, done) => writeAll.call(socket, chunks, deferred(done));
}
