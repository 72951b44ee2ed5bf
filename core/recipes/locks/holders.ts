/**
 * Derives the holders and waiters of locks, elections, read-write locks, semaphores and barriers from their keys, and finds deadlocks among
 * them. Used for overviews, such as the console's.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Decode } from "../../bytes/utf8.ts";
import { nameOfSegment } from "../names.ts";
import { jsonOf } from "../stored.ts";

/** Names of the kinds, by the segment after `/quorate/`. */
export const KINDS = { locks: "lock", elections: "election", rw: "read-write lock", sem: "semaphore", barriers: "barrier" } as const;
export type Kind = keyof typeof KINDS;

/** The fields of a key that this module reads. */
export interface ParticipantKey {
  readonly key: Bytes;
  readonly value: Bytes;
  /** Revision at which it was created. */
  readonly created: number;
  /** Decimal ID; undefined: none. */
  readonly lease: string | undefined;
}

export interface Participant<K extends ParticipantKey = ParticipantKey> {
  readonly stored: K;
  /** Hexadecimal lease ID of the session. Empty: the key has no lease. */
  readonly session: string;
  /** Name given by the client. Empty: none. */
  readonly owner: string;
  /** What it holds or waits for, if there is a choice: `read`, `write`, `2 permits`. */
  readonly wants: string;
  readonly holds: boolean;
  /** Fence or term. */
  readonly number: number;
  /** When it joined the wait queue, in milliseconds since 1970, as reported by the client. */
  readonly since: number | undefined;
}

export interface WaitQueueState<K extends ParticipantKey = ParticipantKey> {
  readonly kind: Kind;
  readonly name: string;
  /** Holders first, then waiters in their order. */
  readonly participants: readonly Participant<K>[];
  /** Number of permits of a semaphore. */
  readonly limit?: number;
}

/** @param keys all keys under `/quorate/KIND/` */
export function waitQueuesOf<K extends ParticipantKey>(kind: Kind, keys: readonly K[]): WaitQueueState<K>[] {
  const byName = new Map<Bytes, K[]>();
  for (const stored of keys) {
    const segment = (stored.key.split("/")[3] ?? "") as Bytes;
    const own = byName.get(segment);
    if (own === undefined) byName.set(segment, [stored]);
    else own.push(stored);
  }
  const queues = [...byName].map(([segment, own]) => waitQueueOf(kind, nameOfSegment(segment), own));
  return queues.filter(({ participants }) => participants.length > 0);
}

function waitQueueOf<K extends ParticipantKey>(kind: Kind, name: string, keys: readonly K[]): WaitQueueState<K> {
  if (kind === "barriers") return { kind, name, participants: keys.map((stored) => participantOf(stored, () => true)) };
  if (kind === "rw") return { kind, name, participants: readersAndWriters(keys.filter(({ key }) => key.includes("/q/"))) };
  if (kind === "sem") {
    const limit = Number(keys.find(({ key }) => key.endsWith("/limit"))?.value ?? 0);
    // Holders keep permits that were granted before the limit was lowered.
    const admitted = Number.parseInt(keys.find(({ key }) => key.endsWith("/admitted"))?.value ?? "0");
    let taken = 0;
    const fits = (own: Details): boolean => (taken += permitsOf(own)) <= limit;
    const participants = keys
      .filter(({ key }) => key.includes("/h/"))
      .map((stored) => participantOf(stored, (own) => fits(own) || stored.created <= admitted));
    return { kind, name, participants, limit };
  }
  // The key created first is the holder's.
  const inOrder = keys.filter(({ key }) => key.split("/").length >= 5).toSorted((a, b) => a.created - b.created);
  return { kind, name, participants: inOrder.map((stored, at) => participantOf(stored, () => at === 0)) };
}

/** All readers before the first writer hold the lock. A writer holds it if it is first. */
function readersAndWriters<K extends ParticipantKey>(keys: readonly K[]): Participant<K>[] {
  const isWriter = ({ key }: ParticipantKey): boolean => key.endsWith("w");
  const first = keys.findIndex(isWriter);
  const holding = first < 0 ? keys.length : Math.max(first, 1);
  return keys.map((stored, at) => ({ ...participantOf(stored, () => at < holding), wants: isWriter(stored) ? "write" : "read" }));
}

interface Details {
  readonly owner?: unknown;
  readonly permits?: unknown;
  readonly since?: unknown;
}

const permitsOf = ({ permits }: Details): number => (typeof permits === "number" && permits >= 1 ? permits : 1);

function participantOf<K extends ParticipantKey>(stored: K, holds: (details: Details) => boolean): Participant<K> {
  const details = detailsIn(stored.value);
  return {
    stored,
    session: stored.lease === undefined ? "" : BigInt(stored.lease).toString(16),
    owner: typeof details.owner === "string" ? details.owner : "",
    wants: details.permits === undefined ? "" : `${permitsOf(details)} permits`,
    holds: holds(details),
    number: stored.created,
    since: typeof details.since === "number" ? details.since : undefined,
  };
}

/** The recipes write JSON. Other programs may write anything, for example as the value of an election candidate. */
function detailsIn(value: Bytes): Details {
  const details = jsonOf(value)?.json;
  return typeof details === "object" && details !== null ? details : { owner: utf8Decode(value) };
}

/** Name of a holder or waiter for display. */
export const displayName = ({ owner, session }: Pick<Participant, "owner" | "session">): string => owner || session || "unknown";

/** A session that waits for another one. */
export interface Wait {
  readonly who: Participant;
  readonly whom: Participant;
  readonly queue: WaitQueueState;
}

/** Deadlocks, each reported once as a cycle of sessions, and other sessions that hold a lock while they wait. */
export interface Waits {
  readonly rings: readonly (readonly Wait[])[];
  readonly chains: readonly Wait[];
}

/**
 * Finds deadlocks. A waiter for a lock waits for all of its holders. Semaphores and elections are ignored: any holder can release the
 * permits that a waiter needs, and candidates are not blocked while they wait.
 */
export function waitsIn(queues: readonly WaitQueueState[]): Waits {
  const taking = queues.filter(({ kind, participants }) => (kind === "locks" || kind === "rw") && participants.some(({ holds }) => !holds));
  /** Sessions that others wait for. Only their own waits matter here, and most clients that wait hold nothing. */
  const blocking = new Set(taking.flatMap(({ participants }) => participants.filter(({ holds }) => holds).map(({ session }) => session)));
  blocking.delete(""); // without a lease, the session is unknown
  const waits = taking.flatMap((queue) => {
    const holders = queue.participants.filter(({ holds, session }) => holds && session !== "");
    const waiting = queue.participants.filter(({ holds, session }) => !holds && blocking.has(session));
    return waiting.flatMap((who) => holders.map((whom): Wait => ({ who, whom, queue })));
  });
  const from = new Map<string, Wait[]>();
  for (const wait of waits) from.set(wait.who.session, [...(from.get(wait.who.session) ?? []), wait]);
  const rings: Wait[][] = [];
  const done = new Set<string>();
  const walk = (session: string, path: readonly Wait[]): void => {
    const at = path.findIndex(({ who }) => who.session === session);
    if (at >= 0) return void rings.push(path.slice(at));
    if (done.has(session)) return;
    for (const wait of from.get(session) ?? []) walk(wait.whom.session, [...path, wait]);
    done.add(session);
  };
  for (const session of from.keys()) walk(session, []);
  const inRing = new Set(rings.flat());
  return { rings, chains: waits.filter((wait) => !inRing.has(wait)) };
}
