/**
 * Remembers which services callers have asked this member for. It is kept in memory only, because a read must not cause a write, and callers
 * that still need a service ask again after a restart.
 */
import { BoundedMap } from "../bounded-map.ts";
import { type Bytes, standalone } from "../bytes/bytes.ts";
import { isName, kindPrefix, nameOfSegment } from "../recipes/names.ts";
import { keysUnder } from "../recipes/requests.ts";
import type { KeyRange } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { type Activity, PAUSE_MS_MAX, extend, extendByStream, isSustained, newActivity } from "../access/activity.ts";
import { type CallerName, type ServiceCaller, lastCallers } from "./service-callers.ts";

const PREFIX = kindPrefix("services");
/** Names that are known to be services. */
const KNOWN_MAX = 10_000;
/** Other names, which any reader can invent. They have their own limit, so that they displace no service. */
export const UNKNOWN_MAX = 200;

/** The service whose instances a range covers, as it is in keys; undefined for any other range. */
export function serviceOfRange({ key, end }: KeyRange): Bytes | undefined {
  if (!key.startsWith(PREFIX)) return undefined;
  const isOneService = key.indexOf("/", PREFIX.length) === key.length - 1 && end === keysUnder(key).end;
  return isOneService ? (key.slice(PREFIX.length, -1) as Bytes) : undefined;
}

/** The requests for the services of one store, by the segment of their name. */
export class ServiceRequests {
  readonly #known = new BoundedMap<Bytes, Activity>(KNOWN_MAX);
  readonly #unknown = new BoundedMap<Bytes, Activity>(UNKNOWN_MAX);
  readonly #callers = new WeakMap<Activity, readonly ServiceCaller[]>();

  /** Records a request. @param exists whether it has found any key of the service */
  add(segment: Bytes, nowMs: number, exists: boolean, name?: CallerName): void {
    const activity = this.#known.get(segment) ?? this.#begin(segment, nowMs, exists);
    if (activity === undefined) return;
    extend(activity, nowMs);
    if (name !== undefined) this.#callers.set(activity, lastCallers([{ ...name, time: Math.floor(nowMs) }, ...this.callersOf(segment)]));
  }

  /** Who has last asked for a service. The owner of a watch is among them, because it reads the list first. */
  callersOf(segment: Bytes): readonly ServiceCaller[] {
    const activity = this.#known.get(segment) ?? this.#unknown.get(segment);
    return (activity && this.#callers.get(activity)) ?? [];
  }

  /** Records that a watch is open. A watcher reads the list first, so if that read is forgotten, the watch is older than any record. */
  addWatch(segment: Bytes, nowMs: number): void {
    const activity = this.#known.get(segment) ?? this.#begin(segment, -Infinity, false);
    if (activity !== undefined) extendByStream(activity, nowMs);
  }

  /** Whether a request has found the service, or `markKnown` was called. */
  isKnown(segment: Bytes): boolean {
    return this.#known.has(segment);
  }

  /** Records that a requested name is, or has been, that of a service. */
  markKnown(segment: Bytes): void {
    if (this.#unknown.has(segment)) this.#begin(segment, 0, true);
  }

  /** Forgets the requests for a service that an operator has removed if they are so few that they may have been the operator's own. */
  restart(segment: Bytes, nowMs: number): void {
    for (const names of [this.#known, this.#unknown]) {
      const activity = names.get(segment);
      if (activity !== undefined && !isSustained(activity, nowMs)) names.set(segment, newActivity(nowMs));
    }
  }

  /** Forgets the services that are no longer requested, and returns the others. */
  current(nowMs: number): (readonly [segment: Bytes, activity: Activity])[] {
    for (const names of [this.#known, this.#unknown]) {
      for (const [segment, { lastMs }] of names) if (nowMs - lastMs > PAUSE_MS_MAX) names.delete(segment);
    }
    return [...this.#known, ...this.#unknown];
  }

  /** Puts a name that is not known yet at the end of its map. @returns undefined if no service can have this name */
  #begin(segment: Bytes, firstMs: number, isKnown: boolean): Activity | undefined {
    if (!isName(nameOfSegment(segment))) return undefined;
    const activity = this.#unknown.get(segment) ?? newActivity(firstMs);
    this.#unknown.delete(segment);
    (isKnown ? this.#known : this.#unknown).set(standalone(segment), activity);
    return activity;
  }
}

const newServiceRequests = (): ServiceRequests => new ServiceRequests();

/** The record of a store. */
export function serviceRequestsOf({ locals }: Pick<StoreView, "locals">): ServiceRequests {
  return locals.get(newServiceRequests);
}
