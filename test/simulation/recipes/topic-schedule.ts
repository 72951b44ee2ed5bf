/** One seeded run of a topic under the faults of schedule.ts, with checks of its events, subscribers and cursors. */
import { ascii } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { moveCursor, publish, readCursor, readEvents, setRetention, subscribe } from "../../../core/recipes/queues/topic.ts";
import type { Revision } from "../../../testing/memory-member.ts";
import { expected, runActors } from "./actors.ts";

const PREFIX = "/quorate/topics/t/";
const EVENTS = `${PREFIX}e/`;
const CURSOR = `${PREFIX}c/one`;

interface Delivery {
  readonly who: number;
  readonly kind: "event" | "reset";
  readonly revision: number;
  readonly value?: string;
}

/** @returns the violations, and the number of events published, events delivered and moves of the cursor */
export async function runTopic(
  seed: number,
): Promise<{ readonly faults: readonly string[]; published: number; received: number; moved: number }> {
  const published = new Map<string, number>();
  const received: Delivery[] = [];
  const moves: number[] = [];
  let [values, subscribers] = [0, 0];
  const { lab, faults } = await runActors(seed, "topic", async ({ context }, { rng, isFaulty, faults: wrong }) => {
    const who = ++subscribers;
    void (async () => {
      for await (const step of subscribe(context, "t", { after: 0 })) received.push({ who, ...step });
    })().catch((error: unknown) => void (isQuorateError(error) || wrong.push(String(error))));
    const tell = async (): Promise<void> => {
      const value = `${seed}.${++values}`;
      const options = rng.hit(0.6) ? { idempotencyKey: value } : {};
      for (let tries = rng.int(1, 2); tries > 0; tries--) {
        const revision = await publish(context, "t", ascii(value), options);
        if ((published.get(value) ?? revision) !== revision)
          wrong.push(`event ${value} was published at revision ${published.get(value)} and again at ${revision}`);
        published.set(value, revision);
        if (options.idempotencyKey === undefined) return;
      }
    };
    const consume = async (): Promise<void> => {
      const cursor = await readCursor(context, "t", "one");
      const { events } = await readEvents(context, "t", { after: cursor.after, limit: rng.int(1, 3) });
      await context.host.sleep(rng.exponential(200));
      if (events.length > 0) moves.push((await moveCursor(context, "t", "one", events.at(-1)!.revision, cursor)).modRevision);
    };
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(500));
      try {
        if (rng.hit(0.03)) await setRetention(context, "t", { maxAgeMs: 3_600_000, maxCount: rng.pick([null, 10, 50]) });
        else await (rng.hit(0.6) ? tell() : consume());
      } catch (error) {
        expected(error, "conflict");
      }
    }
  });
  faults.push(...checkTopic(lab.history, published, received, moves));
  await lab.close();
  return { faults, published: published.size, received: received.length, moved: moves.length };
}

/**
 * Checks that each published event is in the topic once, that subscribers receive all events in order or a reset, and that cursors only
 * increase.
 */
function checkTopic(
  history: readonly Revision[],
  published: ReadonlyMap<string, number>,
  received: readonly Delivery[],
  moves: readonly number[],
): string[] {
  const faults: string[] = [];
  const at = new Map<number, string>();
  const values = new Set<string>();
  let cursor = 0;
  for (const { revision, events } of history) {
    for (const { type, kv } of events) {
      if (type === "put" && kv.key.startsWith(EVENTS)) {
        if (Number(kv.key.slice(EVENTS.length)) !== revision) faults.push(`revision ${revision}: an event has the key ${kv.key}`);
        if (values.has(kv.value)) faults.push(`revision ${revision}: event ${kv.value} exists twice`);
        values.add(kv.value);
        at.set(revision, kv.value);
      }
      if (kv.key !== CURSOR) continue;
      if (Number.parseInt(kv.value, 10) <= cursor) faults.push(`revision ${revision}: the cursor moved from ${cursor} to ${kv.value}`);
      cursor = Number.parseInt(kv.value, 10);
    }
  }
  for (const [value, revision] of published)
    if (at.get(revision) !== value) faults.push(`event ${value} was published at revision ${revision}, but is not there`);
  if (new Set(moves).size < moves.length) faults.push("two moves of the cursor succeeded at the same revision");
  const revisions = [...at.keys()];
  const last = new Map<number, { readonly revision: number; readonly isReset: boolean }>();
  for (const { who, kind, revision, value } of received) {
    const before = last.get(who) ?? { revision: 0, isReset: true }; // a subscription from the beginning receives only what has not expired
    last.set(who, { revision: Math.max(revision, before.revision), isReset: kind === "reset" });
    if (kind === "reset") continue;
    if (at.get(revision) !== value)
      faults.push(`subscriber ${who} received event ${value} at revision ${revision}, where it was not published`);
    if (revision <= before.revision) faults.push(`subscriber ${who} received revision ${revision} after ${before.revision}`);
    const missed = revisions.filter((one) => one > before.revision && one < revision);
    if (!before.isReset && missed.length > 0) faults.push(`subscriber ${who} missed the revisions ${missed.join(", ")}`);
  }
  return faults;
}
