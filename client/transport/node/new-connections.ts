/**
 * The connections that are being opened. One that takes longer than its request may wait is left to finish, and serves a later request.
 * Otherwise a client behind a slow name server would never get one. Each request still opens its own, because an earlier one may hang.
 */
import { isTimeout } from "../../../core/recipes/scope.ts";
import { whenAborted } from "../../../core/recipes/when-aborted.ts";
import { keepUnused } from "./kept-connections.ts";
import type { Socket } from "./modules.ts";
import { backgroundTimer, openSocket } from "./open-socket.ts";
import { outsideRequests } from "./outside-requests.ts";

/** How many connections to one origin may go on opening without a request. A host that is down must not use up the file descriptors. */
const ABANDONED_MAX = 8;
/**
 * How long an abandoned connection may spend in the TCP handshake, during which Node cannot let the process exit. The handshake is one
 * round trip, so a longer one has lost a packet, and a new connection would be as quick.
 */
const HANDSHAKE_MS = 1_000;

interface Waiter {
  readonly resolve: (socket: Socket) => void;
  readonly reject: (error: unknown) => void;
}

interface Opening {
  readonly socket: Socket;
  /** undefined if the request that has started it no longer needs it. */
  waiter: Waiter | undefined;
  /** Whether `HANDSHAKE_MS` have passed since the name was resolved. */
  isHandshakeDue: boolean;
}

/** By origin, oldest first. */
const openings = /* @__PURE__ */ new Map<string, Set<Opening>>();

/** Waits for a connection that no request has used. @throws TypeError whose cause is the error of the connection; the signal's reason */
export async function newConnection(origin: string, signal: AbortSignal | undefined): Promise<Socket> {
  const opening = outsideRequests(startOpening, origin);
  const opened = new Promise<Socket>((resolve, reject) => (opening.waiter = { resolve, reject }));
  const unlink = whenAborted(signal, () => abandon(origin, opening, signal!.reason));
  try {
    return await opened;
  } finally {
    unlink();
  }
}

function startOpening(origin: string): Opening {
  const socket = openSocket(origin, (error) => finish(origin, opening, error));
  const opening: Opening = { socket, waiter: undefined, isHandshakeDue: false };
  const onDue = (): void => {
    opening.isHandshakeDue = true;
    if (opening.waiter === undefined && socket.connecting) socket.destroy();
  };
  socket.once("connectionAttempt", () => backgroundTimer(HANDSHAKE_MS, onDue));
  openings.set(origin, (openings.get(origin) ?? new Set<Opening>()).add(opening));
  return opening;
}

function finish(origin: string, opening: Opening, cause: Error | undefined): void {
  const others = openings.get(origin)!;
  others.delete(opening);
  if (others.size === 0) openings.delete(origin);
  if (cause !== undefined) return takeWaiter(opening)?.reject(new TypeError("fetch failed", { cause }));
  const served = opening.waiter === undefined ? [...others].find((other) => other.waiter !== undefined) : opening;
  if (served === undefined) return keepUnused(origin, opening.socket);
  opening.socket.ref();
  takeWaiter(served)!.resolve(opening.socket);
  if (served !== opening) continueInBackground(served);
}

function abandon(origin: string, opening: Opening, reason: unknown): void {
  const waiter = takeWaiter(opening);
  if (waiter === undefined) return;
  waiter.reject(reason);
  const mayFinish = isTimeout(reason) && abandonedCount(origin) <= ABANDONED_MAX;
  if (mayFinish) continueInBackground(opening);
  else opening.socket.destroy();
}

function continueInBackground({ socket, isHandshakeDue }: Opening): void {
  if (isHandshakeDue && socket.connecting) socket.destroy();
  else socket.unref();
}

function abandonedCount(origin: string): number {
  let count = 0;
  for (const { waiter, socket } of openings.get(origin)!) if (waiter === undefined && !socket.destroyed) count++;
  return count;
}

function takeWaiter(opening: Opening): Waiter | undefined {
  const { waiter } = opening;
  opening.waiter = undefined;
  return waiter;
}
