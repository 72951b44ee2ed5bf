/** Operations for the last publications of a configuration: see core/recipes/config/publications.ts. */
import * as z from "zod";
import { checkAccess, checkRead } from "../../../../access/authorised-member.ts";
import { RequestCredentials } from "../../framework/request-credentials.ts";
import { addressOf } from "../../../../access/authored-member.ts";
import { authorName } from "../../../../access/caller.ts";
import { contextAs } from "../../../../leader/runner-context.ts";
import { configPrefix, keyIn } from "../../../../recipes/config/config.ts";
import { CHANGES_MAX } from "../../../../recipes/config/limits.ts";
import { KEPT_BYTES_MAX, type Keeper, PUBLICATIONS_MAX, hasReplacedValue } from "../../../../recipes/config/publication-records.ts";
import { type KeptPublication, publicationsPrefix, readPublications } from "../../../../recipes/config/publications.ts";
import { kindPrefix } from "../../../../recipes/names.ts";
import { deleteOp, keysUnder, readOf, recordOps, txnOf } from "../../../../recipes/requests.ts";
import { commitOnce } from "../../../../recipes/put-at.ts";
import { readKeys } from "../../../../recipes/retry.ts";
import { readKey } from "../../../../replica/read-keys.ts";
import { ROOT } from "../../../../store/auth/auth-store.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import type { WatchEvent } from "../../../../store/watch/watcher.ts";
import { nameParam } from "../../framework/fields.ts";
import { LazyList, lazyJson } from "../../framework/long-json.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { authorOut, authorToJson } from "../../history/history.ts";
import { pastChanges } from "../../history/past-changes.ts";
import { GROUPS } from "../operation-groups.ts";

/** The fraction of the quota that the publications of all configurations may take. Unlike history, they do not give way to writes. */
const KEPT_QUOTA_PART = 1 / 16;

const params = z.object({ name: nameParam });

const publicationOut = z.object({
  revision: z.int(),
  time: z.int().describe("In milliseconds since 1970; 0 if it is not known."),
  by: authorOut.optional(),
  set: z.array(z.string()).describe("Keys that got a new value."),
  deleted: z.array(z.string()),
  kept: z.boolean().describe("Whether the values that it has replaced outlast a compaction."),
});
type Listed = z.infer<typeof publicationOut>;

/** How this member keeps the publications of a request. Readers see the author, so it has only what `GET /v1/history` shows to them. */
export function keeperOf({ services, caller, author = caller, request }: Pick<Call, "services" | "caller" | "author" | "request">): Keeper {
  const address = addressOf(new RequestCredentials(request).source?.from ?? "");
  const user = authorName(author);
  const by = user ? { user } : address === "" ? undefined : { address };
  const hasAlarm = (): boolean => services.member.store.alarms().some(({ alarm }) => alarm === "nospace");
  const isFull = async (): Promise<boolean> => {
    if (hasAlarm()) await services.member.readBarrier(); // the alarm may just have been disarmed
    return hasAlarm();
  };
  return { context: contextAs(services, ROOT), by, bytesMax: keptBytesMax(services.member.store), isFull };
}

/** A configuration gets half of what is left of the share of all publications, so that many configurations divide it evenly. */
function keptBytesMax(store: StoreView): number {
  const shareBytes = (store.clusterQuotaBytes?.() ?? Infinity) * KEPT_QUOTA_PART;
  const halfOfRest = (usedBytes: number): number => Math.min(KEPT_BYTES_MAX, (shareBytes - usedBytes) / 2);
  // The estimate reads values on Workers, so it is skipped if even the whole store would leave enough.
  if (halfOfRest(store.sizeInUseBytes()) === KEPT_BYTES_MAX) return KEPT_BYTES_MAX;
  return halfOfRest(store.estimateSize(keysUnder(kindPrefix("publications"))).bytes);
}

/**
 * The last publications that have changed a value, newest first. The store's history adds those without a record, such as direct writes of
 * the keys, since a rollback must not pass over them.
 */
export async function listPublications(call: Call, name: string): Promise<{ publications: Listed[]; revision: number }> {
  const records = await readPublications(call.context, name, { signal: call.signal });
  const recorded = records.map(toListed).filter(({ set, deleted }) => set.length + deleted.length > 0);
  const kept = recorded.slice(-PUBLICATIONS_MAX);
  const hasRecord = new Set(records.map(({ revision }) => revision));
  const prefix = configPrefix(name);
  const { store } = call.member;
  const isRewrite = ({ type, kv: { key, value, modRevision } }: WatchEvent): boolean =>
    type === "put" && modRevision > store.compactedRevision && readKey(store, key, { revision: modRevision - 1 })?.value === value;
  const { changes, cursor, revision } = await pastChanges(call, keysUnder(prefix), {
    max: 2 * CHANGES_MAX,
    after: kept.length === PUBLICATIONS_MAX ? kept[0]!.revision : 0,
    isWanted: (event) => !hasRecord.has(event.kv.modRevision) && keyIn(prefix, event.kv.key) !== undefined && !isRewrite(event),
  });
  const others = new Map<number, Listed>();
  for (const { type, kv } of changes.filter((change) => change.kv.modRevision > store.compactedRevision)) {
    if (!others.has(kv.modRevision)) {
      if (others.size > PUBLICATIONS_MAX) break;
      const { time, author } = store.origin(kv.modRevision);
      others.set(kv.modRevision, {
        revision: kv.modRevision,
        time,
        ...(author && { by: authorToJson(author) }),
        set: [],
        deleted: [],
        kept: false,
      });
    }
    others.get(kv.modRevision)![type === "put" ? "set" : "deleted"].push(keyIn(prefix, kv.key)!);
  }
  const complete = cursor !== undefined && others.size > 1 ? [...others.values()].slice(0, -1) : [...others.values()];
  const unrecorded = [...complete, ...(await listCompacted(call, name, records))].slice(0, PUBLICATIONS_MAX);
  return { publications: [...kept, ...unrecorded].sort((a, b) => b.revision - a.revision), revision };
}

/** The changes since the oldest record that are known only by the revisions of their keys. Newest first. */
async function listCompacted({ context, member, signal }: Call, name: string, records: readonly KeptPublication[]): Promise<Listed[]> {
  const oldest = records[0]?.revision ?? Infinity;
  if (oldest >= member.store.compactedRevision) return [];
  const prefix = configPrefix(name);
  const { kvs } = await readKeys(context, readOf(keysUnder(prefix), { keysOnly: true, minModRevision: oldest }), { signal });
  const puts = [
    ...kvs.map(({ key, modRevision }) => [keyIn(prefix, key), modRevision] as const),
    ...records.flatMap(({ changes }) => changes.map(([key, , previousRevision]) => [key, previousRevision] as const)),
  ];
  const hasRecord = new Set(records.map(({ revision }) => revision));
  const found = new Map<number, Listed>();
  for (const [key, revision] of puts) {
    if (key === undefined || revision < oldest || revision > member.store.compactedRevision || hasRecord.has(revision)) continue;
    if (!found.has(revision)) found.set(revision, { revision, time: 0, set: [], deleted: [], kept: false });
    found.get(revision)!.set.push(key);
  }
  return [...found.values()].sort((a, b) => b.revision - a.revision);
}

function toListed({ revision, time, by, changes }: KeptPublication): Listed {
  const keysOf = (wanted: string): string[] => changes.filter(([, action]) => action === wanted).map(([key]) => key);
  return { revision, time, ...(by && { by }), set: keysOf("set"), deleted: keysOf("delete"), kept: changes.every(hasReplacedValue) };
}

const list = operation("GET", "/v1/config/{name}/.history", () => ({
  group: GROUPS.config,
  summary: "Lists the last publications of a configuration, with their author and time.",
  description: `A configuration keeps ${PUBLICATIONS_MAX}, whatever is compacted. The values before one can be read at the revision before it. Changes that only the store's history has, such as direct writes of keys, are listed too.`,
  params,
  replies: {
    200: {
      description: "The publications.",
      schema: z.object({ publications: z.array(publicationOut).describe("Newest first."), revision: z.int() }),
    },
  },
  handle: async (call) => {
    const { publications, revision } = await listPublications(call, call.params.name);
    const sorted = (one: Listed): Listed => ({ ...one, set: one.set.toSorted(), deleted: one.deleted.toSorted() });
    const sizeOf = ({ set, deleted }: Listed): number => [...set, ...deleted].reduce((sum, key) => sum + key.length, 0);
    return lazyJson(call, { publications: new LazyList(publications, sorted, sizeOf), revision }, revision);
  },
}));

/** A permission for the keys of the values does not include the records. @throws QuorateError permissionDenied */
export async function checkSeesRecords({ member, services, caller }: Call, name: string): Promise<void> {
  await member.readBarrier(); // the role may just have been granted
  checkRead(services.member.store.auth, caller, keysUnder(publicationsPrefix(name)));
}

const erase = operation("POST", "/v1/config/{name}/.history/erase", () => ({
  group: GROUPS.config,
  summary: "Erases the publications that a configuration keeps. Its current values stay.",
  description: "Earlier values remain in the store's history until that is compacted up to `revision`.",
  params,
  replies: { 200: { description: "The publications are erased.", schema: z.object({ revision: z.int() }) } },
  handle: async (call) => {
    const { params, services, caller, context, signal } = call;
    const { name } = params;
    await checkSeesRecords(call, name);
    // Every publisher may delete records, to make room for its own. Only `manage` may write all keys of a configuration.
    checkAccess(services.member.store.auth, caller, "put", keysUnder(configPrefix(name)));
    const deletion = txnOf([], [deleteOp(keysUnder(publicationsPrefix(name))), ...recordOps(context)]);
    const { revision } = await commitOnce(context, deletion, { signal });
    return json(200, { revision }, revision);
  },
  replay: (_, { revision }) => json(200, { revision }, revision),
}));

export const configHistoryOperations = [list, erase] as const;
