/** Lists deleted keys, so that their last values can be recovered. */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { errBadField } from "../../../errors.ts";
import { isPlain } from "../../../recipes/names.ts";
import { oneKey, readOf } from "../../../recipes/requests.ts";
import { flagParam, optionalBytesParam } from "../framework/fields.ts";
import { changeOut, changesToJson } from "./history.ts";
import { lazyJson } from "../framework/long-json.ts";
import { operation } from "../framework/operation.ts";
import { cursorOut, cursorParam, pastChanges, plainParam } from "./past-changes.ts";
import { isOne, rangeIn } from "../framework/wire.ts";
import { GROUPS } from "../operations/operation-groups.ts";

/** Per page. */
const DELETIONS_MAX = 1_000;

const deletionOut = changeOut.omit({ type: true });

const deletions = operation("GET", "/v1/deletions", () => ({
  group: GROUPS.kv,
  summary: "Returns which keys were deleted since the last compaction, and when.",
  description: "The value that a key had last can be read at the revision before its deletion.",
  query: z.object({
    key: optionalBytesParam("One key."),
    prefix: optionalBytesParam("All keys with this prefix. An empty prefix means all keys."),
    from: optionalBytesParam("All keys from this one on, up to but not including `to`."),
    to: optionalBytesParam("End of the range that begins at `from`. Default: no end."),
    plain: plainParam,
    gone: flagParam.describe("Leave out keys that exist again."),
    contains: z.string().optional().describe("Only keys that contain this text, in any case."),
    cursor: cursorParam,
  }),
  replies: {
    200: {
      description: "The deletions.",
      schema: z.object({
        deletions: z.array(deletionOut).describe(`Newest first, up to ${DELETIONS_MAX} or 8 MiB of keys.`),
        compactRevision: z.int().describe("Deletions up to this revision are no longer known."),
        revision: z.int(),
        cursor: cursorOut,
      }),
    },
  },
  handle: async (call) => {
    const { contains = "", plain, gone, cursor: before, ...keys } = call.query;
    if (!isOne(keys) || keys.key === EMPTY) throw errBadField("key", "key: exactly one of key, prefix and from is required");
    const wanted = contains.toLowerCase();
    const exists = (key: Bytes): boolean => call.member.store.range(readOf(oneKey(key), { countOnly: true })).count > 0;
    const { changes, compactRevision, revision, cursor } = await pastChanges(call, rangeIn(keys), {
      max: DELETIONS_MAX,
      noPut: true,
      before,
      isWanted: ({ kv: { key } }) =>
        (!plain || isPlain(key)) && (wanted === "" || utf8Decode(key).toLowerCase().includes(wanted)) && !(gone && exists(key)),
    });
    const { store } = call.member;
    const found = changesToJson(store, changes, { hasType: false });
    const compacted = Math.max(compactRevision, store.compactedRevision);
    return lazyJson(call, { deletions: found, compactRevision: compacted, revision, ...(cursor && { cursor }) }, revision);
  },
}));

export const deletionOperations = [deletions] as const;
