/**
 * Finds problems among the store's clients: services that are down, failing health checks, long-held locks, and stalled consumers. All
 * reads are local, so no leader is needed. Names that the caller may not read are omitted.
 */
import { type Bytes, prefixEnd } from "../bytes/bytes.ts";
import { isQuorateError } from "../errors.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { type Kind, type WaitQueueState, waitQueuesOf, waitsIn } from "../recipes/locks/holders.ts";
import { withPermit } from "../recipes/permits.ts";
import { kindPrefix, nameOfSegment, prefixOf, segmentOf } from "../recipes/names.ts";
import { queueState } from "../recipes/queues/queue-state.ts";
import { keysUnder, oneKey, readOf } from "../recipes/requests.ts";
import { configRollout } from "../recipes/config/rollout.ts";
import { servicesIn } from "../recipes/registry/services.ts";
import { converted, inSlices, unsliced } from "../flow/steps.ts";
import { topicProgress } from "../recipes/queues/topic.ts";
import type { KeyRange, KeyValue, RangeRequest } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { Caller } from "../access/caller.ts";
import { mayRead } from "../access/authorised-member.ts";
import { WaitQueueHistory, participantKey } from "./lock-history.ts";
import { writtenAt } from "../replica/read-keys.ts";
import { parsedKeys } from "../recipes/registry/parsed-store.ts";
import { visibleCallers } from "../local-store/service-callers.ts";
import type { HealthServices } from "./services.ts";
import { RECORDS_MAX } from "../leader/expiry-records.ts";
import { type DownService, type PeerFacts, type RequiredService, findServiceProblems } from "./service-problems.ts";
import { instancesUnder } from "../leader/service-scans.ts";
import { MemberStore } from "../local-store/member-store.ts";

/** A client is reported after this long without progress. */
const STALLED_MS = 60_000;
/** Maximum entries per list. More than this suggests a common cause. */
export const LISTED_MAX = 50;
/** Maximum queues, topics and configurations inspected, each, and maximum names scanned to find readable ones. */
export const NAMES_MAX = 2_000;
const SCAN_MAX = 10_000;
/** Names found per time slice. */
const NAMES_AT_ONCE = 50;
/** Prefilter for failing instances. Parsing the JSON of every instance would dominate the run time. */
const MAY_FAIL = /critical|warning/;
/** Instances parsed per time slice. */
const STEP = 500;
/** Elections and semaphores are excluded, because they are meant to be held for long. */
const HELD_KINDS: readonly Kind[] = ["locks", "rw", "barriers"];

/** Most severe first. */
export interface Listed<T> {
  readonly count: number;
  readonly first: readonly T[];
}

export interface FailingInstance {
  readonly service: string;
  readonly id: string;
  readonly status: "warning" | "critical";
  /** Output of the check; empty if the instance reported its own status. */
  readonly output: string;
  /** When the instance has last changed, in milliseconds since 1970. */
  readonly since?: number;
}

export interface LongHold {
  readonly kind: Kind;
  readonly name: string;
  /** Name of the holder, or else its session in hexadecimal. */
  readonly owner: string;
  /** When it got the lock, in milliseconds since 1970. */
  readonly since: number;
  readonly waiting: number;
  /** Whether the holder is part of a wait cycle. */
  readonly deadlock: boolean;
}

export interface StalledConsumer {
  readonly kind: "queues" | "topics" | "config";
  readonly name: string;
  /** Missing for a queue, where no consumer takes the messages. */
  readonly consumer?: string;
  /** Number of messages or events that wait for it. */
  readonly behind?: number;
  readonly since?: number;
}

/** A queue whose condition is not met. */
export interface HeldQueue {
  readonly name: string;
  /** See `QueueHold`. */
  readonly waitsFor: string;
  /** Number of visible messages. */
  readonly behind: number;
  /** When the oldest of them was added. */
  readonly since?: number;
}

type Examined = StalledConsumer["kind"] | "services";

export interface Work {
  readonly down: Listed<Omit<DownService, "segment">>;
  /** Number of those that are required, or that callers ask for. */
  readonly downCount: number;
  /** Other required services with too few usable instances. Absent if there are none. */
  readonly shortServices?: Listed<Omit<RequiredService, "segment">>;
  /** Names that callers keep asking for, and that are not known to have been a service. Absent if there are none. */
  readonly unknownServices?: Listed<string>;
  /** The kinds that were not examined completely. Absent if all were. */
  readonly incomplete?: readonly Examined[];
  readonly failing: Listed<FailingInstance>;
  readonly held: Listed<LongHold>;
  readonly still: Listed<StalledConsumer>;
  /** Absent if there are none. */
  readonly heldQueues?: Listed<HeldQueue>;
}

/** Each scan holds all instances in memory, and an incident brings many requests. */
const CONCURRENT_SCANS = 2;

export function workOf(services: HealthServices, caller: Caller, signal?: AbortSignal, peers: PeerFacts = []): Promise<Work> {
  const find = async (): Promise<Work> => {
    signal?.throwIfAborted();
    const scan = new Scan(services, caller);
    const [failing, held, still] = [await scan.failing(), await scan.held(), await scan.still()];
    const [{ down, short, unknown }, incomplete] = [await scan.down(peers), [...scan.incomplete]];
    return {
      down: listed(down),
      downCount: down.filter(({ asked }) => asked).length,
      ...(short.length > 0 && { shortServices: listed(short) }),
      ...(unknown.length > 0 && { unknownServices: listed(unknown) }),
      failing: listed(failing),
      held: listed(held),
      still: listed(still),
      ...(scan.heldQueues.length > 0 && { heldQueues: listed(scan.heldQueues.toSorted(bySince)) }),
      ...(incomplete.length > 0 && { incomplete }),
    };
  };
  return withPermit(services.host, "incident", find, { permits: CONCURRENT_SCANS });
}

/** Cuts a list to the length that the report shows. */
export const listed = <T>(all: readonly T[]): Listed<T> => ({ count: all.length, first: all.slice(0, LISTED_MAX) });

/** Oldest first; unknown times sort first. */
const bySince = (a: { readonly since?: number }, b: { readonly since?: number }): number => (a.since ?? 0) - (b.since ?? 0);

/** The problems of the services that the caller may read. */
interface ReadableProblems {
  readonly down: readonly Omit<DownService, "segment">[];
  readonly short: readonly Omit<RequiredService, "segment">[];
  readonly unknown: readonly string[];
}

class Scan {
  /** The kinds of which a name may have been left out. */
  readonly incomplete = new Set<Examined>();
  /** Found by `still`. */
  readonly heldQueues: HeldQueue[] = [];
  readonly #services: HealthServices;
  readonly #caller: Caller;
  readonly #context: RecipeContext;
  readonly #nowMs: number;

  constructor(services: HealthServices, caller: Caller) {
    this.#services = services;
    this.#caller = caller;
    this.#context = { store: new MemberStore(services.member, services), host: services.host };
    this.#nowMs = services.host.clockMs();
  }

  async down(peers: PeerFacts): Promise<ReadableProblems> {
    const { down, short, unknown } = await findServiceProblems(this.#services, peers);
    const { auth } = this.#services.member.store;
    if (down.filter(({ expired }) => expired.length > 0).length >= RECORDS_MAX) this.incomplete.add("services");
    return {
      down: down
        .filter(({ segment }) => this.#mayRead(instancesUnder(segment)))
        .map(({ segment: _, callers, ...service }) => ({ ...service, callers: visibleCallers(auth, this.#caller, callers) })),
      short: short.flatMap(({ segment, ...service }) => (this.#mayRead(instancesUnder(segment)) ? [service] : [])),
      unknown: unknown.filter((segment) => this.#mayRead(instancesUnder(segment))).map(nameOfSegment),
    };
  }

  async failing(): Promise<readonly FailingInstance[]> {
    const kvs = (await this.#readable(kindPrefix("services"))).filter(({ value }) => MAY_FAIL.test(value));
    const found: FailingInstance[] = [];
    for (let from = 0; from < kvs.length; from += STEP) {
      const parsed = await inSlices(this.#context.host, 1, parsedKeys(kvs.slice(from, from + STEP)));
      for (const [service, instances] of unsliced(servicesIn(parsed))) {
        for (const { id, status, checked, revision } of instances) {
          if (status !== "critical" && status !== "warning") continue;
          found.push({ service, id, status, output: checked?.output ?? "", ...this.#since(revision) });
        }
      }
      await this.#services.scheduler.pause();
    }
    return found.toSorted((a, b) => a.status.localeCompare(b.status) || bySince(a, b));
  }

  async held(): Promise<readonly LongHold[]> {
    const queues: WaitQueueState[] = [];
    for (const kind of HELD_KINDS) queues.push(...waitQueuesOf(kind, (await this.#readable(kindPrefix(kind))).map(participantKey)));
    const acquired = await this.#acquisitions(queues);
    const stuck = new Set(waitsIn(queues).rings.flatMap((ring) => ring.map(({ whom }) => whom.session)));
    const found = queues.flatMap(({ kind, name, participants }) => {
      const waiting = participants.filter(({ holds }) => !holds).length;
      return participants.flatMap(({ owner, session, stored }): LongHold[] => {
        const since = acquired.get(stored.key)?.since;
        if (since === undefined || this.#isFresh({ since })) return [];
        return [{ kind, name, owner: owner || session || "unknown", since, waiting, deadlock: waiting > 0 && stuck.has(session) }];
      });
    });
    const rank = ({ deadlock, waiting }: LongHold): number => (deadlock ? 0 : waiting > 0 ? 1 : 2);
    return found.toSorted((a, b) => rank(a) - rank(b) || bySince(a, b));
  }

  /** When each holder acquired its lock, except for recent requests. */
  async #acquisitions(queues: readonly WaitQueueState[]): Promise<ReadonlyMap<Bytes, Acquisition>> {
    const { store } = this.#services.member;
    const before = acquisitionCache.get(store);
    const found = new Map<Bytes, Acquisition>();
    for (const { kind, participants } of queues) {
      const history = new WaitQueueHistory(this.#services, kind, participants[0]!.stored.key);
      let last = 0;
      for (const { holds, number: requested, since: reported, stored } of participants) {
        if (!holds || this.#isFresh({ since: writtenAt(store, requested) ?? reported ?? 0 })) continue;
        let acquired = before?.get(stored.key);
        if (acquired?.requested !== requested) {
          const revision = await history.acquiredAt(stored, last);
          acquired = { requested, revision, since: writtenAt(store, revision) ?? reported };
          await this.#services.scheduler.pause();
        }
        found.set(stored.key, acquired);
        last = acquired.revision;
      }
    }
    acquisitionCache.set(store, found);
    return found;
  }

  async still(): Promise<readonly StalledConsumer[]> {
    const found = [
      ...(await this.#examine("queues", (name) => this.#stalledQueue(name))),
      ...(await this.#examine("topics", (name) => this.#stalledReaders(name))),
      ...(await this.#examine("config", (name) => this.#outdated(name))),
    ];
    return found.toSorted(bySince);
  }

  async #examine(kind: StalledConsumer["kind"], find: (name: string) => Promise<readonly StalledConsumer[]>): Promise<StalledConsumer[]> {
    const found: (readonly StalledConsumer[])[] = [];
    const { names, isAll } = await this.#names(kind === "config" ? "config-acks" : kind);
    if (!isAll) this.incomplete.add(kind);
    for (const name of names) {
      try {
        found.push(await find(name));
      } catch (error) {
        // Malformed data that another program wrote under one name must not hide the other names.
        if (!isQuorateError(error)) throw error;
        this.incomplete.add(kind);
      }
      await this.#services.scheduler.pause();
    }
    return found.flat();
  }

  /** A queue with deliverable messages that no consumer takes. */
  async #stalledQueue(name: string): Promise<readonly StalledConsumer[]> {
    const { visible: behind, inFlight, oldestAtMs, held } = await queueState(this.#context, name, LOCAL);
    const since = oldestAtMs === null ? {} : { since: oldestAtMs };
    if (held !== undefined) this.heldQueues.push({ name, waitsFor: held.waitsFor, behind, ...since });
    return held !== undefined || behind === 0 || inFlight > 0 || this.#isFresh(since) ? [] : [{ kind: "queues", name, behind, ...since }];
  }

  async #stalledReaders(name: string): Promise<readonly StalledConsumer[]> {
    const all = await topicProgress(this.#context, name, LOCAL);
    const still = converted(all, ({ consumer, behind, next, modRevision }) => {
      if (next === undefined) return undefined;
      // Stalled since its last progress or since the next event arrived, whichever is later.
      const since = this.#since(Math.max(next, modRevision));
      return this.#isFresh(since) ? undefined : { kind: "topics" as const, name, consumer, behind, ...since };
    });
    return inSlices(this.#context.host, all.length, still);
  }

  /** Consumers that use an old configuration. */
  async #outdated(name: string): Promise<readonly StalledConsumer[]> {
    const { consumers } = await configRollout(this.#context, name, LOCAL);
    const values = await this.#range(keysUnder(prefixOf("config", name)), { keysOnly: true });
    const target = Math.max(0, ...values.kvs.filter(({ key }) => !key.endsWith("/.schema")).map(({ modRevision }) => modRevision));
    const since = this.#since(target);
    if (target === 0 || this.#isFresh(since)) return [];
    return [...consumers].flatMap(([consumer, revision]) =>
      revision >= target ? [] : [{ kind: "config" as const, name, consumer, ...since }],
    );
  }

  #since(revision: number): { readonly since?: number } {
    const since = writtenAt(this.#services.member.store, revision);
    return since === undefined ? {} : { since };
  }

  #isFresh({ since = 0 }: { readonly since?: number }): boolean {
    return this.#nowMs - since < STALLED_MS;
  }

  #mayRead(range: KeyRange): boolean {
    return mayRead(this.#services.member.store.auth, this.#caller, range);
  }

  #range(range: KeyRange, more: Partial<RangeRequest> = {}) {
    return this.#context.store.range(readOf(range, more), LOCAL);
  }

  /** The keys with a prefix that the caller may read. */
  async #readable(prefix: Bytes): Promise<readonly KeyValue[]> {
    const range = keysUnder(prefix);
    const { kvs } = await this.#range(range);
    if (this.#mayRead(range)) return kvs;
    const readable = converted(kvs, (kv) => (this.#mayRead(oneKey(kv.key)) ? kv : undefined));
    return inSlices(this.#context.host, kvs.length, readable);
  }

  /** The names of a kind whose keys the caller may read. One key is read for each, however many it has. */
  async #names(kind: string): Promise<{ readonly names: readonly string[]; readonly isAll: boolean }> {
    const names: string[] = [];
    const prefix = kindPrefix(kind);
    let rest = keysUnder(prefix);
    for (let scanned = 0; ; scanned++) {
      const [first] = (await this.#range(rest, { limit: 1, keysOnly: true, skipCount: true })).kvs;
      if (first === undefined) return { names, isAll: true };
      if (scanned === SCAN_MAX || names.length === NAMES_MAX) return { names, isAll: false };
      const segment = first.key.slice(prefix.length).split("/", 1)[0]! as Bytes;
      const namePrefix = (prefix + segment + "/") as Bytes;
      const name = nameOfSegment(segment);
      if (isSegmentOf(segment, name) && this.#mayRead(keysUnder(namePrefix))) names.push(name);
      rest = { ...rest, key: prefixEnd(namePrefix) };
      if (scanned % NAMES_AT_ONCE === 0) await this.#services.scheduler.pause();
    }
  }
}

/** Whether a recipe has written the name. Other programs may have put anything there. */
function isSegmentOf(segment: Bytes, name: string): boolean {
  try {
    return segmentOf(name) === segment;
  } catch {
    return false;
  }
}

interface Acquisition {
  /** The revision at which the client requested the lock. */
  readonly requested: number;
  /** The revision at which it acquired the lock. */
  readonly revision: number;
  /** The time of that revision, in milliseconds since 1970; undefined if unknown. */
  readonly since: number | undefined;
}

/** Caches the acquisitions found by the last scan, by store and key, because each takes several reads. */
const acquisitionCache = new WeakMap<StoreView, ReadonlyMap<Bytes, Acquisition>>();

/** Reads are served by this member alone. */
const LOCAL = { serializable: true } as const;
