/**
 * Common parts of the operations for services, groups and pools. An entry is kept alive by heartbeats, and only requests with its secret
 * can change it. Lists support ETags, long polls and event streams.
 */
import * as z from "zod";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../../bytes/utf8.ts";
import { isQuorateError, isReason } from "../../../../errors.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { type LongestTtl, holdTtlSeconds } from "../../../../recipes/durations.ts";
import { isCompacted, mayHaveSucceeded } from "../../../../recipes/retry.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import { type RegistryTarget, ownEntry, readEntryKey, deregister } from "../../../../recipes/registry/entry-operations.ts";
import { randomSecret } from "../../../../recipes/registry/entry-secrets.ts";
import { type Value, entryIn } from "../../../../recipes/registry/registry.ts";
import { registerEntry } from "../../../../recipes/registry/register-entry.ts";
import { openSession, renewOnce } from "../../../../recipes/session/session.ts";
import type { KeyValue } from "../../../../store/command.ts";
import type { WatchEvent } from "../../../../store/watch/watcher.ts";
import type { ApiReply } from "../../../http/exchange.ts";
import { nameParam } from "../../framework/fields.ts";
import { type CurrentList, type ListSource, type Tagged, currentList } from "../../framework/list-cache.ts";
import { listJson } from "../../framework/long-json.ts";
import { type Call, type RecordedWrite, operation } from "../../framework/operation.ts";
import { empty, etagOf, json } from "../../framework/reply.ts";
import { within } from "../../framework/waiting.ts";
import { knownOwner, ownLeasesOf } from "./owners.ts";
import { GROUPS, type GroupName } from "../operation-groups.ts";

export const entryParams = z.object({ name: nameParam, id: nameParam });

const secret = z.string().min(1).max(256);
const OF_SECRET =
  "Secret of the entry, required to change it (409 otherwise). If you send none, the reply has one, and the next registration without one replaces the entry.";
/** For requests that create an entry. */
export const newSecretHeader = z.object({ "quorate-secret": secret.optional().describe(OF_SECRET) });
/** For requests that change an entry. */
export const secretHeader = z.object({ "quorate-secret": secret.describe(OF_SECRET) });

export const enteredOut = z.object({
  id: z.string(),
  ttl: z.int().describe("In seconds. Send a heartbeat before this time has passed."),
  incarnation: z.int().describe("Revision at which it was added."),
  revision: z.int().describe("Revision of its last change."),
  secret: z.string().optional().describe("Only if the request had no secret."),
});
const heartbeatOut = z.object({ ttl: z.int().describe("In seconds, counted from now.") });

export const listHeaders = z.object({
  "if-none-match": z
    .string()
    .optional()
    .describe("ETag of an earlier reply. Returns 304 if the list has not changed; with `wait`, only after waiting for a change."),
  "last-event-id": z.string().optional().describe("Resumes a stream of events."),
});

interface EntryOptions {
  readonly ttl?: string | undefined;
  readonly longest?: LongestTtl;
  /** Secret for a request without one. Default: a random one. */
  readonly defaultSecret?: string | undefined;
  /** Replaces an entry that has another secret. */
  readonly force?: boolean | undefined;
}

/** What the reply to a registration has besides the ID and the revision. */
interface Entered {
  readonly status: 200 | 201;
  readonly ttl: number;
  /** Default: the revision. */
  readonly incarnation?: number | undefined;
  readonly secret?: string | undefined;
}

/** Adds an entry, or renews an existing one. @param value creates the new value from the existing one, if there is one */
export async function enterReply(
  call: Call<unknown, unknown, z.output<typeof newSecretHeader>>,
  at: Omit<RegistryTarget, "secret">,
  options: EntryOptions,
  value: (before: Value | undefined) => Value,
): Promise<ApiReply> {
  const { context, headers, request, services } = call;
  const { ttl, longest, defaultSecret } = options;
  const given = headers["quorate-secret"];
  const secret = given ?? defaultSecret ?? randomSecret(context);
  const target = { ...at, secret, owner: await knownOwner(secret) };
  const ttlSeconds = holdTtlSeconds(ttl, longest);
  const seen = await readEntryKey(context, at);
  const found = seen.kv && entryIn(at.prefix, seen.kv);
  const before = found?.value["owner"] === target.owner ? found : undefined;
  // The existing lease is kept if it has this TTL.
  const isKept = before !== undefined && (await unlessGone(renewOnce(context, before.lease))) === ttlSeconds;
  const session = isKept ? before.lease : await openSession(context, { ttl }, longest);
  const entered: Entered = { status: before === undefined ? 201 : 200, ttl: ttlSeconds, secret: given === undefined ? secret : undefined };
  try {
    const { incarnation, revision, asOf } = await registerEntry(context, target, value(before?.value), session, {
      replaces: given === undefined,
      force: options.force,
      // Only a write checks a guard, and an unchanged entry would need none.
      seen: request.header("quorate-guard") === undefined ? seen : undefined,
      isOwnLease: ownLeasesOf(services),
      noteOf: context.recorder && ((earlier) => utf8Encode(JSON.stringify({ ...entered, incarnation: earlier }))),
    });
    if (typeof session !== "string") session.detach();
    return enteredReply(at.id, { ...entered, incarnation }, revision, asOf);
  } catch (error) {
    if (typeof session === "string") {
      if (isReason(error, "sessionLost")) return enterReply(call, at, options, value); // a concurrent request has revoked the lease
    } else if (mayHaveSucceeded(error)) session.detach();
    else session.end().catch(() => {}); // otherwise it expires
    throw error;
  }
}

/** The `replay` of an operation that uses `enterReply`. */
export function replayEntered({ params }: Call<z.output<typeof entryParams>>, { note, revision }: RecordedWrite): ApiReply {
  return enteredReply(params.id, JSON.parse(utf8Decode(note)) as Entered, revision, revision);
}

function enteredReply(id: string, { status, ttl, incarnation, secret }: Entered, revision: number, asOf: number): ApiReply {
  return json(status, { id, ttl, incarnation: incarnation ?? revision, revision, secret }, asOf, { etag: etagOf(revision) });
}

/** Returns undefined if the entry or its lease no longer exists. */
export async function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (isQuorateError(error) && error.reason === "sessionLost") return undefined;
    throw error;
  }
}

type OwnerCall = Call<unknown, unknown, z.output<typeof secretHeader>>;

/** Renews the lease of an entry without writing it. Returns 410 if the entry no longer exists. */
async function heartbeatReply({ context, headers, signal }: OwnerCall, target: Pick<RegistryTarget, "prefix" | "id">): Promise<ApiReply> {
  const owner = await knownOwner(headers["quorate-secret"]);
  const renew = async (): Promise<number> => renewOnce(context, (await ownEntry(context, target, owner, { signal })).lease, signal);
  // A registration with another TTL may just have moved the entry, and revoked the lease that was read.
  return json(200, { ttl: (await unlessGone(renew())) ?? (await renew()) });
}

/** Removes an entry, if it still exists. */
export async function leaveReply(
  { context, headers, signal }: OwnerCall,
  target: Pick<RegistryTarget, "prefix" | "id">,
): Promise<ApiReply> {
  const entry = await unlessGone(ownEntry(context, target, await knownOwner(headers["quorate-secret"]), { signal }));
  if (entry !== undefined) await deregister(context, target, entry.lease);
  return empty(204);
}

/** The keys of a list. */
export interface ListKeys {
  readonly prefix: Bytes;
  /** For a filtered list: false if it excludes this version of a key. Changes between excluded versions trigger no read. */
  readonly mayShow?: ((kv: KeyValue) => boolean) | undefined;
}

/** A list that clients can poll. */
export interface PolledList<T extends Tagged> extends ListKeys, Pick<ListSource<T>, "variant" | "hasChecksum" | "read" | "toJson"> {
  /** Default: `no-cache`. */
  readonly cacheControl?: string;
}

/** Replies with the list if it differs from the client's copy. Otherwise waits for a change, and replies with 304 on timeout. */
export async function listReply<T extends Tagged>(
  call: Call<unknown, { readonly wait?: number | undefined }, z.output<typeof listHeaders>>,
  list: PolledList<T>,
): Promise<ApiReply> {
  const { context, headers, query, services, signal } = call;
  const poll = (): Promise<CurrentList> => currentList(call, { ...list, prefixes: [list.prefix] }, { known: headers["if-none-match"] });
  const first = await poll();
  if (first.listing !== undefined || !query.wait) return conditionalReply(call, first, list.cacheControl);
  const changed = await within(services, query.wait, signal, async (until) => {
    let seen = first;
    while (seen.listing === undefined) {
      await untilChange(context, list, seen.revision, until);
      seen = await poll();
    }
    return seen;
  });
  return conditionalReply(call, changed ?? first, list.cacheControl);
}

/** Replies with a list, or with 304 if the client has it. */
export function conditionalReply(
  call: Call,
  { etag, revision, listing }: CurrentList,
  cacheControl = "no-cache",
): ApiReply | Promise<ApiReply> {
  const headers = { etag, "cache-control": cacheControl };
  return listing === undefined ? empty(304, revision, headers) : listJson(call, listing, revision, headers);
}

/** Waits until one of the keys may have changed after a revision. @throws the signal's reason */
export async function untilChange(
  { store }: RecipeContext,
  { prefix, mayShow }: ListKeys,
  after: number,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  try {
    const request = { ...keysUnder(prefix), startRevision: after + 1, prevKv: mayShow !== undefined, signal };
    for await (const { events } of store.watch(request)) if (mayShow === undefined || mayConcern(events, mayShow)) return;
  } catch (error) {
    if (!isCompacted(error)) throw error;
  }
  signal.throwIfAborted();
}

/** Filtering more events than this would block the event loop for too long. */
const FEW_EVENTS = 100;

function mayConcern(events: readonly WatchEvent[], mayShow: (kv: KeyValue) => boolean): boolean {
  // Unless a key is new, a previous version that is missing was compacted.
  const mayHaveShown = ({ kv, prev }: WatchEvent): boolean => (prev === null ? kv.version !== 1 : mayShow(prev));
  return events.length > FEW_EVENTS || events.some((event) => (event.type === "put" && mayShow(event.kv)) || mayHaveShown(event));
}

/** Creates the operation that renews an entry without changing it. @param prefixOf returns the prefix for the entries of a name */
export function heartbeatOperation<Kind extends GroupName>(
  kind: Kind,
  summary: string,
  prefixOf: (name: string) => RegistryTarget["prefix"],
) {
  return operation("POST", `/v1/${kind}/{name}/{id}/heartbeat`, () => ({
    group: GROUPS[kind],
    repeat: "none",
    isRenewal: true,
    summary,
    params: entryParams,
    headers: secretHeader,
    replies: { 200: { description: "The entry is renewed.", schema: heartbeatOut } },
    handle: (call) => heartbeatReply(call, { prefix: prefixOf(call.params.name), id: call.params.id }),
  }));
}

/** Creates the operation that removes an entry. */
export function leaveOperation<Kind extends GroupName>(kind: Kind, summary: string, prefixOf: (name: string) => RegistryTarget["prefix"]) {
  return operation("DELETE", `/v1/${kind}/{name}/{id}`, () => ({
    group: GROUPS[kind],
    summary,
    params: entryParams,
    headers: secretHeader,
    replies: { 204: { description: "The entry is removed." } },
    replay: () => empty(204),
    handle: (call) => leaveReply(call, { prefix: prefixOf(call.params.name), id: call.params.id }),
  }));
}
