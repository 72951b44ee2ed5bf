/** Maps a time to the store's revision at that time. */
import * as z from "zod";
import { checkUser } from "../../../access/before-proposing.ts";
import { nameOf } from "../../../access/caller.ts";
import { operation } from "../framework/operation.ts";
import { json } from "../framework/reply.ts";
import { STATE, stateAt } from "./since.ts";
import { GROUPS } from "../operations/operation-groups.ts";
import { writtenAt } from "../../../replica/read-keys.ts";

const timeOut = z.int().optional();

const revision = operation("GET", "/v1/revision", () => ({
  group: GROUPS.kv,
  summary: "Returns the revision that the store had at a time.",
  query: z.object({ at: z.string().describe(`An earlier state. ${STATE}`) }),
  replies: {
    200: {
      description: "The state.",
      schema: z.object({
        revision: z.int(),
        time: timeOut.describe("When it was written, in milliseconds since 1970. Missing if that is no longer known."),
        until: timeOut.describe("When the next revision was written. Missing for the latest."),
        oldest: z.boolean().describe("Earlier states are compacted, so this one may be later than requested."),
        oldestRevision: z.int().describe("The oldest state that can be read."),
        latestRevision: z.int(),
      }),
    },
  },
  handle: async ({ member, services, caller, query: { at } }) => {
    const { store } = member;
    checkUser(services.member.store.auth, nameOf(caller));
    await member.readBarrier();
    const found = stateAt(store, at, services.host.clockMs(), "at");
    const latestRevision = store.revision;
    const [time, until] = [
      writtenAt(store, found.revision),
      found.revision === latestRevision ? undefined : writtenAt(store, found.revision + 1),
    ];
    return json(
      200,
      {
        revision: found.revision,
        ...(time === undefined ? {} : { time }),
        ...(until === undefined ? {} : { until }),
        oldest: found.isOldest,
        oldestRevision: Math.max(1, store.compactedRevision),
        latestRevision,
      },
      latestRevision,
    );
  },
}));

export const revisionOperations = [revision] as const;
