/** Measures what an operation costs a store and its clients, which run in this process. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Defer } from "../cleanup.ts";
import { threadsCpuMs } from "../process-cpu.ts";

/** A round repeats its operation until the store and the clients have used this much CPU time. */
const ROUND_CPU_MS = 250;
/** An operation that takes more is measured only once. */
const HEAVY_CPU_MS = 1_500;
/** A store is idle if it uses less than a millisecond in this interval. */
const IDLE_INTERVAL_MS = 20;
const IDLE_CHECKS_MAX = 250;

/** CPU times, and what the clients have received. */
export interface Cost {
  readonly storeMs: number;
  readonly clientsMs: number;
  readonly kB: number;
}

/** Create it before any client connects. */
export class CostMeter {
  readonly #sockets: Socket[] = [];
  readonly #rounds: number;

  constructor(rounds: number, defer: Defer) {
    this.#rounds = rounds;
    const onSocket = (message: unknown): void => void this.#sockets.push((message as { socket: Socket }).socket);
    subscribe("net.client.socket", onSocket);
    defer(() => unsubscribe("net.client.socket", onSocket));
  }

  /** @returns the cost of one operation in each round after the warm-up */
  async measure(storePid: number, warmUpRounds: number, operation: () => Promise<unknown>): Promise<Cost[]> {
    const costs: Cost[] = [];
    while (costs.length < warmUpRounds + this.#rounds) {
      const cost = await this.#round(storePid, operation);
      const isHeavy = costs.length === 0 && cost.storeMs + cost.clientsMs > HEAVY_CPU_MS;
      if (isHeavy) return [cost];
      costs.push(cost);
    }
    return costs.slice(warmUpRounds);
  }

  /** @returns the cost of one operation, if it is repeated `count` times */
  repeat(storePid: number, count: number, operation: () => Promise<unknown>): Promise<Cost> {
    return this.#average(storePid, async () => {
      for (let n = 0; n < count; n++) await operation();
      return count;
    });
  }

  #round(storePid: number, operation: () => Promise<unknown>): Promise<Cost> {
    return this.#average(storePid, async (before) => {
      const usedMs = ({ storeMs, clientsMs }: Cost): number => storeMs - before.storeMs + clientsMs - before.clientsMs;
      let count = 0;
      while (count === 0 || usedMs(this.#totals(storePid)) < ROUND_CPU_MS) {
        // The batches grow, because reading the totals costs more than a quick operation.
        for (const end = 1 + 1.5 * count; count < end; count++) await operation();
      }
      return count;
    });
  }

  /** @param work returns the number of its operations */
  async #average(storePid: number, work: (before: Cost) => Promise<number>): Promise<Cost> {
    await untilIdle(storePid);
    const before = this.#totals(storePid);
    const count = await work(before);
    // Long polls come back after a change, which is part of its cost.
    await untilIdle(storePid);
    const after = this.#totals(storePid);
    const average = (field: keyof Cost): number => (after[field] - before[field]) / count;
    return { storeMs: average("storeMs"), clientsMs: average("clientsMs"), kB: average("kB") };
  }

  #totals(storePid: number): Cost {
    const { user, system } = process.cpuUsage();
    const bytes = this.#sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
    return { storeMs: threadsCpuMs(storePid), clientsMs: (user + system) / 1_000, kB: bytes / 1_000 };
  }
}

async function untilIdle(pid: number): Promise<void> {
  for (let checks = 0; checks < IDLE_CHECKS_MAX; checks++) {
    const before = threadsCpuMs(pid);
    await sleep(IDLE_INTERVAL_MS);
    if (threadsCpuMs(pid) - before < 1) return;
  }
}
