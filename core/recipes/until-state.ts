/** Waits for a state of the store, such as the size of a group. A timeout means that the state was checked, and never that it is unknown. */
import type { RecipeContext } from "./client-port.ts";
import type { FollowOptions } from "./follow.ts";
import type { WaitOptions } from "./locks/acquisition.ts";
import { errUnanswered } from "./retry.ts";
import { within } from "./scope.ts";
import { untilReachable } from "./unlimited-wait.ts";
import { optionalMs } from "./durations.ts";

/** A state, and what is waited for. */
export interface AwaitedState<T> {
  /** Yields the state, now and after each change, until the signal fires. */
  readonly follow: (options: FollowOptions) => AsyncIterable<T>;
  readonly read: () => Promise<T>;
  readonly isReached: (state: T) => boolean | Promise<boolean>;
}

/** @returns null on timeout @throws QuorateError if the store is unavailable then; the signal's reason */
export async function untilState<T>(context: RecipeContext, { wait, signal }: WaitOptions, awaited: AwaitedState<T>): Promise<T | null> {
  const { host } = context;
  if (wait === undefined) await untilReachable(context, awaited.read, { signal });
  let isCurrent = false;
  const onFollowing = (isFollowing: boolean): void => void (isCurrent = isFollowing);
  const reached = await within(host, [signal], optionalMs(wait, "wait"), async (over) => {
    for await (const state of awaited.follow({ signal: over, onFollowing })) {
      if (await awaited.isReached(state)) return state;
      isCurrent = true;
    }
    signal?.throwIfAborted();
    return null;
  });
  if (reached !== null || isCurrent) return reached;
  if (host.connection?.isDown) throw errUnanswered(host);
  const state = await awaited.read();
  return (await awaited.isReached(state)) ? state : null;
}
