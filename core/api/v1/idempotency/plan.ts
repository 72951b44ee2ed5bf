/** Selects how a request with an `Idempotency-Key` is deduplicated. All members must make the same choice, also those of other releases. */
import type { Operation } from "../framework/operation.ts";

/** Whether a client library has generated the key for one request, or the caller has chosen it. */
export type KeyKind = "requestId" | "ownKey";

/** Where the first delivery of a request is recorded. Each place is a stored format. */
export type DeduplicationPlan =
  /** Nowhere: the handler runs again. */
  | { readonly kind: "none" }
  /** In the session that the handler passes with its commands (core/store/sessions.ts). */
  | { readonly kind: "commandSession" }
  /** In a key that the recipe writes (core/recipes/dedup.ts). With `recordsReply`, also as for `claimAndReply`. */
  | { readonly kind: "dedupKey"; readonly recordsReply: boolean }
  /** In a record that is part of the handler's transaction. */
  | { readonly kind: "recordInTxn" }
  /** In a claim before the handler runs, which its reply then replaces. */
  | { readonly kind: "claimAndReply" };

/** Returns the plan for an operation. */
export function planDeduplication(
  { repeat, recordsReply, replay }: Pick<Operation, "repeat" | "recordsReply" | "replay">,
  keyKind: KeyKind,
): DeduplicationPlan {
  if (repeat === "none") return { kind: "none" };
  if (repeat === "command") return { kind: "commandSession" };
  if (repeat === "decision") return keyKind === "requestId" ? { kind: "commandSession" } : { kind: "dedupKey", recordsReply: false };
  if (repeat === "note" && keyKind === "ownKey") return { kind: "dedupKey", recordsReply: recordsReply === "always" };
  if (replay !== undefined) return { kind: "recordInTxn" };
  if (repeat === "note" && recordsReply !== undefined) return { kind: "dedupKey", recordsReply: true };
  return { kind: "claimAndReply" };
}
