/** Operations that list the names of a kind of recipe, as far as the caller may read them. */
import * as z from "zod";
import { type Bytes, successor } from "../../../bytes/bytes.ts";
import { firstIndex } from "../../../first-index.ts";
import { kindPrefix, segmentOf } from "../../../recipes/names.ts";
import { queueOfSegment } from "../../../recipes/push/target-keys.ts";
import { keysUnder, readOf } from "../../../recipes/requests.ts";
import type { KeyRange } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import { KINDS } from "../../../tokens/verbs.ts";
import { flagParam } from "../framework/fields.ts";
import { type Call, operation } from "../framework/operation.ts";
import { readableParts } from "../framework/readable-keys.ts";
import { json } from "../framework/reply.ts";
import { GROUPS, type GroupName } from "./operation-groups.ts";
import { countsOf, countsOut } from "./queues/queue-counts.ts";

const DESCRIPTION = "A name is listed while the store has any data for it.";
const NAMES_MAX = 1_000;
/** Number of names that are looked up without letting other requests run. */
const NAMES_AT_ONCE = 100;

const query = z.object({
  after: z.string().min(1).optional().describe("The last name of the previous page."),
  limit: z.coerce.number().pipe(z.int().min(1).max(NAMES_MAX)).default(100).describe("Number of names, at most 1,000. Default: 100."),
});

const namesOut = z.object({
  names: z.array(z.string()).describe("In the order of their percent-encoded form."),
  more: z.boolean().describe("Whether the caller may read further names."),
});

/** The operation that lists the names of a kind. @param what the kind in a sentence */
export function namesOperation<const Kind extends GroupName>(kind: Kind, what: string = kind) {
  return operation("GET", `/v1/${kind}` as const, () => ({
    group: GROUPS[kind],
    summary: `Returns the names of the ${what} that the caller may read.`,
    description: DESCRIPTION,
    query,
    replies: { 200: { description: "A page of names.", schema: namesOut } },
    handle: async (call) => json(200, await listNames(call, kind)),
  }));
}

/** Lists the names of queues, and optionally their counts. */
export const queueNames = operation("GET", "/v1/queues", () => ({
  group: GROUPS.queues,
  summary: "Returns the names of the queues that the caller may read.",
  description: DESCRIPTION,
  query: query.extend({ details: flagParam.describe("Also return the numbers of messages of each queue.") }),
  replies: {
    200: {
      description: "A page of names.",
      schema: namesOut.extend({ details: z.array(countsOut).optional().describe("If requested: one for each name.") }),
    },
  },
  handle: async (call) => {
    const page = await listNames(call, "queues");
    if (!call.query.details) return json(200, page);
    const details = [];
    for (const name of page.names) details.push(await countsOf(call, name));
    return json(200, { ...page, details });
  },
}));

async function listNames(call: Call<unknown, z.output<typeof query>>, kind: GroupName): Promise<z.infer<typeof namesOut>> {
  const prefix = kindPrefix(KINDS[kind]!.at);
  const { after, limit } = call.query;
  const { member, scheduler } = call.services;
  let segment: string | undefined = after === undefined ? "" : segmentOf(after, "after");
  const parts = await readableParts(call, keysUnder(prefix));
  const names: string[] = [];
  for (let count = 1; names.length <= limit; count++) {
    segment = segmentAfter(member.store, parts, prefix, segment);
    if (segment === undefined) break;
    // A key that was written by hand may belong to no name.
    const name = queueOfSegment(segment);
    if (name !== undefined) names.push(name);
    if (count % NAMES_AT_ONCE === 0) await scheduler.pause();
  }
  return { names: names.slice(0, limit), more: names.length > limit };
}

/** The next segment under a prefix that has a key in the readable parts. Reads a few keys, however many each name has. */
function segmentAfter(store: StoreView, parts: readonly KeyRange[], prefix: Bytes, after: string): string | undefined {
  for (let from = successor((prefix + after) as Bytes); ;) {
    const segment = firstKey(store, parts, from)?.slice(prefix.length).split("/", 1)[0];
    if (segment === undefined) return undefined;
    if (segment <= after) {
      from = keysUnder(`${prefix}${segment}/` as Bytes).end;
      continue;
    }
    // The keys of `a` sort after those of `a-b`, because of the slash that follows the name.
    for (let length = 1; length < segment.length; length++) {
      const shorter = segment.slice(0, length);
      const start = `${prefix}${shorter}/` as Bytes;
      if (segment[length]! < "/" && shorter > after && firstKey(store, parts, start)?.startsWith(start) === true) return shorter;
    }
    return segment;
  }
}

function firstKey(store: StoreView, parts: readonly KeyRange[], from: Bytes): Bytes | undefined {
  for (let at = firstIndex(parts.length, (one) => parts[one]!.end <= from); at < parts.length; at++) {
    const { key, end } = parts[at]!;
    const [kv] = store.range(readOf({ key: key > from ? key : from, end }, { limit: 1, keysOnly: true, skipCount: true })).kvs;
    // The subjects of rate limits are not keys.
    const subject = store.counters.subjectFrom(key > from ? key : from);
    if (subject !== undefined && subject < (kv?.key ?? end)) return subject;
    if (kv !== undefined) return kv.key;
  }
  return undefined;
}
