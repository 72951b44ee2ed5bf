/** What a list of queues or jobs shows of each, so that it needs no request for each. */
import * as z from "zod";
import { delayedMessages, queueState } from "../../../../recipes/queues/queue-state.ts";
import type { Call } from "../../framework/operation.ts";
import { countRetries } from "./waiting-retries.ts";

export const countsOut = z.object({
  visible: z.int().describe("Messages that can be taken now."),
  delayed: z.int().describe("Messages whose delay has not passed."),
  retrying: z.int().describe("Those of the delayed messages that wait for a retry."),
  inFlight: z.int().describe("Messages that were taken and not yet acknowledged."),
  dead: z.int().describe("Messages that could not be processed."),
  nextDueAtMs: z.int().nullable().describe("When the first delayed message becomes visible, in milliseconds since 1970."),
});

/** Reads from this member's data, so the caller must have passed the read barrier. @throws QuorateError permissionDenied */
export async function countsOf(call: Call, name: string): Promise<z.infer<typeof countsOut>> {
  const { context, services, signal } = call;
  const local = { signal, serializable: true };
  const { visible, delayed, inFlight, dead } = await queueState(context, name, local);
  if (delayed === 0) return { visible, delayed, retrying: 0, inFlight, dead, nextDueAtMs: null };
  const [next] = await delayedMessages(context, name, { ...local, limit: 1 });
  const retrying = await countRetries(call, name, local);
  await services.scheduler.pause(); // the scheduler does not know of that scan
  return { visible, delayed, retrying, inFlight, dead, nextDueAtMs: next?.dueAtMs ?? null };
}
