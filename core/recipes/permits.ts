/**
 * Limits how many requests of a member work on the same object. If a thousand ran a compare-and-swap on one key at once, all but one would
 * fail, in each of a thousand rounds.
 */
import type { KeyedOptions, KeyedSemaphore } from "../flow/semaphore.ts";
import type { Host } from "./client-port.ts";

/** The host of a member. The host of a client has no semaphore. */
export interface HostWithSemaphore extends Host {
  readonly semaphore?: KeyedSemaphore;
}

/** Runs a task with a permit for `key`, or immediately if the host has no semaphore. */
export const withPermit = <T>(host: HostWithSemaphore, key: string, task: () => Promise<T>, options?: KeyedOptions): Promise<T> =>
  host.semaphore?.run(key, task, options) ?? task();
