/** The change history of keys, with authors and times. */
import * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import { errBadField } from "../../../errors.ts";
import type { Author } from "../../../store/author.ts";
import type { RevisionOrigin, StoreView } from "../../../store/store-view.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { optionalBytesParam } from "../framework/fields.ts";
import { LazyList, lazyJson } from "../framework/long-json.ts";
import { operation } from "../framework/operation.ts";
import { cursorOut, cursorParam, pastChanges } from "./past-changes.ts";
import { bytesOut, isOne, rangeIn } from "../framework/wire.ts";
import { bytesToJson } from "../../../values/bytes-to-json.ts";
import { GROUPS } from "../operations/operation-groups.ts";

const CHANGES_MAX = 1_000;
const CHANGES = 100;

export const authorOut = z.object({
  user: z.string().optional().describe("Missing if authentication was off."),
  token: z.string().optional().describe("ID of the scoped token, or the subject of the platform identity."),
  address: z.string().optional(),
  requestId: z.string().optional().describe("`X-Request-Id` of the request."),
});
export const changeOut = z.object({
  type: z.enum(["put", "delete"]),
  key: bytesOut,
  revision: z.int(),
  time: z.int().describe("In milliseconds since 1970; 0 for a change imported from etcd, which stores no times."),
  by: authorOut
    .optional()
    .describe("Missing if the store has made the change itself, for example because a lease has expired, or for several clients at once."),
});

const history = operation("GET", "/v1/history", () => ({
  group: GROUPS.kv,
  summary: "Returns who has changed keys since the last compaction, and when.",
  description:
    "The value before a change can be read at the revision before it. While authentication is on, only administrators see more of `by` than the user.",
  query: z.object({
    key: optionalBytesParam("One key."),
    prefix: optionalBytesParam("All keys with this prefix. An empty prefix means all keys."),
    limit: z.coerce
      .number()
      .pipe(z.int().min(1).max(CHANGES_MAX))
      .default(CHANGES)
      .describe(`Number of changes, at most ${CHANGES_MAX}. Default: ${CHANGES}.`),
    cursor: cursorParam,
  }),
  replies: {
    200: {
      description: "The changes.",
      schema: z.object({
        changes: z.array(changeOut).describe("Newest first. The list ends early at 8 MiB of keys."),
        compactRevision: z.int().describe("Changes up to this revision are no longer known."),
        revision: z.int(),
        cursor: cursorOut,
      }),
    },
  },
  handle: async (call) => {
    const { limit, cursor: before, ...selection } = call.query;
    const keys = { ...selection, from: undefined, to: undefined };
    if (!isOne(keys) || keys.key === EMPTY) throw errBadField("key", "key: exactly one of key and prefix is required");
    const { changes, compactRevision, revision, cursor } = await pastChanges(call, rangeIn(keys), { max: limit, before });
    const { store } = call.member;
    const found = changesToJson(store, changes);
    const compacted = Math.max(compactRevision, store.compactedRevision);
    return lazyJson(call, { changes: found, compactRevision: compacted, revision, ...(cursor && { cursor }) }, revision);
  },
}));

/** Converts changes, adding time and author. Omits changes that have been compacted meanwhile. */
export function changesToJson(store: StoreView, changes: readonly WatchEvent[], { hasType = true } = {}): LazyList<Change> {
  const known = changes
    .filter(({ kv }) => kv.modRevision > store.compactedRevision)
    .map((change): Change => ({ ...change, ...store.origin(change.kv.modRevision) }));
  const convert = ({ type, kv, time, author }: Change): Partial<z.infer<typeof changeOut>> => ({
    ...(hasType && { type }),
    key: bytesToJson(kv.key),
    revision: kv.modRevision,
    time,
    ...(author !== null && { by: authorToJson(author) }),
  });
  return new LazyList(known, convert, ({ kv }) => kv.key.length);
}

type Change = WatchEvent & RevisionOrigin;

/** See `GET /v1/history`. */
export function authorToJson({ user, token, address, request }: Author): z.infer<typeof authorOut> {
  return {
    ...(user === "" ? {} : { user }),
    ...(token === "" ? {} : { token }),
    ...(address === "" ? {} : { address }),
    ...(request === "" ? {} : { requestId: request }),
  };
}

export const historyOperations = [history] as const;
