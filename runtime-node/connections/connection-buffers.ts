/**
 * Limits what all client connections together keep in their buffers: replies that are not read, and requests that cannot be handled yet. Each
 * connection has little of it, but thousands would use up the memory. Much of it is outside of the heap, where no collection reports it.
 *
 * A crowd behind a slow network is no fault of anybody. So large replies slow down before the limit is reached (paced-backlog.ts), and beyond it connections are only
 * closed while the memory is short.
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { FREE_BYTES } from "../../core/flow/memory-budget.ts";
import { observeBuffers, writeProgressOf, limitTlsWrites } from "../../adapters/node-internals/node-internals.ts";
import { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { noteEnd } from "../http/half-closed.ts";

/** A connection on which nothing has moved for so long is the first to be closed. */
export const STALL_MS = 3_000;
/** Only a large reply or event takes more, which has to be given up as a whole. */
const LARGE_BYTES = 256 * 1024;
/** So much more is freed than is needed, because it takes a look at every connection. */
const SLACK_BYTES_MAX = 16 * 1024 * 1024;

/** There is a backlog while this part of the limit was filled during the last `STALL_MS`. What is older holds up nobody. */
const BACKLOG_PART = 1 / 4;
/** Nor does anything below this pressure. */
const BACKLOG_PRESSURE = 0.75;
/** Beyond the limit, the memory is looked at whenever the buffers have grown by so much. */
const STEP_BYTES = 1024 * 1024;

/** Who has taken bytes from a socket and still keeps them, or keeps some for it. */
export interface Keeper {
  readonly keptBytes: number;
}

interface Account {
  /** At the last count. It may be less by now, but not more. */
  bytes: number;
  /** Changes whenever bytes move. */
  mark: string;
  movedMs: number;
  readonly openedMs: number;
  /** The client has closed its side, but the socket has not told its readers. */
  hasEnded: boolean;
}

export interface ConnectionBuffersOptions {
  readonly bytesMax: number;
  /** How near the process is to being short of memory; from 1 on, it is. Default: always 1. */
  readonly pressure?: () => number;
  /** Called for each connection that is closed at the limit. */
  readonly onClosed?: () => void;
  /** Default: the monotonic clock. */
  readonly nowMs?: () => number;
}

/** The buffers of the connections of all listeners of a member. */
export class ConnectionBuffers {
  /** Number of connections that were closed at the limit. */
  closed = 0;
  /** For encryption buffers, which may take half of the limit in addition. */
  readonly tlsBudget: MemoryBudget;
  /** Applies that budget to a TLS socket. */
  readonly watchTls: (socket: Socket) => void;
  readonly #options: ConnectionBuffersOptions;
  readonly #nowMs: () => number;
  readonly #pressure: () => number;
  /** Of the connections that had more than `FREE_BYTES` lately, in the order in which they came to that. */
  readonly #accounts = new Map<Socket, Account>();
  readonly #keepers = new WeakMap<Socket, Keeper | undefined>();
  readonly #held = new WeakMap<Socket, number>();
  #bytes = 0;
  /** There was enough memory for up to so many. */
  #allowedBytes = 0;

  constructor(options: ConnectionBuffersOptions) {
    this.#options = options;
    this.tlsBudget = new MemoryBudget(options.bytesMax / 2);
    this.watchTls = limitTlsWrites(this.tlsBudget);
    this.#pressure = options.pressure ?? (() => 1);
    this.#nowMs = options.nowMs ?? (() => performance.now());
  }

  /** What all connections keep now. */
  get bytes(): number {
    this.#recount();
    return this.#bytes;
  }

  /** Counts the buffers of a socket from now on. */
  readonly watch: (socket: Socket) => void = observeBuffers({
    received: (socket) => this.grew(socket),
    wrote: (socket) => void (socket.writableLength > FREE_BYTES && this.grew(socket)),
    ended: (socket) => {
      noteEnd(socket);
      this.ended(socket);
    },
  });

  /** Counts what a keeper has, instead of the socket's earlier one. Call `grew` if it gets more while nothing arrives. */
  keptBy(socket: Socket, keeper: Keeper | undefined): void {
    this.#keepers.set(socket, keeper);
  }

  /** Counts further bytes for a connection. @returns a function to call once, when they are gone */
  hold(socket: Socket, bytes: number): () => void {
    const change = (by: number): void => void this.#held.set(socket, (this.#held.get(socket) ?? 0) + by);
    change(bytes);
    this.grew(socket);
    return () => change(-bytes);
  }

  /** Counts a connection again. Beyond the limit, connections are closed, possibly this one. */
  grew(socket: Socket): void {
    const bytes = this.#bytesOf(socket);
    if (bytes <= FREE_BYTES) return;
    this.#set(this.#accountOf(socket), bytes);
    if (this.#bytes > this.#allowedBytes) this.#makeRoom();
  }

  /** Whether more is being sent than the network takes, and the memory matters. */
  get hasBacklog(): boolean {
    const most = this.#options.bytesMax * BACKLOG_PART;
    return this.#bytes > most && this.#pressure() >= BACKLOG_PRESSURE && this.#bytesSince(this.#nowMs() - STALL_MS) > most;
  }

  /** Call this periodically, since something else may have taken the memory. */
  check(): void {
    this.#makeRoom();
  }

  /** The client has closed its side. */
  ended(socket: Socket): void {
    if (socket.readableLength > 0) this.#accountOf(socket).hasEnded = true;
  }

  /**
   * Finds the connections whose clients may have left unnoticed. A socket ends after what it has received was taken, which never happens behind
   * a request that waits without an end. One that has something to send needs no help, since the system reports its end then.
   * @param stillMs how long nothing must have moved
   */
  deaf(stillMs: number): Socket[] {
    this.#recount();
    const before = this.#nowMs() - stillMs;
    const isDeaf = (socket: Socket, { hasEnded }: Account): boolean =>
      socket.writableLength === 0 && (hasEnded || socket.readableLength >= socket.readableHighWaterMark);
    return [...this.#accounts].filter(([socket, account]) => account.movedMs < before && isDeaf(socket, account)).map(([socket]) => socket);
  }

  #bytesSince(sinceMs: number): number {
    this.#recount();
    let bytes = 0;
    for (const account of this.#accounts.values()) if (account.openedMs > sinceMs) bytes += account.bytes;
    return bytes;
  }

  #bytesOf(socket: Socket): number {
    if (socket.destroyed) return 0;
    return socket.readableLength + socket.writableLength + (this.#keepers.get(socket)?.keptBytes ?? 0) + (this.#held.get(socket) ?? 0);
  }

  #accountOf(socket: Socket): Account {
    let account = this.#accounts.get(socket);
    if (account === undefined)
      this.#accounts.set(socket, (account = { bytes: 0, mark: "", movedMs: 0, openedMs: this.#nowMs(), hasEnded: false }));
    return account;
  }

  #set(account: Account, bytes: number): void {
    this.#bytes += bytes - account.bytes;
    account.bytes = bytes;
  }

  #recount(): void {
    const nowMs = this.#nowMs();
    for (const [socket, account] of this.#accounts) {
      const bytes = this.#bytesOf(socket);
      if (bytes <= FREE_BYTES && !(account.hasEnded && bytes > 0)) {
        this.#forget(socket, account);
        continue;
      }
      this.#set(account, bytes);
      const mark = markOf(socket);
      if (mark !== account.mark) [account.mark, account.movedMs] = [mark, nowMs];
    }
  }

  #forget(socket: Socket, account: Account): void {
    this.#set(account, 0);
    this.#accounts.delete(socket);
  }

  /**
   * After the stalled connections, those with large replies are closed, the newest first: in a crowd, none would ever be sent completely
   * otherwise. Of the rest, the oldest go first, since clients that behave are through within moments.
   */
  #makeRoom(): void {
    const { bytesMax, onClosed } = this.#options;
    this.#allowedBytes = bytesMax;
    if (this.#bytes <= bytesMax) return;
    if (this.#pressure() < 1) return void (this.#allowedBytes = this.#bytes + STEP_BYTES);
    this.#recount();
    // In steps if they are far beyond the limit, since the memory may then suffice again.
    const wanted = Math.max(bytesMax, this.#bytes - SLACK_BYTES_MAX) - Math.min(SLACK_BYTES_MAX, bytesMax / 8);
    if (this.#bytes <= wanted) return;
    const all = [...this.#accounts];
    const before = this.#nowMs() - STALL_MS;
    const stalled = all.filter(([, { movedMs }]) => movedMs < before);
    const large = all.filter(([, { bytes }]) => bytes > LARGE_BYTES).toReversed();
    for (const [socket, account] of [...stalled, ...large, ...all]) {
      if (this.#bytes <= wanted) return;
      if (socket.destroyed) continue;
      this.#forget(socket, account);
      socket.destroy();
      this.closed++;
      onClosed?.();
    }
  }
}

function markOf(socket: Socket): string {
  return `${socket.bytesRead} ${socket.readableLength} ${socket.writableLength} ${writeProgressOf(socket)}`;
}
