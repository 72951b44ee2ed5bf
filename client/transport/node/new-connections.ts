/**
 * The connections that are being opened. One that takes longer than its request may wait is left to finish, and serves a later request.
 * Otherwise a client behind a slow name server would never get one. Each request still opens its own, because an earlier one may hang.
 */
import { isTimeout } from "../../../core/recipes/scope.ts";
import { whenAborted } from "../../../core/recipes/when-aborted.ts";
import { keepUnused } from "./kept-connections.ts";
import type { Socket } from "./modules.ts";
import { openSocket } from "./open-socket.ts";
import { outsideRequests } from "./outside-requests.ts";

/** How many connections to one origin may go on opening without a request. A host that is down must not use up the file descriptors. */
const ABANDONED_MAX = 8;

interface Waiter {
  readonly resolve: (socket: Socket) => void;
  readonly reject: (error: unknown) => void;
}

interface Opening {
  readonly socket: Socket;
  /** undefined if the request that has started it no longer needs it. */
  waiter: Waiter | undefined;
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
  const opening: Opening = { socket: openSocket(origin, (error) => finish(origin, opening, error)), waiter: undefined };
  openings.set(origin, (openings.get(origin) ?? new Set<Opening>()).add(opening));
  return opening;
}

function finish(origin: string, opening: Opening, cause: Error | undefined): void {
  const others = openings.get(origin)!;
  others.delete(opening);
  if (others.size === 0) openings.delete(origin);
  if (cause !== undefined) return takeWaiter(opening)?.reject(new TypeError("fetch failed", { cause }));
  const waiter = takeWaiter(opening) ?? takeWaiter([...others].find((other) => other.waiter !== undefined));
  if (waiter === undefined) keepUnused(origin, opening.socket);
  else waiter.resolve(opening.socket);
}

function abandon(origin: string, opening: Opening, reason: unknown): void {
  const waiter = takeWaiter(opening);
  if (waiter === undefined) return;
  waiter.reject(reason);
  // A connection that is being opened keeps the process alive, so a request that was merely canceled leaves none.
  const mayFinish = isTimeout(reason) && abandonedCount(origin) <= ABANDONED_MAX;
  if (!mayFinish) opening.socket.destroy();
}

function abandonedCount(origin: string): number {
  let count = 0;
  for (const { waiter, socket } of openings.get(origin)!) if (waiter === undefined && !socket.destroyed) count++;
  return count;
}

function takeWaiter(opening: Opening | undefined): Waiter | undefined {
  const waiter = opening?.waiter;
  if (opening !== undefined) opening.waiter = undefined;
  return waiter;
}
