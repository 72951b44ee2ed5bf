/** One seeded run of groups under the faults of schedule.ts, with checks of every revision. Services are based on groups. */
import { Membership } from "../../../client/registry/membership.ts";
import { type ViewStep, readGroup, watchGroup } from "../../../core/recipes/registry/groups.ts";
import type { KeyValue } from "../../../core/store/command.ts";
import type { Revision } from "../../../testing/memory-member.ts";
import { type Actors, expected, runActors } from "./actors.ts";

const PREFIX = "/quorate/groups/x/";
const IDS = ["a", "b", "c"];
const STEADY = "steady";
const TTL_MS = 5_000;

/** The members that exist after a revision, by their ids. */
type State = ReadonlyMap<string, KeyValue>;

/** @returns the violations, and the number of joined, departed and failed members */
export async function runRegistries(
  seed: number,
): Promise<{ readonly faults: readonly string[]; joins: number; leaves: number; fails: number }> {
  const asked = new Set<string>();
  const seen: { readonly who: string; readonly step: ViewStep }[] = [];
  let joins = 0;
  let watchers = 0;
  let steady: Promise<Membership> | undefined;
  const { lab, faults } = await runActors(seed, "rosters", async (client, { lab: place, rng, isFaulty }) => {
    const { context } = client;
    steady ??= Membership.join(place.client().context, "x", "here", { id: STEADY, ttl: `${TTL_MS}ms` });
    const who = `watcher ${++watchers}`;
    void (async () => {
      for await (const step of watchGroup(context, "x")) seen.push({ who, step });
    })();
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(1_000));
      try {
        const member = await Membership.join(context, "x", who, { id: rng.pick(IDS), ttl: `${TTL_MS}ms` });
        joins++;
        for (let updates = rng.int(0, 3); updates > 0; updates--) {
          await context.host.sleep(rng.exponential(2_000));
          await member.update(updates).catch((error: unknown) => expected(error, "conflict"));
        }
        asked.add(`${member.id} of ${who}`);
        await member.leave().catch((error: unknown) => expected(error));
      } catch (error) {
        expected(error, "conflict");
      }
    }
  });
  await lab.advance(2 * TTL_MS); // members that could not leave properly have expired by now
  const left = (await lab.run(readGroup(lab.client().context, "x"))).members.map(({ id }) => id);
  if (left.join() !== STEADY) faults.push(`members at the end: ${left.join(", ")}`);
  const states = statesOf(lab);
  const { faults: wrong, leaves, fails } = checkRegistries(states, seen, asked, lab.history, lab.cluster !== undefined);
  faults.push(...wrong);
  await lab.run((await steady!).leave());
  await lab.advance(TTL_MS);
  if (lab.leases().length > 0) faults.push(`leases remain: ${lab.leases().join(", ")}`);
  await lab.close();
  return { faults, joins, leaves, fails };
}

function statesOf({ history }: Actors["lab"]): ReadonlyMap<number, State> {
  const states = new Map<number, State>();
  let state: State = new Map();
  for (const { revision, events } of history) {
    const next = new Map(state);
    for (const { type, kv } of events) {
      const id = kv.key.slice(PREFIX.length);
      if (!kv.key.startsWith(PREFIX) || id === ".left") continue;
      if (type === "put") next.set(id, kv);
      else next.delete(id);
    }
    states.set(revision, (state = next));
  }
  return states;
}

function checkRegistries(
  states: ReadonlyMap<number, State>,
  seen: readonly { readonly who: string; readonly step: ViewStep }[],
  asked: ReadonlySet<string>,
  history: readonly Revision[],
  mayMiss: boolean,
): { readonly faults: string[]; readonly leaves: number; readonly fails: number } {
  const faults: string[] = [];
  const owners = new Map<string, string>();
  const replaced = new Map<string, string>();
  let hasSteady = false;
  for (const [revision, state] of states) {
    for (const [id, { value, createRevision, lease }] of state) {
      const { owner } = JSON.parse(value) as { owner: string };
      const incarnation = `${id}@${createRevision}`;
      const former = owners.get(incarnation) ?? owner;
      // An owner that replaces another one first makes the entry its own, and then ends the incarnation without changing its data.
      if (former !== owner) replaced.set(incarnation, value);
      if ((replaced.get(incarnation) ?? value) !== value) faults.push(`revision ${revision}: ${incarnation} has two owners`);
      owners.set(incarnation, owner);
      if (lease === "0") faults.push(`revision ${revision}: ${id} has no lease`);
    }
    // On a cluster with faults, renewals can fail for a while.
    if (!mayMiss && hasSteady && !state.has(STEADY)) faults.push(`revision ${revision}: a member that renews its lease in time is missing`);
    hasSteady ||= state.has(STEADY);
  }
  const last = new Map<string, number>();
  let leaves = 0;
  let fails = 0;
  const byRevision = new Map(history.map((one) => [one.revision, one]));
  for (const { who, step } of seen) {
    const { revision, members, changes } = step;
    if (revision <= (last.get(who) ?? 0)) faults.push(`${who} saw revision ${revision} after ${last.get(who)}`);
    last.set(who, revision);
    const state = states.get(revision);
    const is = members.map(({ id, incarnation, revision: changed }) => `${id}@${incarnation}.${changed}`);
    const should = [...(state ?? [])].map(([id, kv]) => `${id}@${kv.createRevision}.${kv.modRevision}`).toSorted();
    if (is.join() !== should.join()) faults.push(`${who} saw ${is.join()} at revision ${revision}, expected ${should.join()}`);
    for (const { type, member } of changes ?? []) {
      if (type === "fail") fails++;
      if (type !== "leave") continue;
      leaves++;
      if (![...asked].some((one) => one.startsWith(`${member.id} of `)))
        faults.push(`revision ${revision}: ${member.id} is reported to have left, but did not ask for it`);
      const events = byRevision.get(revision)?.events ?? [];
      if (events.length < 2) faults.push(`revision ${revision}: ${member.id} is reported to have left, but did not record it`);
    }
  }
  return { faults, leaves, fails };
}
