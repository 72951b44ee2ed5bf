/**
 * Groups: which members are alive, and since which incarnation. A view is the whole group as of one revision, so that two observers of the
 * same revision have the same view. A graceful leave is distinguished from a failure.
 *
 *     /quorate/groups/<name>/<member>   {data, since, owner}; see registry.ts. The create revision is the incarnation.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { ReadOptions, RecipeContext } from "../client-port.ts";
import { type Duration, milliseconds } from "../durations.ts";
import { type FollowOptions, type KeysAsOf, tagOf } from "../follow.ts";
import { prefixOf } from "../names.ts";
import { highest } from "./rendezvous-hash.ts";
import { type RegistryChangeType, type RegistryState, readRegistry, watchRegistry } from "./read-registry.ts";
import type { Entry } from "./registry.ts";
import { type Steps, converted, inSlices, unsliced } from "../../flow/steps.ts";
import { openScope } from "../scope.ts";
import type { WaitOptions } from "../locks/acquisition.ts";
import { whenAborted } from "../when-aborted.ts";
import { untilState } from "../until-state.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { FOLLOW_OPTIONS, READ_OPTIONS, WAIT_OPTIONS } from "./option-names.ts";

const KIND = "groups";

/** A live member of a group. */
export interface Member {
  /** ID of the member, unique within its group. */
  id: string;
  /** The member's own data. */
  data: unknown;
  /** When it joined, in ms since 1970 by its own clock; null if unknown. */
  since: number | null;
  /** Changes if the member leaves and comes back. */
  incarnation: number;
  /** Revision of the last change. */
  revision: number;
}

export interface GroupChange {
  /** `leave`: the member left gracefully. `fail`: its lease expired, or another client deleted its key. */
  type: RegistryChangeType;
  /** The member that the change concerns. */
  member: Member;
}

/** A group as of one revision. */
export interface View {
  /** Revision of the store as of which this is correct. */
  revision: number;
  /** Sorted by ID. */
  members: readonly Member[];
  /** Changes whenever a member or its data changes. */
  etag: string;
}

/** The view of a group that a watch yields. */
export interface ViewStep extends View {
  /** null: the whole group was read again. */
  changes: readonly GroupChange[] | null;
}

export interface WatchGroupOptions extends FollowOptions {
  /**
   * Report a failure only if the member is gone for this time. Views are then late by as much, and do not correspond to a single revision.
   */
  stableFor?: Duration | undefined;
}

/** The prefix of the keys of a group's members. @throws QuorateError `badField` */
export function groupPrefix(name: string): Bytes {
  return prefixOf(KIND, name);
}

/** Reads who is in a group. */
export async function readGroup(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<View> {
  refuseUnknown("readGroup", options, READ_OPTIONS);
  const registry = await readRegistry(context, groupPrefix(name), options);
  return inSlices(context.host, registry.entries.size, membersIn(registry));
}

/** Yields the group, now and after each change, and nothing during an outage. Ends without an error when the signal fires. */
export async function* watchGroup(
  context: RecipeContext,
  name: string,
  given: WatchGroupOptions = {},
): AsyncGenerator<ViewStep, void, void> {
  refuseUnknown("group.watch", given, ["stableFor", ...FOLLOW_OPTIONS]);
  const { stableFor, ...options } = given;
  if (stableFor === undefined) return yield* rawViews(context, name, options);
  const stableMs = milliseconds(stableFor, "stableFor");
  const scope = openScope(context.host, [options.signal]);
  try {
    yield* damped(context, rawViews(context, name, { ...options, signal: scope.signal }), stableMs, scope.signal);
  } finally {
    scope.close(); // ends the watch, which is waiting for an event
  }
}

/** Like `watchGroup`. @param first the current keys, if the caller has just read them */
export async function* rawViews(
  context: RecipeContext,
  name: string,
  options: FollowOptions,
  first?: KeysAsOf,
): AsyncGenerator<ViewStep, void, void> {
  for await (const registry of watchRegistry(context, groupPrefix(name), options, first)) {
    const changes = registry.changes?.map(({ type, entry }) => ({ type, member: memberOf(entry) })) ?? null;
    if (changes === null || changes.length > 0)
      yield { ...(await inSlices(context.host, registry.entries.size, membersIn(registry))), changes };
  }
}

/** A member that has failed, but is still shown. */
interface Missing {
  readonly member: Member;
  readonly untilMs: number;
}

/** Views that keep showing a failed member until it has been gone for a while. */
async function* damped(
  { host }: RecipeContext,
  views: AsyncGenerator<ViewStep, void, void>,
  stableMs: number,
  signal: AbortSignal,
): AsyncGenerator<ViewStep, void, void> {
  const missing = new Map<string, Missing>();
  let last: View | undefined;
  let step = views.next();
  try {
    for (;;) {
      const dueMs = [...missing.values()].reduce((first, { untilMs }) => Math.min(first, untilMs), Infinity);
      const scope = openScope(host, [signal], dueMs === Infinity ? undefined : Math.max(0, dueMs - host.monotonicMs()));
      const timeOver = new Promise<null>((resolve) => whenAborted(scope.signal, () => resolve(null)));
      const came = await Promise.race([step, timeOver]);
      scope.close();
      if (signal.aborted || (came !== null && came.done === true)) return;
      let changes: GroupChange[] | null = [];
      if (came === null) {
        for (const [id, { member, untilMs }] of missing) {
          if (untilMs > host.monotonicMs()) continue;
          missing.delete(id);
          changes.push({ type: "fail", member });
        }
      } else {
        const { changes: fresh, ...view } = came.value as ViewStep;
        step = views.next();
        last = view;
        if (fresh === null) {
          for (const { id } of view.members) missing.delete(id);
          changes = null;
        }
        for (const change of fresh ?? []) {
          const { id } = change.member;
          if (change.type === "fail") missing.set(id, { member: change.member, untilMs: host.monotonicMs() + stableMs });
          else changes!.push({ type: missing.delete(id) ? "update" : change.type, member: change.member });
        }
      }
      if (changes !== null && changes.length === 0) continue;
      const members = [...last!.members, ...[...missing.values()].map(({ member }) => member)].toSorted(byId);
      yield { revision: last!.revision, members, etag: tagOf(members), changes };
    }
  } finally {
    step.catch(() => {}); // it is no longer awaited
  }
}

/** Waits for a view that meets a condition, which may be async. @returns the view; null on timeout @throws the signal's reason */
export async function whenGroup(
  context: RecipeContext,
  name: string,
  isSo: (view: View) => boolean | Promise<boolean>,
  options: WaitOptions = {},
): Promise<View | null> {
  refuseUnknown("a wait for a group", options, WAIT_OPTIONS);
  const { wait, signal } = options;
  return untilState<View>(
    context,
    { wait, signal },
    { follow: (following) => watchGroup(context, name, following), read: () => readGroup(context, name, { signal }), isReached: isSo },
  );
}

/** Waits until the group has at least `n` members. */
export function whenSize(context: RecipeContext, name: string, n: number, options?: WaitOptions): Promise<View | null> {
  return whenGroup(context, name, ({ members }) => members.length >= n, options);
}

/** Waits until the group is empty. */
export function whenEmpty(context: RecipeContext, name: string, options?: WaitOptions): Promise<View | null> {
  return whenGroup(context, name, ({ members }) => members.length === 0, options);
}

/** Waits until a member is gone, or has left and come back. @param incarnation default: the current one */
export async function whenGone(
  context: RecipeContext,
  name: string,
  id: string,
  { incarnation, ...options }: WaitOptions & { incarnation?: number | undefined } = {},
): Promise<View | null> {
  let expected = incarnation;
  return whenGroup(
    context,
    name,
    ({ members }) => {
      const found = members.find((member) => member.id === id);
      expected ??= found?.incarnation;
      return found === undefined || found.incarnation !== expected;
    },
    options,
  );
}

/**
 * Distributes keys among members. If one leaves, only its keys move. Two members may have different views at the same time. Before acting
 * on a key, therefore take a lock, or compare the view's revision, which is the epoch, in the same transaction.
 * @returns the ID of the member for each key
 */
export function assign(keys: Iterable<string>, { members }: Pick<View, "members">): ReadonlyMap<string, string> {
  const owners = new Map<string, string>();
  for (const key of keys) {
    const owner = highest(key, members);
    if (owner) owners.set(key, owner.id);
  }
  return owners;
}

/** @internal */
export const viewOf = (registry: RegistryState): View => unsliced(membersIn(registry));

function* membersIn({ entries, revision }: RegistryState): Steps<View> {
  const members = (yield* converted(entries.values(), memberOf)).sort(byId);
  return { revision, members, etag: tagOf(members) };
}

function byId(a: Member, b: Member): number {
  return a.id < b.id ? -1 : 1;
}

/** Cached on the entry, as in services.ts. */
function memberOf(entry: Entry & { member?: Member }): Member {
  const { id, value, incarnation, revision } = entry;
  const since = typeof value["since"] === "number" ? value["since"] : null;
  return (entry.member ??= { id, data: value["data"] ?? null, since, incarnation, revision });
}
