/**
 * The recent attempts of a target, in two ring buffers of keys, so that successes do not displace failures. Each key holds the attempts of one
 * commit. See target-keys.ts.
 */
import * as z from "zod";
import type { Bytes } from "../bytes/bytes.ts";
import { failuresPrefix, messageErrors, successesPrefix, targetKey } from "../recipes/push/target-keys.ts";
import { type TargetState, jsonValue } from "../recipes/push/target.ts";
import { createdAt, deleteOp, keysUnder, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { commit } from "../recipes/retry.ts";
import { objectIn } from "../recipes/stored.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyValue, Operation } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { contextAs } from "./runner-context.ts";

/** Number of successes that are listed, and of failures. */
const ATTEMPTS_MAX = 50;

export const attemptOut = z.object({
  at: z.int().describe("When it ended, in milliseconds since 1970."),
  id: z.string().describe("ID of the message."),
  deliveries: z.int().describe("Number of this delivery."),
  durationMs: z.int(),
  status: z.int().nullable().describe("null if there was no complete response."),
  outcome: z.enum(["delivered", "retry", "deferred", "dead"]).describe("`deferred`: it is retried, and this did not count as a delivery."),
  error: z.string().optional().describe("With `delivered`: the handler failed after it had acknowledged the message, and is not retried."),
  response: z.string().optional().describe("Start of a failure's body, or a redirect's location. Only for those who manage the queue."),
});
export type AttemptRecord = z.infer<typeof attemptOut>;

const slotSchema = z.object({ nonce: z.string(), attempts: z.array(attemptOut) });

function newestFirst(store: StoreView, prefix: Bytes, keysOnly: boolean): KeyValue[] {
  const { kvs } = store.range(readOf(keysUnder(prefix), { keysOnly, limit: ATTEMPTS_MAX, skipCount: true }));
  return kvs.toSorted((a, b) => b.modRevision - a.modRevision);
}

/** Writes one of the two ring buffers. */
export class AttemptLog {
  readonly #store: StoreView;
  readonly #prefix: Bytes;
  readonly #isShared: () => boolean;
  #slot: number | undefined;
  /** The store's revision at the last `append`. */
  #revision = Infinity;

  /** @param isShared whether another member may write too: a previous leader records its last attempts beside those of its successor */
  constructor(store: StoreView, prefix: Bytes, isShared: () => boolean) {
    this.#isShared = isShared;
    this.#store = store;
    this.#prefix = prefix;
  }

  /** Returns the write that replaces the oldest key. */
  append({ nonce }: TargetState, attempts: readonly AttemptRecord[]): Operation {
    this.#slot ??= Number(newestFirst(this.#store, this.#prefix, true)[0]?.key.slice(this.#prefix.length)) || 0;
    for (let skipped = 0; skipped < ATTEMPTS_MAX; skipped++) {
      this.#slot = (this.#slot + 1) % ATTEMPTS_MAX;
      const kv = this.#isShared() ? readKey(this.#store, `${this.#prefix}${this.#slot}` as Bytes, { keysOnly: true }) : undefined;
      if (kv === undefined || kv.modRevision <= this.#revision) break;
    }
    this.#revision = this.#store.revision;
    return putOp(`${this.#prefix}${this.#slot}` as Bytes, jsonValue({ nonce, attempts: attempts.slice(-ATTEMPTS_MAX) }));
  }
}

/** Returns the attempts with their responses, newest first. */
export function readAttempts(store: StoreView, target: TargetState): AttemptRecord[] {
  return [...readSlots(store, successesPrefix(target.queue), target), ...readFailures(store, target)].toSorted((a, b) => b.at - a.at);
}

/** Like `readAttempts`, but only those with an error. */
export function readFailures(store: StoreView, target: TargetState): AttemptRecord[] {
  return readSlots(store, failuresPrefix(target.queue), target);
}

function readSlots(store: StoreView, prefix: Bytes, { nonce }: TargetState): AttemptRecord[] {
  // A commit whose outcome was unknown may have been repeated.
  const distinct = new Map<string, AttemptRecord>();
  for (const { value } of newestFirst(store, prefix, false)) {
    const slot = slotSchema.safeParse(objectIn(value)).data;
    if (slot?.nonce === nonce) for (const one of slot.attempts.toReversed()) distinct.set(`${one.id} ${one.deliveries} ${one.at}`, one);
    if (distinct.size >= ATTEMPTS_MAX) break;
  }
  return [...distinct.values()].slice(0, ATTEMPTS_MAX);
}

/** Deletes the failures of a removed target, to which its manager has no direct access. */
export async function removeFailures(services: LeaderServices, queue: string): Promise<void> {
  const ranges = [keysUnder(failuresPrefix(queue)), messageErrors(queue)];
  if (!ranges.some((range) => hasKeys(services.member.store, range))) return;
  await commit(
    contextAs(services, ROOT),
    txnOf(
      [createdAt(targetKey(queue), 0)],
      ranges.map((range) => deleteOp(range)),
    ),
  );
}
