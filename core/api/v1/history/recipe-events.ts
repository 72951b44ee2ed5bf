/**
 * Derives events of locks, configuration, queues and other recipes from the key history. A single change is not enough: a lock handover
 * only shows against the previous state. So each kind has a reader, which consumes a segment of the history in order, and reads the state
 * at its start where necessary.
 */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { converted, inSlices } from "../../../flow/steps.ts";
import { isName, kindPrefix, nameOfSegment, segmentOf } from "../../../recipes/names.ts";
import { STATE, isItem, parseState } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder, readOf } from "../../../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { listOf, truncate } from "./event-texts.ts";
import { HolderReader } from "./holder-events.ts";
import type { Emit, HistoryView, RecipeEventKind, RecipeEventReader } from "./recipe-event.ts";
import { QueueActionReader } from "./queue-action-events.ts";
import { ScheduleReader } from "./schedule-events.ts";
import { ServiceReader, statementReader } from "./service-events.ts";

/** The readers by the segment of a key after `/quorate/`. */
export function readersFor(view: HistoryView, emit: Emit): Readonly<Record<string, RecipeEventReader>> {
  const rollouts = new RolloutReader(view, emit);
  const config = new ConfigReader(emit);
  const queues = [new QueueReader(view, emit), new QueueActionReader(view, emit)];
  return {
    locks: new HolderReader(view, emit, "lock"),
    elections: new HolderReader(view, emit, "election"),
    config: {
      take: (event, segment) => {
        config.take(event, segment);
        if (!isSchema(event.kv)) rollouts.published(event, segment);
      },
      finish: () => config.finish(),
    },
    "config-acks": rollouts,
    queues: {
      take: (event, segment) => queues.forEach((reader) => reader.take(event, segment)),
      finish: async () => void (await Promise.all(queues.map((reader) => reader.finish()))),
    },
    schedules: new ScheduleReader(view, emit),
    services: new ServiceReader(view, emit),
    "required-services": statementReader(emit, "required"),
    "retired-services": statementReader(emit, "retired"),
  };
}

/** Where the events of each kind come from, after `/quorate/`. The function gets the segment of a name, with a slash unless it is empty. */
const SOURCES: Readonly<Record<RecipeEventKind, (segment: string) => readonly string[]>> = {
  lock: (segment) => [`locks/${segment}`],
  election: (segment) => [`elections/${segment}`],
  config: (segment) => [`config/${segment}`],
  // Publications and acknowledgements, which have to be read in one sequence.
  rollout: () => ["config"],
  queue: (segment) => [`queues/${segment}`],
  schedule: (segment) => [`schedules/${segment.slice(0, -1)}`],
  service: (segment) => [`services/${segment}`, `required-services/${segment.slice(0, -1)}`, `retired-services/${segment.slice(0, -1)}`],
};

/** Disjoint prefixes of all keys whose history is needed for the events of some kinds, and optionally of one name. */
export function sourcesOf(kinds: readonly RecipeEventKind[], name: string | undefined): Bytes[] {
  const segment = name !== undefined && isName(name) ? `${segmentOf(name)}/` : "";
  const all = kinds.flatMap((kind) => SOURCES[kind](segment)).map((source) => ascii(`/quorate/${source}`));
  return all.filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)));
}

/** Consumers use the values of a configuration, and not its schema. */
const isSchema = ({ key }: KeyValue): boolean => key.endsWith("/.schema");

/** Configuration: values published together form one event. */
class ConfigReader {
  readonly #emit: Emit;
  #open: { readonly segment: Bytes; readonly revision: number; readonly set: string[]; readonly deleted: string[] } | undefined;

  constructor(emit: Emit) {
    this.#emit = emit;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    if (this.#open?.revision !== kv.modRevision || this.#open.segment !== segment) this.#close();
    this.#open ??= { segment, revision: kv.modRevision, set: [], deleted: [] };
    const key = kv.key.slice(kindPrefix("config").length + segment.length + 1) as Bytes;
    this.#open[type === "put" ? "set" : "deleted"].push(key === ".schema" ? "the schema" : truncate(nameOfSegment(key)));
  }

  async finish(): Promise<void> {
    this.#close();
  }

  #close(): void {
    if (this.#open === undefined) return;
    const { segment, revision, set, deleted } = this.#open;
    this.#open = undefined;
    const text = [
      ...(set.length === 0 ? [] : [`has a new value for ${listOf(set)}`]),
      ...(deleted.length === 0 ? [] : [`lost ${listOf(deleted)}`]),
    ].join(", and ");
    const range = keysUnder((kindPrefix("config") + segment + "/") as Bytes);
    this.#emit({ kind: "config", name: nameOfSegment(segment), text, revision, range });
  }
}

interface Consumers {
  readonly revisions: Map<Bytes, number>;
  /** Revision of the last publication. */
  target: number;
  /** Number of consumers that use an older one. */
  behind: number;
}

/** Rollouts: reports when the last consumer reaches the published revision. */
class RolloutReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  readonly #rollouts = new Map<Bytes, Consumers>();

  constructor(view: HistoryView, emit: Emit) {
    this.#view = view;
    this.#emit = emit;
  }

  /** Takes a change of the configuration itself. */
  published({ type, kv }: WatchEvent, segment: Bytes): void {
    const rollout = this.#rollouts.get(segment);
    if (type === "delete" || rollout === undefined) return;
    rollout.target = kv.modRevision;
    rollout.behind = rollout.revisions.size;
  }

  async take({ type, kv }: WatchEvent, segment: Bytes): Promise<void> {
    const rollout = this.#rollouts.get(segment) ?? (await this.#readRollout(segment, kv.modRevision - 1));
    const { revisions, target } = rollout;
    const before = revisions.get(kv.key);
    const now = type === "put" ? Number(kv.value) : undefined;
    if (now === undefined) revisions.delete(kv.key);
    else revisions.set(kv.key, now);
    const wasBehind = rollout.behind;
    rollout.behind += Number(now !== undefined && now < target) - Number(before !== undefined && before < target);
    if (wasBehind === 0 || rollout.behind > 0 || revisions.size === 0) return;
    this.#emit({
      kind: "rollout",
      name: nameOfSegment(segment),
      text: revisions.size === 1 ? `has its consumer at revision ${target}` : `has all ${revisions.size} consumers at revision ${target}`,
      tone: "good",
      revision: kv.modRevision,
      range: keysUnder((kindPrefix("config-acks") + segment + "/") as Bytes),
    });
  }

  async #readRollout(segment: Bytes, revision: number): Promise<Consumers> {
    const under = (kind: string): KeyRange => keysUnder((kindPrefix(kind) + segment + "/") as Bytes);
    const { range, host } = this.#view;
    const latest = readOf(under("config"), { revision, limit: 2, sortTarget: "mod", sortOrder: "descend", keysOnly: true });
    const target = (await range(latest)).kvs.find((kv) => !isSchema(kv))?.modRevision ?? 0;
    const { kvs } = await range(readOf(under("config-acks"), { revision }));
    const revisions = new Map(
      await inSlices(
        host,
        kvs.length,
        converted(kvs, ({ key, value }) => [key, Number(value)] as const),
      ),
    );
    const rollout = { revisions, target, behind: [...revisions.values()].filter((one) => one < target).length };
    this.#rollouts.set(segment, rollout);
    return rollout;
  }
}

/** Message counts that trigger an event. */
const WAITING = [1_000, 10_000, 100_000, 1_000_000, 10_000_000];
const DEAD = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000];

/** Changes of a message count, with their revisions. */
type Steps = (readonly [revision: number, by: 1 | -1])[];

/** Queues: when messages pile up, and when they cannot be processed. */
class QueueReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  readonly #queues = new Map<Bytes, { readonly waiting: Steps; readonly dead: Steps }>();

  constructor(view: HistoryView, emit: Emit) {
    this.#view = view;
    this.#emit = emit;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const state = parseState(kv.key.slice(kindPrefix("queues").length + segment.length + 1));
    if (state === undefined || state === STATE.inFlight || (type === "put" && kv.version > 1) || !isItem(kv)) return;
    let queue = this.#queues.get(segment);
    if (queue === undefined) this.#queues.set(segment, (queue = { waiting: [], dead: [] }));
    (state === STATE.dead ? queue.dead : queue.waiting).push([kv.modRevision, type === "put" ? 1 : -1]);
  }

  async finish(): Promise<void> {
    for (const [segment, { waiting, dead }] of this.#queues) {
      const prefix = (kindPrefix("queues") + segment + "/") as Bytes;
      const emit = (text: string, revision: number): void =>
        this.#emit({ kind: "queue", name: nameOfSegment(segment), text, tone: "warn", revision, range: keysUnder(prefix) });
      await this.#follow(prefix, [STATE.visible, STATE.delayed], waiting, WAITING, (count, revision) =>
        emit(`has ${count.toLocaleString("en")} waiting messages`, revision),
      );
      await this.#follow(prefix, [STATE.dead], dead, DEAD, (count, revision) =>
        emit(count === 1 ? "has a message that could not be processed" : `has ${count.toLocaleString("en")} dead letters`, revision),
      );
    }
  }

  /** Reports each threshold that a count reaches. The count must fall below half of it before it is reported again. */
  async #follow(
    prefix: Bytes,
    sections: readonly string[],
    steps: Steps,
    thresholds: readonly number[],
    onReached: (threshold: number, revision: number) => void,
  ) {
    if (steps.length === 0) return;
    const before = steps[0]![0] - 1;
    let count = 0;
    for (const section of sections)
      count += (await this.#view.range(readOf(keysUnder((prefix + section) as Bytes), { countOnly: true, revision: before }))).count;
    let reached = thresholds.filter((threshold) => threshold <= count).length;
    for (const [revision, by] of steps) {
      count += by;
      if (reached < thresholds.length && count >= thresholds[reached]!) onReached(thresholds[reached++]!, revision);
      else if (reached > 0 && count < thresholds[reached - 1]! / 2) reached--;
    }
  }
}
