/** Operations that delete queues, topics, semaphores and rate limits: see core/recipes/deletion.ts. */
import * as z from "zod";
import { deleteLimit, deleteQueue, deleteSemaphore, deleteTopic } from "../../../recipes/deletion.ts";
import { flagParam, nameParam } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty } from "../framework/reply.ts";
import { GROUPS } from "./operation-groups.ts";
import { endingRuns } from "./queues/listed-runs.ts";

const params = z.object({ name: nameParam });

export const queueDeletion = operation("DELETE", "/v1/queues/{name}", () => ({
  group: GROUPS.queues,
  summary: "Deletes a queue with its messages, limits, condition and target.",
  description:
    "Messages in flight are deleted too: acknowledging one has no effect, and any other use of its receipt returns 409. Waiting consumers continue to wait.",
  params,
  replies: { 204: { description: "The queue is deleted, or did not exist." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { params, context, signal } = call;
    await endingRuns(call, params.name, () => deleteQueue(context, params.name, { signal }));
    return empty(204);
  },
}));

export const topicDeletion = operation("DELETE", "/v1/topics/{name}", () => ({
  group: GROUPS.topics,
  summary: "Deletes a topic with its events, cursors and retention.",
  description: "Streams stay open. Later events have higher numbers than all deleted ones.",
  params,
  replies: { 204: { description: "The topic is deleted, or did not exist." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context, signal }) => {
    await deleteTopic(context, name, { signal });
    return empty(204);
  },
}));

export const semaphoreDeletion = operation("DELETE", "/v1/semaphores/{name}", () => ({
  group: GROUPS.semaphores,
  summary: "Deletes a semaphore with its limit. Returns 423 if it has holders or waiting clients.",
  params,
  query: z.object({
    force: flagParam.describe("Delete it even if it is in use. Holders lose their permits, and waiting clients get 410."),
  }),
  replies: { 204: { description: "The semaphore is deleted, or did not exist." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, query: { force }, context, signal }) => {
    await deleteSemaphore(context, name, { force, signal });
    return empty(204);
  },
}));

export const limitDeletion = operation("DELETE", "/v1/limits/{name}/.rule", () => ({
  group: GROUPS.limits,
  summary: "Deletes the rule of a limit, and what all its subjects have taken.",
  params,
  replies: { 204: { description: "The limit is deleted, or did not exist." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context, signal }) => {
    await deleteLimit(context, name, { signal });
    return empty(204);
  },
}));
