/**
 * Keeps the requests that an object sends within the platform's limits: six that wait for their headers, and a number of subrequests for
 * each invocation (https://developers.cloudflare.com/workers/platform/limits/). Requests beyond them wait.
 */
import type { Permit } from "../core/recipes/push/outbound-port.ts";
import { ChainDepth } from "./chain-depth.ts";

const CONNECTIONS_MAX = 6;
/** Leaves connections for others while one destination is slow. */
const CONNECTIONS_PER_DESTINATION = 4;
/** The free plan allows 50. The rest is for backups and the keys of issuers. */
const PER_ALARM = 40;

/** In the order in which their waiters are served. */
const KINDS = ["push", "check"] as const;
type Kind = (typeof KINDS)[number];

/** Each kind leaves connections to the other. Pushes leave more, because they are served first and may wait for minutes. */
const CONNECTIONS_OF: Readonly<Record<Kind, number>> = { push: 4, check: 5 };

interface Connection {
  readonly kind: Kind;
  readonly destination: string;
}

interface Waiter extends Connection {
  readonly max: number;
  readonly start: (permits: Permit[]) => void;
}

export class Subrequests {
  readonly chain = new ChainDepth();
  readonly #connectionsOf: typeof CONNECTIONS_OF;
  readonly #open = new Set<Connection>();
  readonly #waiting = new Set<Waiter>();
  #left = PER_ALARM;

  /** @param hasChecks false lets pushes use all connections */
  constructor({ hasChecks }: { readonly hasChecks: boolean }) {
    this.#connectionsOf = hasChecks ? CONNECTIONS_OF : { ...CONNECTIONS_OF, push: CONNECTIONS_MAX };
  }

  /** Whether requests wait for the next alarm. */
  get isExhausted(): boolean {
    return (this.#left === 0 || this.chain.isAtLimit) && this.#waiting.size > 0;
  }

  /** Call this when an alarm begins. */
  renew(): void {
    this.#left = PER_ALARM;
    this.chain.restart();
    this.#admit();
  }

  /** Calls `send`, which makes a health check, when the limits allow it. */
  async check<T>(destination: string, send: () => Promise<T>): Promise<T> {
    const [permit] = await this.#reserve({ kind: "check", destination }, 1);
    try {
      return await this.chain.track(send);
    } finally {
      permit!.release(true);
    }
  }

  /** See `Outbound.reserve`. Waiters are served in their order. */
  reserve(destination: string, max: number): Permit[] | Promise<Permit[]> {
    return this.#reserve({ kind: "push", destination }, max);
  }

  #reserve(wanted: Connection, max: number): Permit[] | Promise<Permit[]> {
    const permits = this.#take(wanted, max);
    return permits.length > 0 ? permits : new Promise((start) => this.#waiting.add({ ...wanted, max, start }));
  }

  #take({ kind, destination }: Connection, max: number): Permit[] {
    if (this.chain.isAtLimit) return [];
    const ofKind = [...this.#open].filter((one) => one.kind === kind);
    const toDestination = ofKind.filter((one) => one.destination === destination);
    const free = Math.min(
      CONNECTIONS_MAX - this.#open.size,
      this.#connectionsOf[kind] - ofKind.length,
      CONNECTIONS_PER_DESTINATION - toDestination.length,
    );
    return Array.from({ length: Math.min(max, this.#left, free) }, () => {
      const connection = { kind, destination };
      this.#open.add(connection);
      this.#left--;
      return { release: (wasUsed) => this.#release(connection, wasUsed) };
    });
  }

  #release(connection: Connection, wasUsed: boolean): void {
    if (!this.#open.delete(connection)) return;
    if (!wasUsed) this.#left = Math.min(PER_ALARM, this.#left + 1);
    this.#admit();
  }

  #admit(): void {
    for (const kind of KINDS) {
      for (const waiter of this.#waiting) {
        if (this.#left === 0 || this.#open.size === CONNECTIONS_MAX) return;
        const permits = waiter.kind === kind ? this.#take(waiter, waiter.max) : [];
        if (permits.length === 0) continue;
        this.#waiting.delete(waiter);
        waiter.start(permits);
      }
    }
  }
}
