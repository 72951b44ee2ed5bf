/** The timeline events of schedules: what operators do to them, and when they stop. Scheduled runs are left out. See recipe-events.ts. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { nameOfSegment } from "../../../recipes/names.ts";
import { type ScheduleState, stateIn } from "../../../recipes/queues/schedule.ts";
import { oneKey, readOf } from "../../../recipes/requests.ts";
import type { KeyValue } from "../../../store/command.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { truncate } from "./event-texts.ts";
import type { Emit, HistoryView, RecipeEvent, RecipeEventReader } from "./recipe-event.ts";

type Description = Pick<RecipeEvent, "text" | "tone">;
type Version = Pick<ScheduleState, "paused" | "problem" | "runs" | "modRevision">;

/** Compares each version of a schedule with the one before. */
export class ScheduleReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  /** By key, without the bodies, which can be large. */
  readonly #latest = new Map<Bytes, Version>();

  constructor(view: HistoryView, emit: Emit) {
    this.#view = view;
    this.#emit = emit;
  }

  async take({ type, kv }: WatchEvent, segment: Bytes): Promise<void> {
    const event = { kind: "schedule", name: nameOfSegment(segment), revision: kv.modRevision, range: oneKey(kv.key) } as const;
    if (type === "delete") return this.#emit({ ...event, text: "was deleted" });
    const before = kv.version === 1 ? undefined : await this.#previous(kv);
    const now = versionIn(kv);
    this.#latest.set(kv.key, now);
    for (const description of changes(before, now)) this.#emit({ ...event, ...description });
  }

  async #previous({ key, modRevision }: KeyValue): Promise<Version | undefined> {
    if (this.#latest.has(key)) return this.#latest.get(key);
    const [previous] = (await this.#view.range(readOf(oneKey(key), { revision: modRevision - 1 }))).kvs;
    return previous && versionIn(previous);
  }
}

function versionIn(kv: KeyValue): Version {
  const { paused, problem, runs, modRevision } = stateIn(kv);
  return { paused, problem, runs, modRevision };
}

function* changes(before: Version | undefined, now: Version): Generator<Description, void, void> {
  if (before === undefined) yield { text: "was created" };
  if (typeof now.problem === "string" && now.problem !== before?.problem) yield { text: `stopped: ${truncate(now.problem)}`, tone: "bad" };
  if (before === undefined) return;
  if (typeof before.problem === "string" && now.problem === null) yield { text: "was set again, and is no longer stopped", tone: "good" };
  if (now.paused !== before.paused) yield { text: now.paused === true ? "was paused" : "was resumed" };
  if (hasNewManualRun(before, now)) yield { text: "was run by hand" };
}

/** The ID of a message begins with its revision. Only a manual run is listed after its message was sent. */
function hasNewManualRun({ runs: known = [] }: Version, { runs = [], modRevision }: Version): boolean {
  return runs.some(({ id }) => id !== undefined && Number.parseInt(id, 10) < modRevision && !known.some((run) => run.id === id));
}
