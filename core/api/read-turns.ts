/**
 * Lets reads take turns that are too short to be cut into slices. Each takes milliseconds, but one client can ask for hundreds at once, which
 * would stop a member for seconds and cost a leader its office. When reads have used up their time, further ones get one turn of the event
 * loop each, in a line for each client. Light ones pass them, unless those that have passed in the same turn were not light after all.
 */
import { errWaitCanceled } from "../errors.ts";
import type { KeyList } from "../store/command.ts";
import { FEW_BYTES } from "../store/mvcc/read-budget.ts";
import type { RequestSource } from "./http/exchange.ts";
import { Lines, type Pause, WRITES, lineOf } from "./lines.ts";
import type { Backlog } from "./chunk-throttle.ts";

/** For so long reads go on without a break. */
const BUSY_MS = 8;
/** After a read that took so long, a turn of the event loop is not enough: a write needs several, and the time to become durable. */
const HEAVY_MS = 15;
const REST_MS = 20;
/** A read that takes longer was mistaken for a light one, such as that of a list with a single large entry. */
const LIGHT_MS = 0.1;
/** A reply is encoded and sent after its read, at about this speed. */
const BYTES_PER_MS = 64 * 1024;
/** What a key takes in a reply besides its name and value. */
const KEY_BYTES = 100;
/** So many reads whose clients are gone are ended in a turn, which is as many as can begin in one. */
export const GONE_AT_ONCE = 128;
/** The size of a reply that uses up all the time, such as one that begins to be made in slices. */
export const TURN_BYTES = BUSY_MS * BYTES_PER_MS;

export interface TurnsHost {
  readonly pause: Pause;
  readonly after: (ms: number, call: () => void) => unknown;
  readonly monotonicMs: () => number;
}

/** The client that waits for a reply. */
export interface Asker {
  readonly source?: RequestSource | undefined;
  /** Whether nobody can get the reply any more. */
  isGone?(): boolean;
  /** See `ApiRequest`. */
  hasLeft?(): boolean;
  keepOrder?(): void;
  /** If the client has not read its earlier replies: resolves when it has. If it is gone before, that may be never. */
  readonly whenReading?: (() => Promise<void> | undefined) | undefined;
}

/** Whether long work for this client is in vain. */
export const hasLeft = (asker: Asker | undefined): boolean => asker?.isGone?.() === true || asker?.hasLeft?.() === true;

/** A read that is done at once. */
export interface Read<T> {
  readonly read: () => T;
  /** Whether it takes next to no time. Only asked while others have to wait, or if it took long. */
  readonly isLight: () => boolean;
  /** Size of its reply. */
  readonly bytesOf: (result: T) => number;
  readonly asker?: Asker | undefined;
  /** Whether it waits for the backlog of the host, unless it is light. Never for the reply to a write. */
  readonly heedsBacklog?: boolean;
  /** Whether it makes the reply to a write, which does not wait behind reads. */
  readonly isOfWrite?: boolean;
}

type Asked = Pick<Read<unknown>, "asker" | "isOfWrite">;

/** The reply to a write is made as long as it may arrive. */
const isInVain = ({ asker, isOfWrite }: Asked): boolean => (isOfWrite === true ? asker?.isGone?.() === true : hasLeft(asker));

export class ReadTurns {
  readonly #host: TurnsHost;
  readonly #backlog: Backlog | undefined;
  #spentMs = 0;
  /** Time of the reads that were mistaken for light ones, and have passed others lately. */
  #mistakenMs = 0;
  #rest: Promise<void> | null = null;
  /** Whether the last read that has waited used up all the time by itself. */
  #wasTurnLong = false;
  /** The reads that wait, and the number of pauses that were asked for. There is at least one for each. */
  readonly #lines = new Lines<{ readonly read: Asked; readonly resolve: () => void }>();
  #pauses = 0;

  constructor(host: TurnsHost, backlog?: Backlog) {
    this.#host = host;
    this.#backlog = backlog;
  }

  /** Does a read now, or in its turn. @throws QuorateError waitCanceled, and what the read throws */
  run<T>(read: Read<T>): T | Promise<T> {
    if (this.#untilSent(read) !== undefined) return this.#later(read);
    // Newcomers must not take the breaks between long turns, which are for writes. Short ones leave time for both.
    const isBreak = this.#wasTurnLong && this.#lines.size > 0;
    if (this.#spentMs < BUSY_MS && this.#rest === null && !isBreak) return this.#now(read);
    return this.#mistakenMs < BUSY_MS && read.isLight() ? this.#pass(read) : this.#later(read);
  }

  #untilSent<T>({ heedsBacklog, isLight }: Read<T>): Promise<void> | undefined {
    const sent = heedsBacklog === true ? this.#backlog?.wait() : undefined;
    return sent === undefined || isLight() ? undefined : sent;
  }

  #pass<T>(read: Read<T>): T {
    const before = this.#spentMs;
    const result = this.#now(read);
    const tookMs = this.#spentMs - before;
    if (tookMs <= LIGHT_MS) return result;
    // Not with a pause, which ends after those of all who wait.
    if (this.#mistakenMs === 0) this.#host.after(1, () => (this.#mistakenMs = 0));
    this.#mistakenMs += tookMs;
    return result;
  }

  /** Resolves when the writes that wait now have had the time to be done. For work of which each step takes long. */
  async letOthersWork(): Promise<void> {
    await this.#host.pause(WRITES); // the caller of a read works with its result first
    await new Promise<void>((resolve) => this.#host.after(REST_MS, resolve));
  }

  async #later<T>(read: Read<T>): Promise<T> {
    for (;;) {
      await this.#untilTurn(read);
      if (isInVain(read)) throw errWaitCanceled();
      const wait = this.#rest ?? read.asker?.whenReading?.() ?? this.#untilSent(read);
      if (wait === undefined) break;
      await wait;
    }
    const before = this.#spentMs;
    const result = this.#now(read);
    this.#wasTurnLong = this.#spentMs - before >= BUSY_MS;
    return result;
  }

  #untilTurn(read: Asked): Promise<void> {
    const turn = new Promise<void>((resolve) => this.#lines.join(lineOf(read.asker?.source, read.isOfWrite), { read, resolve }));
    if (this.#pauses >= this.#lines.size) return turn;
    this.#pauses++;
    void this.#host.pause(this).then(() => this.#giveTurn());
    return turn;
  }

  /** Reads whose clients are gone get no turn of their own. They could come faster than turns do, and would fill the heap. */
  #giveTurn(): void {
    this.#pauses--;
    for (let given = 0; given < GONE_AT_ONCE && this.#lines.size > 0; given++) {
      const { read, resolve } = this.#lines.next()!;
      resolve();
      if (!isInVain(read)) return;
    }
  }

  #now<T>({ read, isLight, bytesOf, heedsBacklog }: Read<T>): T {
    const began = this.#host.monotonicMs();
    let bytes = 0;
    try {
      const result = read();
      bytes = bytesOf(result);
      if (heedsBacklog === true && bytes > FEW_BYTES) this.#backlog?.made(bytes);
      return result;
    } finally {
      const tookMs = this.#host.monotonicMs() - began;
      this.#spend(tookMs + bytes / BYTES_PER_MS);
      // A light read takes so long only if the machine has done something else meanwhile.
      if (tookMs >= HEAVY_MS && !isLight()) this.#rest ??= this.#takeRest();
    }
  }

  #spend(ms: number): void {
    const wasBusy = this.#spentMs >= BUSY_MS;
    this.#spentMs += ms;
    if (!wasBusy && this.#spentMs >= BUSY_MS) void this.#host.pause(this).then(() => (this.#spentMs = 0));
  }

  async #takeRest(): Promise<void> {
    await this.letOthersWork();
    this.#rest = null;
  }
}

/** Does a read in its turn, or at once where nobody takes turns. */
export const inTurn = <T>(turns: ReadTurns | undefined, read: Read<T>): T | Promise<T> =>
  turns === undefined ? read.read() : turns.run(read);

/** About the size of a reply with these keys. */
export function replyBytes(lists: readonly KeyList[]): number {
  let bytes = 0;
  for (const list of lists) {
    if (!Array.isArray(list)) return TURN_BYTES;
    for (const { key, value } of list) bytes += KEY_BYTES + key.length + value.length;
  }
  return bytes;
}
