/**
 * Limits the socket buffers of all client connections: unread responses, and requests that cannot be handled yet. Node fills and drains
 * them, mostly outside the heap, so they are sampled instead of reserved.
 *
 * Many clients behind a slow network are normal. So large responses slow down below the limit (paced-backlog.ts), and above it connections
 * are closed only under memory pressure.
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { FREE_BYTES, MemoryBudget } from "../../../core/flow/memory-budget.ts";
import { observeBuffers, writeProgressOf, limitTlsWrites } from "../../node-internals/node-internals.ts";
import { noteEnd } from "../half-closed.ts";

/** A connection without progress for this long is evicted first. */
export const STALL_MS = 3_000;
/** Only a large response or event buffers more than this. */
const LARGE_BYTES = 256 * 1024;
/** Eviction frees up to this much extra, because it scans all connections. */
const SLACK_BYTES_MAX = 16 * 1024 * 1024;

/** Backpressure starts when this fraction of the limit was filled within `STALL_MS`. Older buffers do not count. */
const BACKLOG_PART = 1 / 4;
/** There is no backpressure below this memory pressure. */
const BACKLOG_PRESSURE = 0.75;
/** Above the limit, memory pressure is checked whenever the buffers have grown by this much. */
const STEP_BYTES = 1024 * 1024;

/** A protocol handler that buffers a connection's data outside its socket. */
export interface BufferHolder {
  readonly retainedBytes: number;
}

interface Account {
  /** The last sample, which is an upper bound. */
  bytes: number;
  /** Changes whenever bytes move. */
  mark: string;
  movedMs: number;
  readonly openedMs: number;
  /** The client has half-closed the connection, but the socket has not emitted `end` yet. */
  hasEnded: boolean;
}

export interface ConnectionBuffersOptions {
  readonly bytesMax: number;
  /** Memory pressure of the process; 1 or more means that memory is short. Default: always 1. */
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
  /** Connections that recently buffered more than `FREE_BYTES`, oldest first. */
  readonly #accounts = new Map<Socket, Account>();
  readonly #holders = new WeakMap<Socket, BufferHolder | undefined>();
  readonly #held = new WeakMap<Socket, number>();
  readonly #budget: MemoryBudget;
  /** Usage up to this value needs no new check of memory pressure. */
  #allowedBytes = 0;

  constructor(options: ConnectionBuffersOptions) {
    this.#options = options;
    this.#budget = new MemoryBudget(options.bytesMax);
    this.tlsBudget = new MemoryBudget(options.bytesMax / 2);
    this.watchTls = limitTlsWrites(this.tlsBudget);
    this.#pressure = options.pressure ?? (() => 1);
    this.#nowMs = options.nowMs ?? (() => performance.now());
  }

  /** Current usage of all connections. */
  get bytes(): number {
    this.#recount();
    return this.#budget.used;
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

  /** Sets the handler whose buffers count for a socket. Call `grew` if they grow without new input. */
  setBufferHolder(socket: Socket, holder: BufferHolder | undefined): void {
    this.#holders.set(socket, holder);
  }

  /** Counts extra bytes for a connection. @returns a function that releases them; call it once */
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
    if (this.#budget.used > this.#allowedBytes) this.#evict();
  }

  /** Whether responses are produced faster than the network sends them, under memory pressure. */
  get hasBacklog(): boolean {
    const most = this.#options.bytesMax * BACKLOG_PART;
    return this.#budget.used > most && this.#pressure() >= BACKLOG_PRESSURE && this.#bytesSince(this.#nowMs() - STALL_MS) > most;
  }

  /** Call this periodically, since memory pressure can rise for other reasons. */
  check(): void {
    this.#evict();
  }

  /** Call this when the client half-closes the connection. */
  ended(socket: Socket): void {
    if (socket.readableLength > 0) this.#accountOf(socket).hasEnded = true;
  }

  /**
   * Finds connections whose clients may have disconnected unnoticed. A socket emits `end` only after its input is consumed, which never
   * happens behind a request that waits forever. With pending output, the kernel reports the disconnect.
   * @param stillMs minimum time without progress
   */
  stalledSockets(stillMs: number): Socket[] {
    this.#recount();
    const before = this.#nowMs() - stillMs;
    const isStalled = (socket: Socket, { hasEnded }: Account): boolean =>
      socket.writableLength === 0 && (hasEnded || socket.readableLength >= socket.readableHighWaterMark);
    return [...this.#accounts]
      .filter(([socket, account]) => account.movedMs < before && isStalled(socket, account))
      .map(([socket]) => socket);
  }

  #bytesSince(sinceMs: number): number {
    this.#recount();
    let bytes = 0;
    for (const account of this.#accounts.values()) if (account.openedMs > sinceMs) bytes += account.bytes;
    return bytes;
  }

  #bytesOf(socket: Socket): number {
    if (socket.destroyed) return 0;
    return socket.readableLength + socket.writableLength + (this.#holders.get(socket)?.retainedBytes ?? 0) + (this.#held.get(socket) ?? 0);
  }

  #accountOf(socket: Socket): Account {
    let account = this.#accounts.get(socket);
    if (account === undefined)
      this.#accounts.set(socket, (account = { bytes: 0, mark: "", movedMs: 0, openedMs: this.#nowMs(), hasEnded: false }));
    return account;
  }

  #set(account: Account, bytes: number): void {
    this.#budget.charge(bytes - account.bytes);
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
   * Closes stalled connections first. Next come large responses, newest first, or in a burst none would ever complete. The others go oldest
   * first, since well-behaved clients drain their buffers quickly.
   */
  #evict(): void {
    const { bytesMax, onClosed } = this.#options;
    this.#allowedBytes = bytesMax;
    if (this.#budget.fits(0)) return;
    if (this.#pressure() < 1) return void (this.#allowedBytes = this.#budget.used + STEP_BYTES);
    this.#recount();
    // Far above the limit, evict in steps: the pressure may end earlier.
    const wanted = Math.max(bytesMax, this.#budget.used - SLACK_BYTES_MAX) - Math.min(SLACK_BYTES_MAX, bytesMax / 8);
    if (this.#budget.used <= wanted) return;
    const all = [...this.#accounts];
    const before = this.#nowMs() - STALL_MS;
    const stalled = all.filter(([, { movedMs }]) => movedMs < before);
    const large = all.filter(([, { bytes }]) => bytes > LARGE_BYTES).toReversed();
    for (const [socket, account] of [...stalled, ...large, ...all]) {
      if (this.#budget.used <= wanted) return;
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
