/** Keeps the outcome `none` true for operations with several steps, of which a later one can fail after an earlier one has written. */
import { isReason } from "../../../errors.ts";
import { withUnknownOutcome } from "../../../recipes/retry.ts";
import type { ApiReply } from "../../http/exchange.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";

/** Wraps a handler, so that its errors have an unknown outcome once it may have changed something. */
export function reportPartialWrites<C extends { readonly store: MemberStore }>(
  handle: (call: C) => Promise<ApiReply> | ApiReply,
): (call: C) => Promise<ApiReply> {
  return async (call) => {
    try {
      return await handle(call);
    } catch (error) {
      // These say that the caller got nothing. Earlier writes were bookkeeping, such as joining and leaving a wait queue.
      const isRefusal = isReason(error, "held") || isReason(error, "limited");
      throw call.store.mayHaveChanged && !isRefusal ? withUnknownOutcome(error) : error;
    }
  };
}
