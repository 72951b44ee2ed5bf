/**
 * The connections that are kept between requests. A write that meets one which the server has closed has an unknown outcome, so they are
 * kept no longer than by `fetch`, and are checked before each use. Node's global agents do neither, and programs configure them for others.
 */
import { type Agent, type IncomingMessage, type Socket, builtIn } from "./modules.ts";
import { nodeImmediate } from "./untouched-fetch.ts";

/** How long a connection is kept if the server does not state its own timeout. These four times are those of `fetch`. */
const IDLE_MS = 4_000;
const IDLE_MS_MAX = 600_000;
/** How much earlier than the server the client closes it. */
const MARGIN_MS = 2_000;
const TCP_KEEP_ALIVE_MS = 60_000;

interface Lifetime {
  readonly idleMs: number;
  /** On the wall clock, because timers may stand still while a process is frozen. */
  readonly untilMs: number;
}

type Address = Parameters<Agent["getName"]>[0];

const lifetimes = /* @__PURE__ */ new WeakMap<Socket, Lifetime>();
const agents: { http?: Agent; https?: Agent } = {};

/** Resolves when the event loop has read from all sockets, so that it is known which of them a server has closed in the meantime. */
export function untilPolled(): Promise<void> {
  const defer = nodeImmediate()!;
  // The first may run before the next poll.
  return new Promise((resolve) => defer(() => defer(resolve)));
}

/** Returns the agent for a request that starts now. The connection that it would reuse is open, and has not been idle for too long. */
export function agentFor(scheme: "http" | "https", address: Address): Agent {
  const agent = (agents[scheme] ??= createAgent(scheme));
  const name = agent.getName(address);
  for (;;) {
    const next = agent.freeSockets[name]?.at(-1);
    if (next === undefined || isUsable(next)) return agent;
    remove(next);
  }
}

/**
 * Closes the kept connections to an address that have not been used since a time on the wall clock. Call it if a request on a kept one
 * got no response: a NAT that has forgotten that connection has forgotten the others too, and each retry would wait at another.
 */
export function closeUnusedSince(agent: Agent, address: Address, sinceMs: number): void {
  const isUnused = (socket: Socket): boolean => lifetimes.get(socket)!.untilMs - lifetimes.get(socket)!.idleMs <= sinceMs;
  for (const socket of agent.freeSockets[agent.getName(address)]?.filter(isUnused) ?? []) remove(socket);
}

function remove(socket: Socket): void {
  socket.destroy();
  socket.emit("agentRemove"); // otherwise it stays listed until it has closed
}

/** Notes how long the connection of a response may be kept. Call it when the response has ended. */
export function noteLifetime(socket: Socket, { headers }: IncomingMessage): void {
  const seconds = /timeout=(\d+)/.exec(headers["keep-alive"] ?? "")?.[1];
  const idleMs = seconds === undefined ? IDLE_MS : Math.min(1_000 * Number(seconds) - MARGIN_MS, IDLE_MS_MAX);
  lifetimes.set(socket, { idleMs, untilMs: Date.now() + idleMs });
}

const isUsable = (socket: Socket): boolean => socket.writable && !socket.readableEnded && Date.now() < lifetimes.get(socket)!.untilMs;

function createAgent(scheme: "http" | "https"): Agent {
  const agent = new (builtIn(scheme).Agent)({ keepAlive: true, scheduling: "lifo", maxFreeSockets: Infinity });
  agent.getName = ({ host, port }) => `${host}:${port}`;
  agent.keepSocketAlive = (socket) => {
    const idleMs = lifetimes.get(socket)?.idleMs ?? 0;
    if (idleMs <= 0) return false;
    socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
    socket.setTimeout(idleMs);
    socket.unref();
    return true;
  };
  return agent;
}
