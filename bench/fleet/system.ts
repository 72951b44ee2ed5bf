/** What the workload `fleet` needs from a store and its clients. */
import type { Defer } from "../cleanup.ts";

/** A service or a configuration. */
export interface List {
  readonly kind: "services" | "config";
  readonly name: string;
}

/** Follows a list with a client of its own. It calls `onState` for the first state and for each change, until the signal fires. */
export type Follow = (list: List, onState: () => void, signal: AbortSignal) => Promise<void>;

/** One process with authentication and without TLS. */
export interface FleetSystem {
  readonly name: string;
  readonly pid: number;
  /** The ways to follow a list that get only its changes, by the title of their column. */
  readonly watchers: Readonly<Record<string, Follow>>;
  /** Those that download the whole list after each change. */
  readonly pollers: Readonly<Record<string, Follow>>;
  /** Writes the instance or the value with this number. It needs no heartbeats. */
  put(list: List, n: number, version: number): Promise<unknown>;
  /** Registers an instance with a client of its own, which sends heartbeats. */
  register(service: string, n: number, defer: Defer): Promise<void>;
  /** The number of live instances. */
  count(service: string): Promise<number>;
  /** @returns a function that finds out whether the list has changed, as a client without a watch does */
  checker(list: List): Promise<() => Promise<unknown>>;
}

/** Of the instances that send heartbeats. */
export const TTL_SECONDS = 30;

/** The data of an instance. */
export const instanceOf = (n: number, version: number, port = 8080) => ({
  address: "127.0.0.1",
  port,
  zone: `zone-${n % 3}`,
  version: `1.4.${version}`,
});

/** A value of a configuration. */
export const flagOf = (version: number) => ({ on: true, version, owner: "checkout" });
