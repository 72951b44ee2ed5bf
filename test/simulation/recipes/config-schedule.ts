/** One seeded run of the configuration recipe under the faults of schedule.ts, with checks of every revision. */
import { ascii } from "../../../core/bytes/bytes.ts";
import { type ConfigStep, publishConfig, readConfig, subscribeConfig } from "../../../core/recipes/config/config.ts";
import { expected, runActors } from "./actors.ts";

const PREFIX = "/quorate/config/x/";

/** @returns the violations, and the number of published, refused and observed changes */
export async function runConfig(
  seed: number,
): Promise<{ readonly faults: readonly string[]; published: number; refused: number; seen: number }> {
  const accepted: number[] = [];
  const seen: { readonly who: number; readonly step: ConfigStep }[] = [];
  let refused = 0;
  let watchers = 0;
  let pairs = 0;
  const { lab, faults } = await runActors(seed, "config", async ({ context }, { rng, isFaulty }) => {
    const who = ++watchers;
    void (async () => {
      for await (const step of subscribeConfig(context, "x")) seen.push({ who, step });
    })();
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(1_000));
      try {
        if (rng.hit(0.5)) {
          // Two values that must always be equal.
          const value = ascii(`${++pairs}`);
          await publishConfig(context, "x", [
            { key: "left", value },
            { key: "right", value },
          ]);
          continue;
        }
        const { entries } = await readConfig(context, "x");
        const before = entries.get("n");
        const value = ascii(`${Number(before?.value ?? 0) + 1}`);
        const { revision } = await publishConfig(context, "x", [{ key: "n", value, ifRevision: before?.revision ?? 0 }]);
        accepted.push(revision);
      } catch (error) {
        if (expected(error, "preconditionFailed") === "preconditionFailed") refused++;
      }
    }
  });
  const states = new Map<number, ReadonlyMap<string, string>>();
  let state: ReadonlyMap<string, string> = new Map();
  for (const { revision, events } of lab.history) {
    const next = new Map(state);
    for (const { kv } of events) if (kv.key.startsWith(PREFIX)) next.set(kv.key.slice(PREFIX.length), kv.value);
    if (next.get("left") !== next.get("right"))
      faults.push(`revision ${revision}: only one of two values that are published together was changed`);
    const steps = Number(next.get("n") ?? 0) - Number(state.get("n") ?? 0);
    if (steps !== 0 && steps !== 1) faults.push(`revision ${revision}: n changed by ${steps}`);
    if (steps === 0 && accepted.includes(revision)) faults.push(`revision ${revision}: a change was accepted but not made`);
    states.set(revision, (state = next));
  }
  if (new Set(accepted).size < accepted.length) faults.push("two changes were accepted for the same condition");
  const values = lab.history.flatMap(({ events }) => events.filter(({ kv }) => kv.key === `${PREFIX}left`).map(({ kv }) => kv.value));
  if (new Set(values).size < values.length) faults.push("a change was published twice");
  const last = new Map<number, number>();
  for (const { who, step } of seen) {
    const { revision, entries, changes } = step;
    if (revision <= (last.get(who) ?? 0)) faults.push(`watcher ${who} saw revision ${revision} after ${last.get(who)}`);
    const is = [...entries].map(([key, { value }]) => `${key}=${value}`).toSorted();
    const should = [...(states.get(revision) ?? [])].map(([key, value]) => `${key}=${value}`).toSorted();
    if (states.has(revision) && is.join() !== should.join())
      faults.push(`watcher ${who} saw ${is.join()} at revision ${revision}, expected ${should.join()}`);
    const between = lab.history.filter((one) => one.revision > (last.get(who) ?? 0) && one.revision < revision);
    const missed = between.some(({ events }) => events.some(({ kv }) => kv.key.startsWith(PREFIX)));
    if (changes !== "reset" && missed) faults.push(`watcher ${who} missed a change before revision ${revision}`);
    last.set(who, revision);
  }
  await lab.close();
  return { faults, published: accepted.length, refused, seen: seen.length };
}
