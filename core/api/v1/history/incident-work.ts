/**
 * What stands still in the programs that use the store: instances whose health check fails, locks that are held for long, and consumers that
 * do not go on. All is read from this member's own data, so that it needs no leader. Names that the caller may not read are left out.
 */
import { type Bytes, prefixEnd } from "../../../bytes/bytes.ts";
import { isQuorateError } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { type Kind, type Line, linesOf, waitsIn } from "../../../recipes/locks/holders.ts";
import { withPermit } from "../../../recipes/permits.ts";
import { kindPrefix, nameOfSegment, prefixOf, segmentOf } from "../../../recipes/names.ts";
import { gateIn } from "../../../recipes/queues/queue-gate.ts";
import { queueKey } from "../../../recipes/queues/queue-keys.ts";
import { queueState } from "../../../recipes/queues/queue-state.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { configRollout } from "../../../recipes/config/rollout.ts";
import { servicesIn } from "../../../recipes/registry/services.ts";
import { converted, inSlices, unsliced } from "../../../flow/steps.ts";
import { topicProgress } from "../../../recipes/queues/topic.ts";
import type { KeyRange, KeyValue, RangeRequest } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Caller } from "../../auth/caller.ts";
import { mayRead } from "../../auth/authorised-member.ts";
import { MemberStore } from "../../member-store.ts";
import { LineHistory, placeKey } from "./lock-history.ts";
import { writtenAt } from "./revisions.ts";
import { parsedKeys } from "../../../recipes/registry/parsed-store.ts";
import type { V1Services } from "../framework/services.ts";

/** A program may pause for so long without being noticed. */
const STILL_MS = 60_000;
/** Entries of each list. If there are more, they have a common cause. */
export const LISTED_MAX = 50;
/** Queues, topics and namespaces that are looked at, each, and names that are read to find those that the caller may read. */
const NAMES_MAX = 200;
const LOOKS_MAX = 1_000;
/** What fails has one of these words in its value. To parse the JSON of all instances would take most of the time. */
const MAY_FAIL = /critical|warning/;
/** Instances that are read without a pause. */
const STEP = 500;
/** Leaders and semaphores are left out: to hold them for long is what they are for. */
const HELD_KINDS: readonly Kind[] = ["locks", "rw", "barriers"];

/** The worst of them first. */
export interface Listed<T> {
  readonly count: number;
  readonly first: readonly T[];
}

export interface FailingInstance {
  readonly service: string;
  readonly id: string;
  readonly status: "warning" | "critical";
  /** What the check has found; empty if the instance has reported its status itself. */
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
  /** Whether its holder waits for somebody who waits for it. */
  readonly deadlock: boolean;
}

export interface StillConsumer {
  readonly kind: "queues" | "topics" | "config";
  readonly name: string;
  /** Missing for a queue, whose messages nobody takes. */
  readonly consumer?: string;
  /** Number of messages or events that wait for it. */
  readonly behind?: number;
  readonly since?: number;
}

export interface Work {
  readonly failing: Listed<FailingInstance>;
  readonly held: Listed<LongHold>;
  readonly still: Listed<StillConsumer>;
}

/** Each keeps all instances for a while, and in an incident everybody asks. */
const LOOKS_AT_ONCE = 2;

export function workOf(services: V1Services, caller: Caller, signal?: AbortSignal): Promise<Work> {
  const find = async (): Promise<Work> => {
    signal?.throwIfAborted();
    const look = new Look(services, caller);
    const [failing, held, still] = [await look.failing(), await look.held(), await look.still()];
    return { failing: listed(failing), held: listed(held), still: listed(still) };
  };
  return withPermit(services.host, "incident", find, { permits: LOOKS_AT_ONCE });
}

const listed = <T>(all: readonly T[]): Listed<T> => ({ count: all.length, first: all.slice(0, LISTED_MAX) });

/** In the order of time; what is unknown is the oldest. */
const bySince = (a: { readonly since?: number }, b: { readonly since?: number }): number => (a.since ?? 0) - (b.since ?? 0);

class Look {
  readonly #services: V1Services;
  readonly #caller: Caller;
  readonly #context: RecipeContext;
  readonly #nowMs: number;

  constructor(services: V1Services, caller: Caller) {
    this.#services = services;
    this.#caller = caller;
    this.#context = { store: new MemberStore(services.member, services), host: services.host };
    this.#nowMs = services.host.clockMs();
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
      await this.#services.pause();
    }
    return found.toSorted((a, b) => a.status.localeCompare(b.status) || bySince(a, b));
  }

  async held(): Promise<readonly LongHold[]> {
    const lines: Line[] = [];
    for (const kind of HELD_KINDS) lines.push(...linesOf(kind, (await this.#readable(kindPrefix(kind))).map(placeKey)));
    const got = await this.#gotLocks(lines);
    const stuck = new Set(waitsIn(lines).rings.flatMap((ring) => ring.map(({ whom }) => whom.session)));
    const found = lines.flatMap(({ kind, name, places }) => {
      const waiting = places.filter(({ holds }) => !holds).length;
      return places.flatMap(({ owner, session, stored }): LongHold[] => {
        const since = got.get(stored.key)?.since;
        if (since === undefined || this.#isFresh({ since })) return [];
        return [{ kind, name, owner: owner || session || "unknown", since, waiting, deadlock: waiting > 0 && stuck.has(session) }];
      });
    });
    const rank = ({ deadlock, waiting }: LongHold): number => (deadlock ? 0 : waiting > 0 ? 1 : 2);
    return found.toSorted((a, b) => rank(a) - rank(b) || bySince(a, b));
  }

  /** When each holder got its lock, unless it has asked for it just now. */
  async #gotLocks(lines: readonly Line[]): Promise<ReadonlyMap<Bytes, Got>> {
    const { store } = this.#services.member;
    const before = gotBefore.get(store);
    const found = new Map<Bytes, Got>();
    for (const { kind, places } of lines) {
      const history = new LineHistory(store, kind, places[0]!.stored.key);
      let last = 0;
      for (const { holds, number: asked, since: said, stored } of places) {
        if (!holds || this.#isFresh({ since: writtenAt(store, asked) ?? said ?? 0 })) continue;
        let got = before?.get(stored.key);
        if (got?.asked !== asked) {
          const revision = history.gotAt(stored, last);
          got = { asked, revision, since: writtenAt(store, revision) ?? said };
          await this.#services.pause();
        }
        found.set(stored.key, got);
        last = got.revision;
      }
    }
    gotBefore.set(store, found);
    return found;
  }

  async still(): Promise<readonly StillConsumer[]> {
    const found: (readonly StillConsumer[])[] = [];
    for (const name of await this.#names("queues")) found.push(await this.#stillQueue(name).catch(unlessForeign));
    for (const name of await this.#names("topics")) found.push(await this.#stillReaders(name).catch(unlessForeign));
    for (const name of await this.#names("config-acks")) found.push(await this.#outdated(name).catch(unlessForeign));
    return found.flat().sort(bySince);
  }

  /** A queue with messages that nobody takes, although it delivers them. */
  async #stillQueue(name: string): Promise<readonly StillConsumer[]> {
    const { visible, inFlight, oldestAtMs } = await queueState(this.#context, name, LOCAL);
    if (visible === 0 || inFlight > 0 || (oldestAtMs !== null && this.#nowMs - oldestAtMs < STILL_MS)) return [];
    const [condition] = (await this.#range(oneKey(queueKey(name, "condition")))).kvs;
    if (condition !== undefined && !gateIn(condition.value).open) return [];
    return [{ kind: "queues", name, behind: visible, ...(oldestAtMs === null ? {} : { since: oldestAtMs }) }];
  }

  async #stillReaders(name: string): Promise<readonly StillConsumer[]> {
    const all = await topicProgress(this.#context, name, LOCAL);
    const still = converted(all, ({ consumer, behind, next, modRevision }) => {
      if (next === undefined) return undefined;
      // It stands still since it moved last, or since there was something to do.
      const since = this.#since(Math.max(next, modRevision));
      return this.#isFresh(since) ? undefined : { kind: "topics" as const, name, consumer, behind, ...since };
    });
    return inSlices(this.#context.host, all.length, still);
  }

  /** Consumers that use an old configuration. */
  async #outdated(name: string): Promise<readonly StillConsumer[]> {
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
    return this.#nowMs - since < STILL_MS;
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
  async #names(kind: string): Promise<readonly string[]> {
    const names: string[] = [];
    const prefix = kindPrefix(kind);
    let rest = keysUnder(prefix);
    for (let looks = 0; looks < LOOKS_MAX && names.length < NAMES_MAX; looks++) {
      const [first] = (await this.#range(rest, { limit: 1, keysOnly: true })).kvs;
      if (first === undefined) break;
      const segment = first.key.slice(prefix.length).split("/", 1)[0]! as Bytes;
      const own = (prefix + segment + "/") as Bytes;
      const name = nameOfSegment(segment);
      if (isSegmentOf(segment, name) && this.#mayRead(keysUnder(own))) names.push(name);
      rest = { ...rest, key: prefixEnd(own) };
      await this.#services.pause();
    }
    return names;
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

/** What other programs have written under one name must not hide all others. */
function unlessForeign(error: unknown): readonly [] {
  if (isQuorateError(error)) return [];
  throw error;
}

interface Got {
  /** The revision at which the client asked for the lock. */
  readonly asked: number;
  /** The one at which it got it. */
  readonly revision: number;
  /** When that was, in milliseconds since 1970; undefined if nobody knows. */
  readonly since: number | undefined;
}

/** Of the locks that were held at the last look, because it takes some reads to find out. By store and key. */
const gotBefore = new WeakMap<StoreView, ReadonlyMap<Bytes, Got>>();

/** Answers come from this member alone. */
const LOCAL = { serializable: true } as const;
