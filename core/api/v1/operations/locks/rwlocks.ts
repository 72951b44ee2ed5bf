/** Operations for read-write locks. */
import * as z from "zod";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { revisionAt } from "../../../../recipes/names.ts";
import { guardOf } from "../../../../recipes/session/hold.ts";
import {
  type RwEntry,
  acquireRead,
  acquireWrite,
  downgradeRw,
  queueForRw,
  releaseRw,
  resumeRw,
  rwState,
} from "../../../../recipes/locks/rwlock.ts";
import { nameParam } from "../../framework/fields.ts";
import {
  acquireQuery,
  acquireReplies,
  acquireReply,
  entryOut,
  handOver,
  heldReply,
  holdOut,
  leasedParams,
  namedParams,
  pollOperation,
  releaseOperation,
  renewOperation,
  replayAcquisition,
} from "./holding.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { GROUPS } from "../operation-groups.ts";

const modeField = z.enum(["read", "write"]);
const rwEntryOut = entryOut.extend({ mode: modeField });

const acquire = operation("POST", "/v1/rwlocks/{name}/{mode}", () => ({
  group: GROUPS.rwlocks,
  repeat: "acquire",
  replay: replayAcquisition,
  summary: "Acquires a lock for reading, with others, or for writing, alone.",
  description:
    "The lock is granted in the order of the requests, so readers behind a waiting writer wait too. Returns 423 if the wait times out.",
  params: z.object({ name: nameParam, mode: modeField }),
  query: acquireQuery,
  replies: acquireReplies,
  handle: (call) => {
    const { context, params } = call;
    const { name, mode } = params;
    return acquireReply(call, {
      acquire: (options) => (mode === "read" ? acquireRead : acquireWrite)(context, name, options),
      queue: (options) => queueForRw(context, name, mode, options),
      holder: async (first) => (await rwState(first, name)).holders[0],
    });
  },
}));

const get = operation("GET", "/v1/rwlocks/{name}", () => ({
  group: GROUPS.rwlocks,
  summary: "Returns the holders of a lock, and who waits for it.",
  params: namedParams,
  replies: {
    200: {
      description: "The current state.",
      schema: z.object({ holders: z.array(rwEntryOut), line: z.array(rwEntryOut), revision: z.int() }),
    },
  },
  handle: async ({ request, context, services, params, signal }) => {
    const { holders, line, revision } = await rwState(context, params.name, { signal });
    const value = { holders: new LazyList(holders, entryToJson), line: new LazyList(line, entryToJson), revision };
    return lazyJson({ request, services }, value, revision);
  },
}));

const renew = renewOperation("rwlocks", "Renews a lock or a wait queue entry. Returns 410 if it is lost.", resumeRw);

const poll = pollOperation("rwlocks", resumeRw, "/wait");

const downgrade = operation("POST", "/v1/rwlocks/{name}/{lease}/downgrade", () => ({
  group: GROUPS.rwlocks,
  summary:
    "Turns the writer into a reader, with no other writer in between. The reverse is not possible, because two readers that tried it would wait for each other.",
  params: leasedParams,
  replies: { 200: { description: "You hold it for reading.", schema: holdOut } },
  replay: ({ params: { lease } }, { note, revision }) => {
    const [ttl, key] = note.split(" ") as [Bytes, Bytes];
    return json(200, { lease, key, fence: revisionAt(key, key.lastIndexOf("/") + 1), guard: guardOf(key, revision), ttl: Number(ttl) });
  },
  handle: async ({ context, params: { name, lease } }) => {
    const arrivedMs = context.host.monotonicMs();
    return heldReply(200, handOver(await downgradeRw(context, name, lease)), arrivedMs);
  },
}));

const release = releaseOperation(
  "rwlocks",
  "Releases a lock, or leaves the wait queue. If it has ended already, nothing happens.",
  releaseRw,
);

function entryToJson({ lease, key, fence, owner, mode }: RwEntry): z.infer<typeof rwEntryOut> {
  return { lease, key, fence: Number(fence), owner, mode };
}

export const rwlockOperations = [acquire, get, renew, poll, downgrade, release] as const;
