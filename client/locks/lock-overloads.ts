/** The parameters of the locks' overloads. Those with `Given` only improve the compiler's messages: see client/overloads.ts. */
import type { LockOptions } from "../../core/recipes/locks/lock.ts";
import type { GivenAs } from "../overloads.ts";
import type { LockHold } from "./lock-hold.ts";
import type { LockRead, LockReadOptions, LockValues } from "./lock-reads.ts";

/** What `withLock` runs while it holds the lock. */
export type LockWork<T, Read extends LockRead> = (
  hold: LockHold<LockValues<Read>>,
  grant: { readonly values: LockValues<Read> },
) => Promise<T>;

/** The options of `acquireLock` and `tryLock`: those for reading keys if the given ones have `read`, otherwise the plain ones. */
export type InferredLockOptions<Given, Read extends LockRead> = GivenAs<Given, { read: unknown }, LockReadOptions<Read>, LockOptions>;
