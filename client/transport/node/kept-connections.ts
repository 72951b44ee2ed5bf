/**
 * The connections that are kept between requests. A write that meets one which the server has closed has an unknown outcome, so they are
 * kept no longer than by `fetch`, and are checked before each use. Node's agents do neither.
 */
import type { IncomingMessage, Socket } from "./modules.ts";
import { outsideRequests } from "./outside-requests.ts";
import { nodeImmediate } from "./untouched-fetch.ts";

/** How long a connection is kept if the server does not state its own timeout. These three times are those of `fetch`. */
const IDLE_MS = 4_000;
const IDLE_MS_MAX = 600_000;
/** How much earlier than the server the client closes it. */
const MARGIN_MS = 2_000;
/** Each of these ends a kept connection. Data that nobody has asked for would be taken for the next response. */
const ENDING_EVENTS = ["data", "timeout", "close"] as const;

interface Kept {
  readonly socket: Socket;
  /** On the wall clock, because timers may stand still while a process is frozen. */
  readonly sinceMs: number;
  readonly idleMs: number;
  /** Removes it from the list, and closes it. */
  readonly close: () => void;
}

/** By origin, oldest first. No list is empty. */
const kept = /* @__PURE__ */ new Map<string, Kept[]>();

/** Resolves when the event loop has read from all sockets, so that it is known which of them a server has closed in the meantime. */
export function untilPolled(): Promise<void> {
  const defer = nodeImmediate()!;
  // The first may run before the next poll.
  return new Promise((resolve) => defer(() => defer(resolve)));
}

/** Whether it is worth waiting for `untilPolled`. In a process that computes, each iteration of the event loop can take seconds. */
export const hasKept = (origin: string): boolean => kept.has(origin);

/** Takes the most recently used connection that is open, and has not been idle for too long. */
export function takeKept(origin: string): Socket | undefined {
  for (let next = kept.get(origin)?.at(-1); next !== undefined; next = kept.get(origin)?.at(-1)) {
    const { socket, sinceMs, idleMs } = next;
    const isOpen = socket.writable && !socket.readableEnded;
    if (isOpen && Date.now() < sinceMs + idleMs) {
      unlist(origin, next);
      socket.ref();
      return socket;
    }
    next.close();
  }
  return undefined;
}

/** Keeps the connection of a response that has ended. */
export function keepAfter(origin: string, socket: Socket, { headers }: IncomingMessage): void {
  const seconds = /timeout=(\d+)/.exec(headers["keep-alive"] ?? "")?.[1];
  const idleMs = seconds === undefined ? IDLE_MS : Math.min(1_000 * Number(seconds) - MARGIN_MS, IDLE_MS_MAX);
  socket._httpMessage = null; // as Node's agents do, or it would retain the request
  outsideRequests(keep, origin, socket, idleMs);
}

/** Keeps a connection that has had no request yet. */
export const keepUnused = (origin: string, socket: Socket): void => outsideRequests(keep, origin, socket, IDLE_MS);

/**
 * Closes the kept connections to an origin that have not been used since a time on the wall clock. Call it if a request on a kept one
 * got no response: a NAT that has forgotten that connection has forgotten the others too, and each retry would wait at another.
 */
export function closeUnusedSince(origin: string, sinceMs: number): void {
  for (const unused of kept.get(origin)?.filter((one) => one.sinceMs <= sinceMs) ?? []) unused.close();
}

function keep(origin: string, socket: Socket, idleMs: number): void {
  if (idleMs <= 0 || !socket.writable) return socket.destroy();
  const close = (): void => {
    unlist(origin, entry);
    socket.destroy();
  };
  const entry: Kept = { socket, sinceMs: Date.now(), idleMs, close };
  for (const event of ENDING_EVENTS) socket.on(event, close);
  socket.setTimeout(idleMs);
  socket.unref();
  if (!kept.has(origin)) kept.set(origin, []);
  kept.get(origin)!.push(entry);
}

function unlist(origin: string, entry: Kept): void {
  for (const event of ENDING_EVENTS) entry.socket.off(event, entry.close);
  const list = kept.get(origin)!;
  list.splice(list.lastIndexOf(entry), 1);
  if (list.length === 0) kept.delete(origin);
}
