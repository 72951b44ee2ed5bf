/** Operations for elections. */
import * as z from "zod";
import { ascii } from "../../../../bytes/bytes.ts";
import { errHeld, errPermissionDenied } from "../../../../errors.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import {
  type Candidate,
  type ElectionState,
  type Observation,
  campaign,
  electionLeader,
  electionState,
  observeElection,
  queueForElection,
  releaseCandidature,
  resumeCampaign,
  transferElection,
} from "../../../../recipes/locks/election.ts";
import { prefixOf } from "../../../../recipes/names.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { manages } from "../../framework/callers.ts";
import { flagParam, leaseParam, waitParam } from "../../framework/fields.ts";
import {
  acquireQuery,
  acquireReplies,
  acquireReply,
  handOver,
  heldReply,
  leasedParams,
  namedParams,
  pollOperation,
  pollReplies,
  releaseOperation,
  replayAcquisition,
} from "./holding.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { BYTES, type Call, operation } from "../../framework/operation.ts";
import { empty, etagOf } from "../../framework/reply.ts";
import { type ServerEvent, eventStream, wantsEvents, within } from "../../framework/waiting.ts";
import { bytesOut } from "../../framework/wire.ts";
import { bytesToJson } from "../../../../values/bytes-to-json.ts";
import { GROUPS } from "../operation-groups.ts";
import { originalEtag } from "../../framework/conditions.ts";

const candidateOut = z.object({
  lease: z.string(),
  key: z.string(),
  term: z.int().describe("Increases with each new leader."),
  value: bytesOut,
});
const stateOut = z.object({
  leader: candidateOut.nullable(),
  line: z.array(candidateOut).describe("Waiting candidates, in order."),
  revision: z.int(),
});
const noneOut = z.object({ revision: z.int() });

const acquire = operation("POST", "/v1/elections/{name}", () => ({
  group: GROUPS.elections,
  repeat: "acquire",
  replay: replayAcquisition,
  summary: "Campaigns for leadership. The body is the candidate's public value, such as its address.",
  description:
    "There is one leader at a time, in the order of the campaigns; `fence` is the term. `etcdctl elect /quorate/elections/{name}` and an election of the Go client take part in the same election. Returns 423 if another candidate still leads when the wait ends.",
  params: namedParams,
  query: acquireQuery.omit({ owner: true }),
  body: BYTES,
  replies: acquireReplies,
  handle: (call) => {
    const { context, params, body } = call;
    const { name } = params;
    return acquireReply(
      { ...call, signal: call.signal, query: { ...call.query, owner: undefined } },
      {
        acquire: (options) => campaign(context, name, body, options),
        queue: (options) => queueForElection(context, name, body, options),
        holder: async (first) => {
          const { leader } = await electionLeader(first, name);
          return leader === null ? undefined : { lease: leader.lease, owner: null };
        },
      },
    );
  },
}));

const get = operation("GET", "/v1/elections/{name}", () => ({
  group: GROUPS.elections,
  summary: "Returns the leader and the waiting candidates.",
  description:
    "With `wait` and the ETag of an earlier reply in `If-None-Match`, waits until the leader or its value changes, or there is no leader. With `Accept: text/event-stream`, streams these changes.",
  params: namedParams,
  query: z.object({ wait: waitParam }),
  headers: z.object({ "if-none-match": z.string().optional().describe("ETag of an earlier reply.") }),
  replies: {
    200: {
      description: "The current state.",
      schema: stateOut,
      events: { leader: candidateOut, none: noneOut },
      headers: { etag: "Changes whenever the leader or its value changes." },
    },
    304: { description: "The leader has not changed." },
  },
  handle: (call) =>
    wantsEvents(call.request) ? eventStream(call.services, (signal) => observations(call.context, call.params.name, signal)) : poll(call),
}));

async function poll(call: Call<z.output<typeof namedParams>, { wait?: number | undefined }, { "if-none-match"?: string | undefined }>) {
  const { context, params, query, headers, services } = call;
  const known = headers["if-none-match"] && originalEtag(headers["if-none-match"]);
  if (known === undefined) return stateReply(call, await electionState(context, params.name, { signal: call.signal }));
  // Read the wait queue only for a reply, because thousands of polls may wait here.
  const unlessKnown = async (seen: Observation): Promise<ElectionState | undefined> => {
    if (etagIn(seen) === known) return undefined;
    const state = await electionState(context, params.name, { signal: call.signal });
    return etagIn(state) === known ? undefined : state;
  };
  const before = await electionLeader(context, params.name, { signal: call.signal });
  const changed =
    (await unlessKnown(before)) ??
    (await within(services, query.wait ?? 0, call.signal, async (signal) => {
      for await (const seen of observeElection(context, params.name, signal)) {
        const state = await unlessKnown(seen);
        if (state !== undefined) return state;
      }
      signal.throwIfAborted();
      return undefined;
    }));
  return changed === undefined ? empty(304, before.revision, { etag: known }) : stateReply(call, changed);
}

async function* observations(context: RecipeContext, name: string, signal: AbortSignal): AsyncGenerator<ServerEvent> {
  for await (const { leader, revision } of observeElection(context, name, signal)) {
    yield leader === null
      ? { event: "none", id: revision, data: { revision } }
      : { event: "leader", id: revision, data: candidateToJson(leader) };
  }
}

function stateReply(call: Pick<Call, "request" | "services">, state: ElectionState): ApiReply | Promise<ApiReply> {
  const { leader, line, revision } = state;
  const waiting = new LazyList(line, candidateToJson, ({ value }) => value.length);
  const body = { leader: leader === null ? null : candidateToJson(leader), line: waiting, revision };
  return lazyJson(call, body, revision, { etag: etagIn(state), "cache-control": "no-cache" });
}

function etagIn({ leader }: Observation): string {
  return etagOf(leader?.changed ?? 0);
}

const transfer = operation("POST", "/v1/elections/{name}/transfer", () => ({
  group: GROUPS.elections,
  summary: "Transfers leadership to a waiting candidate. Candidates ahead of it are dequeued, and must campaign again.",
  params: namedParams,
  query: z.object({ to: leaseParam.describe("Lease of the candidate.") }),
  replies: { 204: { description: "The candidate leads." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { context, params, query } = call;
    if (!(await manages(call, prefixOf("elections", params.name)))) throw errPermissionDenied();
    await transferElection(context, params.name, query.to);
    return empty(204);
  },
}));

const renew = operation("PUT", "/v1/elections/{name}/{lease}", () => ({
  group: GROUPS.elections,
  repeat: "none",
  isRenewal: true,
  summary: "Renews leadership or a wait queue entry. For a leader, a body replaces its value. Returns 410 if it is lost.",
  params: leasedParams,
  query: z.object({ proclaim: flagParam.describe("Replace the value even if the body is empty.") }),
  body: BYTES,
  replies: pollReplies,
  handle: async ({ context, params: { name, lease }, query, body, signal }) => {
    const arrivedMs = context.host.monotonicMs();
    const held = await resumeCampaign(context, name, lease, { wait: 0, signal });
    const hasValue = query.proclaim || body !== ascii("");
    if (!("proclaim" in held)) {
      if (hasValue) throw errHeld(`the election ${JSON.stringify(name)}`);
      return heldReply(200, held, arrivedMs);
    }
    try {
      if (hasValue) await held.proclaim(body);
    } finally {
      held.session.detach();
    }
    return heldReply(200, handOver(held), arrivedMs);
  },
}));

const pollEntry = pollOperation("elections", resumeCampaign);

const resign = releaseOperation(
  "elections",
  "Resigns, or leaves the wait queue. If it has ended already, nothing happens.",
  releaseCandidature,
);

function candidateToJson({ lease, key, term, value }: Candidate): z.infer<typeof candidateOut> {
  return { lease, key, term: Number(term), value: bytesToJson(value) };
}

export const electionOperations = [acquire, get, transfer, renew, pollEntry, resign] as const;
