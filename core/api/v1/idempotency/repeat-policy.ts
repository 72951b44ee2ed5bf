/** How each operation of v1 makes a second delivery of a request with an `Idempotency-Key` harmless. */
import { IDEMPOTENCY_KEY } from "./idempotency-key.ts";
import type { Operation } from "../framework/operation.ts";

/**
 * - `none`: it runs again. Reads change nothing, and a renewal must never be answered without renewing.
 * - `command`: the handler passes `Call.once` with its commands, and the state machine recognises them.
 * - `note`: running twice would double the effect. With the caller's own key, the recipe writes a note (core/recipes/dedup.ts). With a
 *   request ID, the reply is recorded, and it never runs again.
 * - `reply`: the reply is recorded. It runs again only if the first delivery has not finished, for example because its member has stopped.
 * - `acquire`: it runs again with the same lease, which renews it, but only while the first acquisition lasts.
 */
export type RepeatPolicy = "none" | "command" | "note" | "reply" | "acquire";

/** Operations without a lasting effect, or that only renew a lease or continue a wait. */
const ALWAYS_RUN = [
  /^GET /,
  /^POST \/v3\/discovery:endpoints$/,
  /^POST \/v1\/tokens$/, // nor may a token be stored
  /^POST .*\/(heartbeat|\{lease\}|\{lease\}\/wait)$/,
  /^PUT \/v1\/(leases|(locks|rwlocks|semaphores|elections)\/\{name\})\/\{lease\}$/,
  /^DELETE \/v1\/rendezvous\//,
];

/** Whether a `note` operation derives the reply to a repeat from history. It is recorded too, so that it survives compaction. */
export function repliesFromHistory({ path }: Operation): boolean {
  return path.endsWith("/redrive") || path.endsWith("/rollback");
}

/**
 * Whether a `note` operation writes its note for a request ID too, besides recording the reply. These are rare enough to afford both: the
 * note gives the true outcome even if the member stops, and the record makes a refusal final.
 */
export function alwaysWritesNote({ tag, path }: Operation): boolean {
  return tag === "config" || path.includes("/dead");
}

/** The policy of an operation. A new operation that writes gets `reply`, unless it declares the header and so handles it itself. */
export function repeatPolicyOf({ method, path, tag, query, headers }: Operation): RepeatPolicy {
  if (ALWAYS_RUN.some((pattern) => pattern.test(`${method} ${path}`))) return "none";
  if (tag === "kv" || tag === "txn") return "command";
  if (headers !== undefined && IDEMPOTENCY_KEY in headers.shape) return "note";
  return query !== undefined && "id" in query.shape && "wait" in query.shape ? "acquire" : "reply";
}
