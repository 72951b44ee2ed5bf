/** Operations for the condition of a queue: see core/recipes/queues/queue-gate.ts. */
import * as z from "zod";
import { type Gate, gateAsSet, readGate, removeGate, setGate } from "../../../../recipes/queues/queue-gate.ts";
import { errAbsent, errPermissionDenied } from "../../../../errors.ts";
import { queueKey } from "../../../../recipes/queues/queue-keys.ts";
import { manages } from "../../framework/callers.ts";
import { nameParam } from "../../framework/fields.ts";
import { operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import { PATH, params } from "./queue-path.ts";
import { GROUPS } from "../operation-groups.ts";

const mode = z
  .enum(["latch", "cycle"])
  .default("latch")
  .describe("`latch`: once met, the condition stays met. `cycle`: it applies again when the queue is empty.");
const open = z.boolean().default(false).describe("Treat the condition as met from the start.");
const gateIn = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("manual"), open, mode }),
  z.strictObject({ kind: z.literal("size"), size: z.int().min(1).describe("Opens when this number of messages is visible."), open, mode }),
  z.strictObject({
    kind: z.literal("has"),
    item: z.string().min(1).describe("Opens when a message with this name is added, or becomes due if it has a delay."),
    open,
    mode,
  }),
  z.strictObject({
    kind: z.literal("members"),
    group: nameParam,
    size: z.int().min(1).describe("Opens when the group has this number of members."),
    open,
    mode,
  }),
  z.strictObject({ kind: z.literal("key"), key: z.string().min(1).describe("Opens when this key exists."), open, mode }),
]);
const kind = z.enum(["manual", "size", "has", "members", "key"]);
const gateOut = z.looseObject({ kind, open: z.boolean(), mode: z.enum(["latch", "cycle"]) });

export const heldOut = z
  .object({
    kind,
    have: z.int().describe("Number of messages, members or keys that are there."),
    need: z.int().describe("Number at which the condition opens."),
    waitsFor: z.string().describe("What the queue waits for, in words."),
  })
  .optional()
  .describe("Only while a condition holds back all deliveries.");

const readCondition = operation("GET", `${PATH}/condition`, () => ({
  group: GROUPS.queues,
  summary: "Returns the condition of a queue, and whether it is met.",
  params,
  replies: { 200: { description: "The current state.", schema: gateOut } },
  handle: async ({ params: { name }, context, signal }) => {
    const gate = await readGate(context, name, { signal });
    if (gate === null) throw errAbsent(`the condition of the queue ${JSON.stringify(name)}`, { name });
    return json(200, gate);
  },
}));

const setCondition = operation("PUT", `${PATH}/condition`, () => ({
  group: GROUPS.queues,
  summary: "Sets the condition of a queue. No messages are delivered until it is met.",
  description:
    "The caller needs the right to read the key or the group; consumers do not. If the queue has this condition already, nothing changes. Remove it first to start over.",
  params,
  body: gateIn,
  replies: { 200: { description: "The condition is set.", schema: gateOut } },
  replay: async ({ params: { name }, body, context }) => json(200, await gateAsSet(context, name, body)),
  handle: async (call) => {
    const { params, body, context } = call;
    // Producers and consumers may write the same keys, because they open the condition.
    if (!(await manages(call, queueKey(params.name, "")))) throw errPermissionDenied();
    return json(200, await setGate(context, params.name, body satisfies Gate));
  },
}));

const removeCondition = operation("DELETE", `${PATH}/condition`, () => ({
  group: GROUPS.queues,
  summary: "Removes the condition of a queue.",
  params,
  replies: { 204: { description: "The queue has no condition." } },
  replay: () => empty(204),
  handle: async ({ params: { name }, context }) => {
    await removeGate(context, name);
    return empty(204);
  },
}));

/** Part of `queueOperations`. */
export const conditionOperations = [readCondition, setCondition, removeCondition] as const;
