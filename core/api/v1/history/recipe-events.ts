/**
 * Derives events of locks, configuration, queues and other recipes from the key history. A single change is not enough: a lock handover
 * only shows against the previous state. So each kind has a reader, which consumes a segment of the history in order, and reads the state
 * at its start where necessary.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { hexId } from "../../../bytes/hex-id.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { kindPrefix, nameOfSegment } from "../../../recipes/names.ts";
import { STATE, isItem, parseState } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { objectIn, ownerDetailsIn } from "../../../recipes/stored.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../../../store/command.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { listOf, truncate } from "./event-texts.ts";
import type { Emit, HistoryView, RecipeEventReader } from "./recipe-event.ts";
import { ServiceReader } from "./service-events.ts";

/** The readers by the segment of a key after `/quorate/`. */
export function readersFor(view: HistoryView, emit: Emit): Readonly<Record<string, RecipeEventReader>> {
  const rollouts = new RolloutReader(view, emit);
  const config = new ConfigReader(emit);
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
    queues: new QueueReader(view, emit),
    schedules: new ScheduleReader(emit),
    services: new ServiceReader(view, emit),
  };
}

/** Consumers use the values of a namespace, and not its schema. */
const isSchema = ({ key }: KeyValue): boolean => key.endsWith("/.schema");

/** Locks and elections: the head of the wait queue is the holder. */
class HolderReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  readonly #kind: "lock" | "election";
  /** The head of each wait queue, by prefix. */
  readonly #first = new Map<Bytes, KeyValue | undefined>();

  constructor(view: HistoryView, emit: Emit, kind: "lock" | "election") {
    this.#view = view;
    this.#emit = emit;
    this.#kind = kind;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const prefix = (kindPrefix(`${this.#kind}s`) + segment + "/") as Bytes;
    if (!this.#first.has(prefix)) this.#first.set(prefix, this.#firstAt(prefix, kv.modRevision - 1));
    const holder = this.#first.get(prefix);
    if (type === "put" ? holder !== undefined && holder.key !== kv.key : holder?.key !== kv.key) return; // a waiter joined or left
    const next = type === "put" ? kv : this.#firstAt(prefix, kv.modRevision);
    this.#first.set(prefix, next);
    if (type === "put" && holder !== undefined) return; // the holder only updated its value
    this.#emit({
      kind: this.#kind,
      name: nameOfSegment(segment),
      text: this.#describeChange(holder, next),
      revision: kv.modRevision,
      range: keysUnder(prefix),
    });
  }

  #describeChange(before: KeyValue | undefined, now: KeyValue | undefined): string {
    if (before !== undefined && now !== undefined) return `went from ${holderIn(before)} to ${holderIn(now)}`;
    const is = this.#kind === "lock" ? "held" : "led";
    return now === undefined ? `is no longer ${is} by ${holderIn(before!)}` : `is ${is} by ${holderIn(now)}`;
  }

  #firstAt(prefix: Bytes, revision: number): KeyValue | undefined {
    return this.#view.store.range(readOf(keysUnder(prefix), { revision, limit: 1, sortTarget: "create", sortOrder: "ascend" })).kvs[0];
  }
}

/** The client's owner name, or else its session. An election candidate's value is arbitrary text, such as an address. */
function holderIn(kv: KeyValue): string {
  const owner = ownerDetailsIn(kv).owner ?? (objectIn(kv.value) === undefined ? utf8Decode(kv.value).trim() : "");
  if (owner !== "") return truncate(owner);
  return kv.lease === NO_LEASE ? "somebody" : `session ${hexId(kv.lease)}`;
}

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

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const rollout = this.#rolloutOf(segment, kv.modRevision - 1);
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

  #rolloutOf(segment: Bytes, revision: number): Consumers {
    const known = this.#rollouts.get(segment);
    if (known !== undefined) return known;
    const under = (kind: string): KeyRange => keysUnder((kindPrefix(kind) + segment + "/") as Bytes);
    const { store } = this.#view;
    const latest = readOf(under("config"), { revision, limit: 2, sortTarget: "mod", sortOrder: "descend", keysOnly: true });
    const target = store.range(latest).kvs.find((kv) => !isSchema(kv))?.modRevision ?? 0;
    const revisions = new Map(store.range(readOf(under("config-acks"), { revision })).kvs.map(({ key, value }) => [key, Number(value)]));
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
    for (const section of sections) count += await this.#view.count(keysUnder((prefix + section) as Bytes), before);
    let reached = thresholds.filter((threshold) => threshold <= count).length;
    for (const [revision, by] of steps) {
      count += by;
      if (reached < thresholds.length && count >= thresholds[reached]!) onReached(thresholds[reached++]!, revision);
      else if (reached > 0 && count < thresholds[reached - 1]! / 2) reached--;
    }
  }
}

/** Schedules that stop, because they cannot run. */
class ScheduleReader implements RecipeEventReader {
  readonly #emit: Emit;

  constructor(emit: Emit) {
    this.#emit = emit;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const problem = type === "put" ? objectIn(kv.value)?.["problem"] : undefined;
    const text =
      type === "delete"
        ? "was deleted"
        : typeof problem === "string"
          ? `stopped: ${truncate(problem)}`
          : kv.version === 1
            ? "was created"
            : undefined;
    if (text === undefined) return; // it has run, or was changed
    const tone = typeof problem === "string" ? ({ tone: "bad" } as const) : {};
    this.#emit({ kind: "schedule", name: nameOfSegment(segment), text, ...tone, revision: kv.modRevision, range: oneKey(kv.key) });
  }
}
