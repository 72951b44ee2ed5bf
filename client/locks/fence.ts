/** Checks fencing tokens with one request each. See core/recipes/locks/fence.ts. */
import { isReason } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import type { FenceCheck } from "../../core/recipes/locks/fence.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { jsonNumber, withJson } from "../../core/recipes/with-json.ts";
import { runOperation } from "../operations/operation.ts";
import { callOf } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Checks a fencing token against the highest one, and records it. Safe to repeat. @throws QuorateError `badField` */
export async function checkFence(context: RecipeContext, name: string, fence: bigint, options: CallOptions = {}): Promise<FenceCheck> {
  refuseUnknown("fence", options, ["signal"]);
  return runOperation("checkFence", [context, name, fence, options], async (store) => {
    let highest = fence;
    try {
      await store.call(
        callOf<{ fence: unknown }>(
          "POST",
          `/v1/fences/${segmentOf(name)}`,
          "fence",
          { fence: jsonNumber(fence) },
          { ...alwaysRetried(context.host), batchable: true },
        ),
        options.signal,
      );
    } catch (error) {
      if (!isReason(error, "staleHolder")) throw error;
      highest = BigInt(error.details["fence"]!);
    }
    return withJson({ accepted: highest === fence, highest });
  });
}
