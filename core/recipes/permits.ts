/**
 * Limits how many requests of a member work on the same object. If a thousand ran a compare-and-swap on one key at once, all but one would
 * fail, in each of a thousand rounds.
 */
import type { AcquireOptions, KeyedOptions, KeyedSemaphore } from "../flow/semaphore.ts";
import type { Host } from "./client-port.ts";

/** Gives a follower access to the permits of the leader. */
export interface PermitLender {
  readonly isFollower: boolean;
  /** Tries to get all permits of a key, and waits until this member has applied what the leader had. @returns a function to return them */
  borrow(key: string, permits: number): Promise<() => void>;
  /** Runs a task, and borrows the only permit of a key if this member is a follower, or as soon as it becomes one. */
  run<T>(key: string, task: () => Promise<T>): Promise<T>;
}

/** The host of a member. The host of a client has no semaphore. */
export interface HostWithSemaphore extends Host {
  readonly semaphore?: KeyedSemaphore;
  readonly leaderPermits?: PermitLender;
}

/** Runs a task with a permit for `key`, or immediately if the host has no semaphore. */
export const withPermit = <T>(host: HostWithSemaphore, key: string, task: () => Promise<T>, options?: KeyedOptions): Promise<T> =>
  host.semaphore?.run(key, task, options) ?? task();

/** Like `withPermit`, with one permit for all members. Without the leader's, a follower would lose every race for a busy key. */
export function withClusterPermit<T>(host: HostWithSemaphore, key: string, task: () => Promise<T>, options?: AcquireOptions): Promise<T> {
  return withPermit(host, key, () => host.leaderPermits?.run(key, task) ?? task(), options);
}
