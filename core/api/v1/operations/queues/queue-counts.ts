/** What a list of queues or jobs shows of each, so that it needs no request for each. */
import * as z from "zod";
import { queueState } from "../../../../recipes/queues/queue-state.ts";
import type { Call } from "../../framework/operation.ts";
import { selectMessages } from "./message-pages.ts";
import { heldOut } from "./queue-conditions.ts";
import { type QueueView, withView } from "./queue-view.ts";
import { countRetries } from "./waiting-retries.ts";

export const countsOut = z.object({
  visible: z.int().describe("Messages that are due, including those that wait for their group or a condition."),
  delayed: z.int().describe("Messages whose delay has not passed."),
  retrying: z.int().describe("Those of the delayed messages that wait for a retry."),
  inFlight: z.int().describe("Messages that were taken and not yet acknowledged."),
  dead: z.int().describe("Messages that could not be processed."),
  nextDueAtMs: z.int().nullable().describe("When the first delayed message becomes visible, in milliseconds since 1970."),
  held: heldOut,
});

/** Reads from this member's data, so the caller must have passed the read barrier. @throws QuorateError permissionDenied */
export async function countsOf(call: Call, name: string): Promise<z.infer<typeof countsOut>> {
  const { context, services, signal } = call;
  const local = { signal, serializable: true };
  const { visible, delayed, inFlight, dead, held } = await queueState(context, name, local);
  if (delayed === 0) return { visible, delayed, retrying: 0, inFlight, dead, nextDueAtMs: null, held };
  const nextDueAtMs = await withView(call, name, nextDue, local);
  const retrying = await countRetries(call, name, local);
  await services.scheduler.pause(); // the scheduler does not know of that scan
  return { visible, delayed, retrying, inFlight, dead, nextDueAtMs, held };
}

async function nextDue(view: QueueView): Promise<number | null> {
  const [next] = await selectMessages(view, { state: "delayed", limit: 1 });
  return next === undefined ? null : view.timeOf(next.key);
}
