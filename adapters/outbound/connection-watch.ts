/**
 * Notices that the host of an outgoing request has vanished, long before the timeout of the request. Only the host's kernel has to respond,
 * so a slow or blocked handler keeps its time. A host that vanishes after it has acknowledged the request is found by the TCP keepalive of
 * the agent.
 */
import type { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { deadPeers } from "../node-http/connections/dead-peers.ts";

/** For the name lookup and the TCP handshake. The TLS handshake is left out, because it waits for a busy process. */
const CONNECT_MS = 10_000;
/** Most requests end sooner, and cause no read of the kernel's connection table. */
const MONITOR_AFTER_MS = 1_000;
const UNACKNOWLEDGED_MS = 8_000;

/**
 * @param onDead gets the error that the kernel would report minutes later. Only a bare `ETIMEDOUT` says that nothing was sent
 * @returns a function that stops watching
 */
export function watchConnection(request: ClientRequest, onDead: (error: string) => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  let stopMonitoring: (() => void) | undefined;
  let isStopped = false;
  const monitor = ({ localPort, remoteAddress, remotePort }: Socket): void => {
    const connection = { localPort, remoteAddress, remotePort, destroy: () => onDead("write ETIMEDOUT") };
    stopMonitoring = deadPeers.monitor(connection, UNACKNOWLEDGED_MS);
  };
  const onConnected = (socket: Socket): void => {
    clearTimeout(timer);
    if (!isStopped) timer = setTimeout(monitor, MONITOR_AFTER_MS, socket);
  };
  request.once("socket", (socket) => {
    if (isStopped) return;
    if (!socket.connecting) return onConnected(socket);
    timer = setTimeout(onDead, CONNECT_MS, "ETIMEDOUT");
    socket.once("connect", () => onConnected(socket));
  });
  return () => {
    isStopped = true;
    clearTimeout(timer);
    stopMonitoring?.();
  };
}
