/** Operations for groups: see core/recipes/registry/groups.ts. */
import * as z from "zod";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { type View, groupPrefix, readGroup, watchGroup } from "../../../../recipes/registry/groups.ts";
import type { Value } from "../../../../recipes/registry/registry.ts";
import { durationField, nameParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { Listing } from "../../framework/long-json.ts";
import { operation } from "../../framework/operation.ts";
import {
  enterReply,
  enteredOut,
  entryParams,
  heartbeatOperation,
  leaveOperation,
  listHeaders,
  listReply,
  newSecretHeader,
  replayEntered,
} from "./registries.ts";
import { type ServerEvent, eventStream, lastEventId, wantsEvents } from "../../framework/waiting.ts";
import { GROUPS } from "../operation-groups.ts";
import { withUnit } from "../../../../recipes/durations.ts";

const memberOut = z.object({
  id: z.string(),
  data: z.unknown().describe("Data that the member provided when it joined."),
  since: z.number().nullable().describe("Time at which it joined, in milliseconds since 1970."),
  incarnation: z.int().describe("Changes when a member that left or failed joins again."),
  revision: z.int(),
});
const viewOut = z.object({ revision: z.int(), members: z.array(memberOut) });

const join = operation("PUT", "/v1/groups/{name}/{id}", () => ({
  group: GROUPS.groups,
  summary: "Joins a group, or renews a membership. The body is the member's public data.",
  params: entryParams,
  query: z.object({
    ttl: ttlParam,
  }),
  headers: newSecretHeader,
  body: z.unknown(),
  replies: {
    200: { description: "The member was listed already, and is renewed.", schema: enteredOut },
    201: { description: "The member has joined.", schema: enteredOut },
  },
  replay: replayEntered,
  handle: (call) => {
    const { name, id } = call.params;
    const value = (before?: Value) => ({
      data: call.body ?? null,
      since: before?.["since"] ?? call.context.host.clockMs(),
    });
    return enterReply(call, { prefix: groupPrefix(name), id, newIncarnation: true }, call.query, value);
  },
}));

const heartbeat = heartbeatOperation("groups", "Renews a membership. Returns 410 if it has ended; join again in that case.", groupPrefix);

const leave = leaveOperation(
  "groups",
  "Leaves a group. Others see that the member left, not that it failed. If it is not in the group, nothing happens.",
  groupPrefix,
);

const view = operation("GET", "/v1/groups/{name}", () => ({
  group: GROUPS.groups,
  summary: "Returns the members as of one revision.",
  description:
    "With `wait` and the ETag of an earlier reply in `If-None-Match`, waits until the members change. With `Accept: text/event-stream`, streams the current members and then each change.",
  params: z.object({ name: nameParam }),
  query: z.object({
    wait: waitParam,
    stableFor: durationField.optional().describe("For streams: report a failure only if the member does not return within this time."),
  }),
  headers: listHeaders,
  replies: {
    200: {
      description: "The members.",
      schema: viewOut,
      events: { view: viewOut, join: memberOut, update: memberOut, leave: memberOut, fail: memberOut },
      headers: { etag: "Changes whenever the members change." },
    },
    304: { description: "The members have not changed." },
  },
  handle: (call) => {
    const { context, params, query, request, services } = call;
    const { stableFor } = query;
    const { name } = params;
    if (wantsEvents(request)) return eventStream(services, (until) => events(context, name, stableFor, lastEventId(request), until));
    return listReply(call, { prefix: groupPrefix(name), read: (options) => readGroup(context, name, options), toJson: viewToJson });
  },
}));

async function* events(
  context: RecipeContext,
  name: string,
  stableFor: number | undefined,
  after: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<ServerEvent> {
  for await (const step of watchGroup(context, name, { stableFor: withUnit(stableFor), after, signal })) {
    if (step.changes === null) yield { event: "view", id: step.revision, data: viewToJson(step) };
    else {
      // Only the last event of a revision has its ID. A client that resumes after an earlier one gets the whole revision again and loses
      // nothing.
      for (const [at, { type, member }] of step.changes.entries()) {
        yield { event: type, id: at === step.changes.length - 1 ? step.revision : step.revision - 1, data: member };
      }
    }
  }
}

function viewToJson({ revision, members }: View): Listing {
  return new Listing({ revision, members }, 2);
}

export const groupOperations = [join, view, heartbeat, leave] as const;
