/** Barriers, rendezvous of several parties and the register of fencing tokens, over HTTP. */
import * as z from "zod";
import { errStaleHolder, isQuorateError } from "../../../../errors.ts";
import { barrierState, closeBarrier, observeBarrier, openBarrier, waitAtBarrier } from "../../../../recipes/locks/barrier.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { checkFence } from "../../../../recipes/locks/fence.ts";
import {
  type Met,
  enterRendezvous,
  isMet,
  leaveRound,
  queueForRendezvous,
  rendezvousMembers,
} from "../../../../recipes/locks/rendezvous.ts";
import { bigIn, bigOut, flagParam, leaseParam, nameParam, revisionParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { jsonNumber } from "../../../../recipes/with-json.ts";
import { HELD_HEADERS, namedParams, replayAcquisition, waitedHeader } from "./holding.ts";
import { operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import { type ServerEvent, eventStream, wantsEvents } from "../../framework/waiting.ts";
import { GROUPS } from "../operation-groups.ts";
import { withUnit } from "../../../../recipes/durations.ts";

const barrierOut = z.object({
  closed: z.int().nullable().describe("Revision at which the barrier was closed; null if it is open."),
  lease: z.string().optional().describe("Lease that keeps it closed. PUT /v1/leases/{lease} renews it."),
});

const close = operation("PUT", "/v1/barriers/{name}", () => ({
  group: GROUPS.barriers,
  summary: "Closes a barrier, if it is open.",
  description:
    "Without `ttl` it stays closed until someone opens it, even if it had been closed with one. With `ttl` it also opens when the lease in the reply expires; renew the lease to keep it closed.",
  params: namedParams,
  query: z.object({
    ttl: ttlParam.describe("Time after which it opens, unless its lease is renewed."),
    id: leaseParam.optional().describe("ID for the lease. Default: the server chooses one."),
    owner: z.string().max(256).optional().describe("Name of the client that closes it."),
  }),
  replies: {
    200: { description: "The barrier was closed already. `ttl` has no effect then.", schema: barrierOut },
    201: { description: "The barrier is closed.", schema: barrierOut },
  },
  replay: (_, { note: lease, revision }) => json(201, { closed: revision, ...(lease === "" ? {} : { lease }) }),
  handle: async ({ context, params, query }) => {
    const { closed, before, session } = await closeBarrier(context, params.name, query);
    session?.detach();
    return json(before ? 200 : 201, { closed, ...(session === null ? {} : { lease: session.id }) });
  },
}));

const open = operation("DELETE", "/v1/barriers/{name}", () => ({
  group: GROUPS.barriers,
  summary: "Opens a barrier for all waiters. If it is open already, nothing happens.",
  params: namedParams,
  replies: { 204: { description: "The barrier is open." } },
  replay: () => empty(204),
  handle: async ({ context, params }) => {
    await openBarrier(context, params.name);
    return empty(204);
  },
}));

const wait = operation("GET", "/v1/barriers/{name}", () => ({
  group: GROUPS.barriers,
  summary: "Waits until a barrier is open, or streams its changes.",
  description:
    "Returns 423 if it is still closed when the wait ends. Repeat the request with `closed` from that reply: you then pass even if the barrier was opened and closed again in between.",
  params: namedParams,
  query: z.object({
    wait: waitParam,
    closed: revisionParam
      .optional()
      .describe("`closed` of an earlier reply. The barrier counts as open as soon as that closing has ended."),
  }),
  replies: { 200: { description: "The barrier is open.", schema: barrierOut, events: { closed: barrierOut, open: barrierOut } } },
  handle: async ({ context, params, query, signal, request, services }) => {
    if (wantsEvents(request)) return eventStream(services, (until) => changes(context, params.name, until));
    await waitAtBarrier(context, params.name, { wait: withUnit(query.wait ?? 0), closed: query.closed, signal });
    const { closed, revision } = await barrierState(context, params.name, { signal });
    return json(200, { closed }, revision);
  },
}));

async function* changes(context: RecipeContext, name: string, signal: AbortSignal): AsyncGenerator<ServerEvent> {
  for await (const { closed, revision } of observeBarrier(context, name, signal)) {
    yield { event: closed === null ? "open" : "closed", id: revision, data: { closed } };
  }
}

const metOut = z.object({
  ticket: z.string().describe("Ticket with which to leave."),
  generation: z.int().describe("Number of the round."),
  lease: z.string().describe("PUT /v1/leases/{lease} renews it. A party whose lease expires counts as having left."),
  members: z.array(z.string()).describe("Leases of all parties of the round."),
});
const waitingOut = z.object({ ticket: z.string(), generation: z.int(), lease: z.string() });

const enter = operation("POST", "/v1/rendezvous/{name}", () => ({
  group: GROUPS.rendezvous,
  repeat: "acquire",
  replay: replayAcquisition,
  summary: "Enters a round, and waits for all parties.",
  description:
    "Repeat the request with `id`, the lease of the reply, to continue waiting and renew the lease. Returns 409 if `parties` differs from the number that a waiting party gave.",
  params: namedParams,
  query: z.object({
    parties: z.coerce.number().pipe(z.int().min(1).max(100)).describe("Number of parties."),
    ttl: ttlParam,
    id: leaseParam.optional().describe("ID for the lease: a random number. Use a new one for each round."),
    wait: waitParam,
    leave: flagParam.describe("If the wait times out, leave (423). Default: you stay in the round."),
  }),
  replies: {
    200: {
      description:
        "All parties have arrived. With `Accept: text/event-stream`, a stream that ends when they have; without `wait`, it has no time limit.",
      schema: metOut,
      events: { ready: metOut },
      headers: HELD_HEADERS,
    },
    202: { description: "Some parties have not arrived yet. You stay in the round as long as you renew the lease.", schema: waitingOut },
  },
  handle: async ({ context, params: { name }, query, signal, request, services }) => {
    const arrivedMs = context.host.monotonicMs();
    const { parties, ttl, id, leave: leaves } = query;
    const wait = withUnit(query.wait);
    if (wantsEvents(request)) {
      return eventStream(services, (until) =>
        readyEvent(context, name, () => enterRendezvous(context, name, parties, { ttl, id, wait, signal: until })),
      );
    }
    const options = { ttl, id, wait: wait ?? "0s", signal };
    const found = await (leaves ? enterRendezvous(context, name, parties, options) : queueForRendezvous(context, name, parties, options));
    const { generation, lease } = found;
    if (!isMet(found)) return json(202, { ticket: ticketOf(found), generation, lease });
    return json(200, await met(context, name, found), undefined, waitedHeader(found.session, arrivedMs));
  },
}));

async function* readyEvent(context: RecipeContext, name: string, enter: () => Promise<Met>): AsyncGenerator<ServerEvent> {
  const rendezvous = await enter();
  yield { event: "ready", data: await met(context, name, rendezvous) };
}

async function met(context: RecipeContext, name: string, rendezvous: Met): Promise<z.infer<typeof metOut>> {
  const { generation, lease, session } = rendezvous;
  session.detach();
  return { ticket: ticketOf(rendezvous), generation, lease, members: [...(await rendezvousMembers(context, name, generation))] };
}

function ticketOf({ generation, lease }: { readonly generation: number; readonly lease: string }): string {
  return `${generation}.${lease}`;
}

const leave = operation("DELETE", "/v1/rendezvous/{name}/{ticket}", () => ({
  group: GROUPS.rendezvous,
  repeat: "none",
  summary: "Leaves a round, and waits until all parties have left.",
  params: z.object({
    name: nameParam,
    ticket: z
      .string()
      .regex(/^\d{1,15}\.[1-9]\d{0,18}$/, "must be the ticket of an earlier reply")
      .describe("`ticket` of the reply when you entered."),
  }),
  query: z.object({
    wait: waitParam,
    keep: flagParam.describe("Keep the lease. Default: it is revoked, unless it has other keys."),
  }),
  replies: {
    202: {
      description: "You have left, but others are still inside. Repeat the request to continue waiting.",
      schema: z.object({ members: z.array(z.string()).describe("Leases of the parties that are still inside.") }),
    },
    204: { description: "All parties have left." },
  },
  handle: async ({ context, params: { name, ticket }, query, signal }) => {
    const [generation, lease] = ticket.split(".") as [string, string];
    try {
      await leaveRound(context, name, { generation: Number(generation), lease }, { wait: withUnit(query.wait ?? 0), signal }, !query.keep);
    } catch (error) {
      if (!isQuorateError(error) || error.reason !== "held") throw error;
      return json(202, { members: await rendezvousMembers(context, name, Number(generation)) });
    }
    return empty(204);
  },
}));

const fenceOut = z.object({ fence: bigOut.describe("Highest fencing token seen so far. A string if it is above 2^53.") });

const fence = operation("POST", "/v1/fences/{name}", () => ({
  group: GROUPS.fences,
  summary:
    "Checks a fencing token before an action outside the store. Returns 409 if a higher one has been seen, because there is a newer holder.",
  description:
    "For systems that cannot compare fencing tokens themselves. It shortens the time in which a former holder can still act, but does not remove it.",
  params: namedParams,
  body: z.strictObject({ fence: bigIn.describe("Fencing token to check.") }),
  replies: { 200: { description: "No higher token has been seen.", schema: fenceOut } },
  replay: ({ body }) => json(200, { fence: jsonNumber(body.fence) }),
  handle: async ({ context, params, body }) => {
    const { accepted, highest } = await checkFence(context, params.name, body.fence);
    if (!accepted) throw errStaleHolder({ fence: jsonNumber(highest) });
    return json(200, { fence: jsonNumber(highest) });
  },
}));

export const barrierOperations = [close, open, wait] as const;
export const rendezvousOperations = [enter, leave] as const;
export const fenceOperations = [fence] as const;
