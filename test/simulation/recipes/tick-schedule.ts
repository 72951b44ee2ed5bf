/** One seeded run in which all clients fire the same schedules, under the faults of schedule.ts, with checks of every tick. */
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { type ScheduleState, fireSchedules, putSchedule } from "../../../core/recipes/queues/schedule.ts";
import { STARTED_AT } from "../../../testing/memory-member.ts";
import { expected, runActors } from "./actors.ts";

const EVERY = { fast: 2_000, slow: 7_000 } as const;

/** @returns the violations, and the number of ticks */
export async function runTicks(seed: number): Promise<{ readonly faults: readonly string[]; ticks: number }> {
  let isPut: Promise<unknown> | undefined;
  const { lab, faults } = await runActors(seed, "ticks", async ({ context }, { lab: place, rng, isFaulty }) => {
    const put = (name: keyof typeof EVERY): Promise<unknown> =>
      putSchedule(place.client().context, name, { everyMs: EVERY[name], queue: name, body: name, catchUp: "all" });
    isPut ??= Promise.all([put("fast"), put("slow")]);
    await isPut;
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(800));
      await fireSchedules(context, nextTick).catch((error: unknown) => expected(error));
    }
  });
  const { context } = lab.client();
  for (let n = 0; n < 10; n++) await lab.run(fireSchedules(context, nextTick));
  const now = STARTED_AT + lab.time.now;
  let ticks = 0;
  for (const [name, every] of Object.entries(EVERY)) {
    let next: number | null = null;
    for (const { revision, at, events } of lab.history) {
      const kept = events.find(({ kv }) => kv.key === `/quorate/schedules/${name}`);
      const put = events.filter(({ type, kv }) => type === "put" && kv.key.startsWith(`/quorate/queues/${name}/i/`)).length;
      if (kept === undefined) {
        if (put > 0) faults.push(`revision ${revision}: a message of schedule ${name} was added without updating the schedule`);
        continue;
      }
      const { nextAtMs } = JSON.parse(kept.kv.value) as ScheduleState;
      const due = next === null || nextAtMs === null ? 0 : (nextAtMs - next) / every;
      if (put !== due) faults.push(`revision ${revision}: schedule ${name} advanced by ${due} ticks, but ${put} messages were added`);
      if (put > 0 && nextAtMs! - every > STARTED_AT + at) faults.push(`revision ${revision}: schedule ${name} fired too early`);
      next = nextAtMs;
      ticks += put;
    }
    if (next === null || next <= now) faults.push(`schedule ${name} no longer fires: its next tick was due at ${next}, and it is ${now}`);
  }
  await lab.close();
  return { faults, ticks };
}
