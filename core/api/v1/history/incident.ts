/** The incident report, which any running member can serve. */
import * as z from "zod";
import { KINDS, type Kind } from "../../../recipes/locks/holders.ts";
import type { NamespaceLeases } from "../../../store/lease/lease-capacity.ts";
import { checkUser, isAdministrator } from "../../../access/before-proposing.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import { alarmedSince } from "./cluster-event-log.ts";
import { flagParam } from "../framework/fields.ts";
import { type IncidentInput, incidentReport, memberOut } from "../../../health/incident-report.ts";
import { expiringAppOut, reportApps, revokedAppOut, rotatedAppOut } from "../../../health/incident-apps.ts";
import { jobOut, namespaceFailuresOut, namespaceJobsOut, reportJobs } from "../../../health/incident-jobs.ts";
import { withOutages } from "../../../health/incident-outages.ts";
import { reportSpace, spaceOut } from "../../../health/incident-space.ts";
import { LISTED_MAX, NAMES_MAX, workOf } from "../../../health/incident-work.ts";
import { operation } from "../framework/operation.ts";
import { json } from "../framework/reply.ts";
import type { V1Services } from "../framework/services.ts";
import { RECORDS_MAX } from "../../../leader/expiry-records.ts";
import { downServiceOut, requiredServiceOut } from "../../../health/service-problems.ts";
import { GROUPS } from "../operations/operation-groups.ts";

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

const alarmOut = z.object({ member: z.string().describe("Its ID."), alarm: z.enum(["nospace", "corrupt"]) });

type AlarmFacts = Required<Pick<IncidentInput, "alarms" | "alarmedSince" | "namespaceAlarms">>;

/** The alarms that concern a store. Only administrators of the default store learn the names of other namespaces. */
function alarmsOf({ member, namespace, clusterLog, namespaceAlarms }: V1Services, caller: Caller): AlarmFacts {
  const { store } = member;
  const sinceOf = (alarms: AlarmFacts["alarms"], of: string | undefined): number | undefined => {
    const alarmed = member.members().filter(({ id }) => alarms.some(({ memberId }) => memberId === id));
    const events = (clusterLog?.() ?? []).filter((event) => event.namespace === of);
    return alarmedSince(
      events,
      alarmed.map(({ name }) => name),
    );
  };
  const own = store.alarms();
  if (namespace === undefined) {
    const isAdmin = caller.scope === undefined && isAdministrator(store.auth, nameOf(caller));
    const others = (namespaceAlarms?.() ?? []).map((alarm) => (isAdmin ? alarm : { ...alarm, namespace: undefined }));
    return { alarms: own, alarmedSince: sinceOf(own, undefined), namespaceAlarms: others };
  }
  const inherited = store.effectiveAlarms().slice(own.length);
  const since = sinceOf(own, namespace);
  return { alarms: inherited, alarmedSince: sinceOf(inherited, undefined), namespaceAlarms: own.map((alarm) => ({ ...alarm, since })) };
}

/** The lease limits of all namespaces in the report of a cluster, and otherwise that of the store itself. */
function leaseLimitsOf({ member, namespace = "default", namespaceStores }: V1Services): NamespaceLeases[] {
  const stores = namespaceStores?.() ?? [{ name: namespace, store: member.store }];
  return stores.flatMap(({ name, store }) => {
    const use = store.leaseLimitUse?.();
    return use === undefined ? [] : [{ namespace: name, ...use }];
  });
}

const incident = operation("GET", "/v1/incident", () => ({
  group: GROUPS.about,
  summary: "Reports what is wrong with the cluster, what still works, and what to do next.",
  description:
    "Any member responds from its local state, even without a leader. The report contains no values, and only names that you may read. " +
    "In a namespace, it covers that namespace and the members of the cluster.",
  query: z.object({
    brief: flagParam.describe(
      "Judge only the cluster, and leave out `down`, `downCount`, `shortServices`, `unknownServices`, `failing`, `held`, `still`, `heldQueues`, `incomplete`, `jobs`, `deadLetters`, `namespaceJobs`, `namespaceFailures`, `expiringApps`, `rotatedApps`, `revokedApps` and `space`.",
    ),
  }),
  replies: {
    200: {
      description: "The state of the cluster, as this member sees it.",
      schema: z.object({
        state: z
          .enum(["ok", "warning", "bad"])
          .describe(
            "`warning`: another failure may cause an outage. `bad` includes services that are down and tokens that keep being refused.",
          ),
        summary: z.string(),
        since: sinceOut.describe("In milliseconds since 1970."),
        works: z.string(),
        next: z.array(z.string()).describe("What to do, in this order. Commands are between backticks."),
        members: z.array(memberOut),
        namespace: z.string().optional().describe("The namespace that the report is for. Missing for the default store."),
        namespaceExists: z.boolean().optional().describe("False if the namespace has been neither created nor written."),
        alarms: z.array(alarmOut),
        namespaceAlarms: z
          .array(alarmOut.extend({ namespace: z.string().optional().describe("Only administrators see it."), since: sinceOut }))
          .optional()
          .describe("In the report of the default store: the alarms of namespaces, if there are any."),
        down: listOf(downServiceOut).optional().describe("Services without a usable instance, first those that are down."),
        downCount: z.int().optional().describe("How many of them are down, because they are required or callers ask for them."),
        shortServices: listOf(requiredServiceOut)
          .optional()
          .describe("Other required services with too few usable instances, if there are any."),
        unknownServices: listOf(z.string())
          .optional()
          .describe("Names that callers keep asking for, and that are not known to have had an instance, if there are any."),
        failing: listOf(failingOut).optional().describe("Instances of services whose health check fails."),
        held: listOf(heldOut).optional().describe("Locks that have been held for a minute or longer, contended ones first."),
        still: listOf(stillOut).optional().describe("Stalled consumers: pending work, but no progress for a minute."),
        heldQueues: listOf(
          z.object({
            name: z.string(),
            waitsFor: z.string().describe("What its condition waits for, in words."),
            behind: z.int().describe("Number of messages that wait."),
            since: sinceOut,
          }),
        )
          .optional()
          .describe("Queues whose condition is not met, if there are any."),
        incomplete: z
          .array(z.enum([...stillOut.shape.kind.options, "services"]))
          .optional()
          .describe(
            `What was not examined completely: a kind with more than ${NAMES_MAX} names or an unreadable one, or services if ${RECORDS_MAX} have expired instances.`,
          ),
        jobs: listOf(jobOut).optional().describe("Background jobs that have stopped or keep failing."),
        namespaceJobs: z
          .array(namespaceJobsOut)
          .optional()
          .describe("For administrators of the default store: the number of such jobs in each namespace that has any."),
        deadLetters: listOf(z.object({ queue: z.string(), count: z.int() }))
          .optional()
          .describe("Queues with dead letters, if there are any."),
        namespaceFailures: z
          .array(namespaceFailuresOut)
          .optional()
          .describe("For administrators of the default store: the namespaces in which something has failed. Missing on Workers."),
        revokedApps: z
          .array(revokedAppOut)
          .optional()
          .describe(
            "Apps whose current token, one within its overlap, or the token that declared one of their jobs, was revoked with those of the administrator who issued it.",
          ),
        expiringApps: z
          .array(expiringAppOut)
          .optional()
          .describe("Apps with a token that has ended, is replaced, or expires within 30 days. Each app or service is listed once."),
        rotatedApps: z
          .array(rotatedAppOut)
          .optional()
          .describe("Apps whose tokens from before a rotation are still valid, and until when."),
        space: z
          .array(spaceOut)
          .optional()
          .describe("What takes the space of stores that use over 80% of their quota, or of the share for idempotency keys."),
        upgradeHoldEndsAt: z
          .int()
          .optional()
          .describe("Until an upgrade of all members is complete: when its hold ends, in milliseconds since 1970."),
        unchecked: z
          .array(z.string())
          .optional()
          .describe("Names of reachable members that did not report their settings, backups and leases."),
        seenBy: z.string().describe("ID of this member."),
        time: z.int().describe("Time of the report, in milliseconds since 1970."),
        version: z.string(),
        commit: z.string().optional().describe("The commit of this member's build, if it is known."),
      }),
    },
  },
  handle: async ({ member, services, caller, signal, query: { brief } }) => {
    checkUser(services.member.store.auth, nameOf(caller)); // like the list of members
    const members = member.members();
    const askedMs = services.wallMs();
    const requests = members.map(async ({ id }) => [id, await services.factsOf?.(id)] as const);
    const responses = (await Promise.all(requests)).flatMap(([id, facts]) => (facts === undefined ? [] : [[id, facts] as const]));
    const { namespace } = services;
    const alarms = alarmsOf(services, caller);
    const others = namespace === undefined ? alarms.namespaceAlarms : [];
    const leader = responses.find(([id]) => id === member.status().leaderId)?.[1];
    const reported = new Map(responses);
    const report = incidentReport({
      memberId: member.memberId,
      status: member.status(),
      members,
      links: services.links?.() ?? [],
      ...alarms,
      namespace,
      namespaceLeases: leaseLimitsOf(services),
      facts: reported,
      isAdmin: namespace === undefined && caller.scope === undefined && isAdministrator(services.member.store.auth, nameOf(caller)),
      askedMs,
      nowMs: services.wallMs(),
    });
    const asked = services.factsOf === undefined ? [] : report.members.filter(({ reachable }) => reachable);
    const peers = members.filter(({ id }) => id !== member.memberId).map(({ id }) => reported.get(id));
    const findings = brief
      ? undefined
      : {
          ...(await workOf(services, caller, signal, peers)),
          ...(await reportJobs(services, caller, leader, peers)),
          ...(await reportApps(services, caller, peers)),
          ...(await reportSpace(services, caller)),
        };
    return json(200, {
      ...report,
      ...(findings && withOutages(report, findings)),
      namespace,
      namespaceExists: services.namespaceExists?.(),
      alarms: member.store.effectiveAlarms().map(({ memberId, alarm }) => ({ member: memberId, alarm })),
      ...(others.length === 0 ? {} : { namespaceAlarms: others.map(({ memberId, ...rest }) => ({ member: memberId, ...rest })) }),
      ...findings,
      upgradeHoldEndsAt: member.status().upgradeHoldEndsAt,
      unchecked: asked.filter(({ id }) => reported.get(id)?.settings === undefined).map(({ name }) => name),
      seenBy: member.memberId,
      time: Math.floor(services.wallMs()),
      version: services.version,
      commit: services.commit,
    });
  },
}));

export const incidentOperations = [incident] as const;
