/** The incident report, which any running member can serve. */
import * as z from "zod";
import { KINDS, type Kind } from "../../../recipes/locks/holders.ts";
import { checkUser } from "../../auth/before-proposing.ts";
import { nameOf } from "../../auth/caller.ts";
import { alarmedSince } from "./cluster-event-log.ts";
import { callerOf } from "../framework/dispatch.ts";
import { flagParam } from "../framework/fields.ts";
import { incidentReport, memberOut } from "./incident-report.ts";
import { LISTED_MAX, workOf } from "./incident-work.ts";
import { operation } from "../framework/operation.ts";
import { json } from "../framework/reply.ts";

const sinceOut = z.int().optional();
const listOf = <Item extends z.ZodType>(item: Item) =>
  z.object({ count: z.int(), first: z.array(item).describe(`The worst ones, at most ${LISTED_MAX}.`) });
const ownerOut = z.string().describe("The owner name, or else the ID of its lease in hexadecimal.");

const failingOut = z.object({
  service: z.string(),
  id: z.string(),
  status: z.enum(["warning", "critical"]),
  output: z.string().describe("Output of the check. Empty if the instance reported its own status."),
  since: sinceOut.describe("When the instance has last changed."),
});

const heldOut = z.object({
  kind: z.enum(Object.keys(KINDS) as [Kind, ...Kind[]]),
  name: z.string(),
  owner: ownerOut,
  since: z.int().describe("When the holder got it."),
  waiting: z.int().describe("Number of clients that wait for it."),
  deadlock: z.boolean().describe("Whether the holder waits for one of them."),
});

const stillOut = z.object({
  kind: z.enum(["queues", "topics", "config"]),
  name: z.string(),
  consumer: z.string().optional().describe("Missing for a queue, where no consumer takes the messages."),
  behind: z.int().optional().describe("Number of messages or events that wait."),
  since: sinceOut,
});

const incident = operation({
  method: "GET",
  path: "/v1/incident",
  tag: "about",
  summary: "Reports what is wrong with the cluster, what still works, and what to do next.",
  description:
    "Any member responds from its local state, even without a leader. The report contains no values, and only names that you may read.",
  query: z.object({ brief: flagParam.describe("Leave out `failing`, `held` and `still`.") }),
  replies: {
    200: {
      description: "The state of the cluster, as this member sees it.",
      schema: z.object({
        state: z.enum(["ok", "warning", "bad"]).describe("`warning`: everything works, but another failure may cause an outage."),
        summary: z.string(),
        since: sinceOut.describe("In milliseconds since 1970."),
        works: z.string(),
        next: z.array(z.string()).describe("What to do, in this order. Commands are between backticks."),
        members: z.array(memberOut),
        alarms: z.array(z.object({ member: z.string().describe("Its ID."), alarm: z.enum(["nospace", "corrupt"]) })),
        failing: listOf(failingOut).optional().describe("Instances of services whose health check fails."),
        held: listOf(heldOut).optional().describe("Locks that have been held for a minute or longer, contended ones first."),
        still: listOf(stillOut).optional().describe("Stalled consumers: pending work, but no progress for a minute."),
        seenBy: z.string().describe("ID of this member."),
        time: z.int().describe("Time of the report, in milliseconds since 1970."),
        version: z.string(),
      }),
    },
  },
  handle: async ({ member, services, request, signal, query: { brief } }) => {
    const caller = await callerOf(request, services);
    checkUser(services.member.store.auth, nameOf(caller)); // like the list of members
    const members = member.members();
    const askedMs = services.wallMs();
    const requests = members.map(async ({ id }) => [id, await services.factsOf?.(id)] as const);
    const responses = (await Promise.all(requests)).flatMap(([id, facts]) => (facts === undefined ? [] : [[id, facts] as const]));
    const alarms = member.store.effectiveAlarms();
    const alarmed = members.filter(({ id }) => alarms.some(({ memberId }) => memberId === id)).map(({ name }) => name);
    const report = incidentReport({
      memberId: member.memberId,
      status: member.status(),
      members,
      links: services.links?.() ?? [],
      alarms,
      alarmedSince: alarmedSince(services.clusterLog?.() ?? [], alarmed),
      facts: new Map(responses),
      askedMs,
      nowMs: services.wallMs(),
    });
    return json(200, {
      ...report,
      alarms: alarms.map(({ memberId, alarm }) => ({ member: memberId, alarm })),
      ...(brief ? {} : await workOf(services, caller, signal)),
      seenBy: member.memberId,
      time: Math.floor(services.wallMs()),
      version: services.version,
    });
  },
});

export const incidentOperations = [incident] as const;
