/**
 * What happened to locks, configuration, queues and so on, as the history of their keys tells it. One change of a key says little: that a lock
 * went from one client to another shows only beside the state before. So each kind has a reader, which gets the changes of a part of the history
 * in their order, and reads the state at its beginning where it has to.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { hexId } from "../../../bytes/hex-id.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import type { Host } from "../../../recipes/client-port.ts";
import { kindPrefix, nameOfSegment } from "../../../recipes/names.ts";
import { isItem } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { LEFT, entryIn } from "../../../recipes/registry/registry.ts";
import { instanceOf } from "../../../recipes/registry/services.ts";
import { inSlices } from "../../../flow/steps.ts";
import { objectIn, saidIn } from "../../../recipes/stored.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import type { Tone } from "./cluster-event-log.ts";
import { isLongEntry, parsedKey } from "../../../recipes/registry/parsed-store.ts";

export const HAPPENING_KINDS = ["lock", "election", "config", "rollout", "queue", "schedule", "service"] as const;
export type HappeningKind = (typeof HAPPENING_KINDS)[number];

export interface Happening {
  readonly kind: HappeningKind;
  /** Of the lock, the queue and so on. */
  readonly name: string;
  /** What happened to it, to be read after its name. */
  readonly text: string;
  readonly tone?: Tone;
  readonly revision: number;
  /** Whoever may read these keys may know of it. */
  readonly range: KeyRange;
}

/** What a reader needs. */
export interface HistoryView {
  readonly store: Pick<StoreView, "range">;
  readonly host: Host;
  /** Counts the keys of a range at a revision, however long that takes. */
  count(range: KeyRange, revision: number): Promise<number>;
}

export type Tell = (happening: Happening) => void;

/** Reads the changes of one kind. */
export interface HappeningReader {
  /** Takes a change. Its key begins with the prefix that the reader belongs to. @param segment the name, as it is in the key */
  take(event: WatchEvent, segment: Bytes): void | Promise<void>;
  /** Called after the last change. */
  finish?(): Promise<void>;
}

/** The readers by the segment of a key after `/quorate/`. */
export function readersFor(view: HistoryView, tell: Tell): Readonly<Record<string, HappeningReader>> {
  const rollouts = new RolloutReader(view, tell);
  const config = new ConfigReader(tell);
  return {
    locks: new TurnReader(view, tell, "lock"),
    elections: new TurnReader(view, tell, "election"),
    config: {
      take: (event, segment) => {
        config.take(event, segment);
        if (!isSchema(event.kv)) rollouts.published(event, segment);
      },
      finish: () => config.finish(),
    },
    "config-acks": rollouts,
    queues: new QueueReader(view, tell),
    schedules: new ScheduleReader(tell),
    services: new ServiceReader(view, tell),
  };
}

/** Consumers use the values of a namespace, and not its schema. */
const isSchema = ({ key }: KeyValue): boolean => key.endsWith("/.schema");

const NAME_MAX = 100;

/** Text that a client has chosen, which may be long. */
const short = (text: string): string => (text.length > NAME_MAX ? `${text.slice(0, NAME_MAX)}…` : text);

/** Locks and elections: who is first in line has it. */
class TurnReader implements HappeningReader {
  readonly #view: HistoryView;
  readonly #tell: Tell;
  readonly #kind: "lock" | "election";
  /** The first in each line, by its prefix. */
  readonly #first = new Map<Bytes, KeyValue | undefined>();

  constructor(view: HistoryView, tell: Tell, kind: "lock" | "election") {
    this.#view = view;
    this.#tell = tell;
    this.#kind = kind;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const prefix = (kindPrefix(`${this.#kind}s`) + segment + "/") as Bytes;
    if (!this.#first.has(prefix)) this.#first.set(prefix, this.#firstAt(prefix, kv.modRevision - 1));
    const holder = this.#first.get(prefix);
    if (type === "put" ? holder !== undefined && holder.key !== kv.key : holder?.key !== kv.key) return; // somebody waits, or gives up
    const next = type === "put" ? kv : this.#firstAt(prefix, kv.modRevision);
    this.#first.set(prefix, next);
    if (type === "put" && holder !== undefined) return; // it only changes what it says about itself
    this.#tell({
      kind: this.#kind,
      name: nameOfSegment(segment),
      text: this.#textOf(holder, next),
      revision: kv.modRevision,
      range: keysUnder(prefix),
    });
  }

  #textOf(before: KeyValue | undefined, now: KeyValue | undefined): string {
    if (before !== undefined && now !== undefined) return `went from ${holderIn(before)} to ${holderIn(now)}`;
    const is = this.#kind === "lock" ? "held" : "led";
    return now === undefined ? `is no longer ${is} by ${holderIn(before!)}` : `is ${is} by ${holderIn(now)}`;
  }

  #firstAt(prefix: Bytes, revision: number): KeyValue | undefined {
    return this.#view.store.range(readOf(keysUnder(prefix), { revision, limit: 1, sortTarget: "create", sortOrder: "ascend" })).kvs[0];
  }
}

/** The name that a client has given itself, or else its session. Candidates of an election say anything, such as an address. */
function holderIn(kv: KeyValue): string {
  const said = saidIn(kv).owner ?? (objectIn(kv.value) === undefined ? utf8Decode(kv.value).trim() : "");
  if (said !== "") return short(said);
  return kv.lease === NO_LEASE ? "somebody" : `session ${hexId(kv.lease)}`;
}

/** Configuration: the values that were published together are one happening. */
class ConfigReader {
  readonly #tell: Tell;
  #open: { readonly segment: Bytes; readonly revision: number; readonly set: string[]; readonly deleted: string[] } | undefined;

  constructor(tell: Tell) {
    this.#tell = tell;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    if (this.#open?.revision !== kv.modRevision || this.#open.segment !== segment) this.#close();
    this.#open ??= { segment, revision: kv.modRevision, set: [], deleted: [] };
    const key = kv.key.slice(kindPrefix("config").length + segment.length + 1) as Bytes;
    this.#open[type === "put" ? "set" : "deleted"].push(key === ".schema" ? "the schema" : short(nameOfSegment(key)));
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
    this.#tell({ kind: "config", name: nameOfSegment(segment), text, revision, range });
  }
}

const LISTED_MAX = 3;

function listOf(names: readonly string[]): string {
  if (names.length > LISTED_MAX + 1) return `${names.slice(0, LISTED_MAX).join(", ")} and ${names.length - LISTED_MAX} others`;
  return names.length === 1 ? names[0]! : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

interface Consumers {
  readonly revisions: Map<Bytes, number>;
  /** Revision of the last publication. */
  target: number;
  /** Number of consumers that use an older one. */
  behind: number;
}

/** Rollouts: when the last consumer uses what was published. */
class RolloutReader implements HappeningReader {
  readonly #view: HistoryView;
  readonly #tell: Tell;
  readonly #rollouts = new Map<Bytes, Consumers>();

  constructor(view: HistoryView, tell: Tell) {
    this.#view = view;
    this.#tell = tell;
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
    this.#tell({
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

/** Numbers of messages that are worth a word when they are reached. */
const WAITING = [1_000, 10_000, 100_000, 1_000_000, 10_000_000];
const DEAD = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000];

/** Changes of a number of messages, with their revisions. */
type Steps = (readonly [revision: number, by: 1 | -1])[];

/** Queues: when messages pile up, and when they cannot be processed. */
class QueueReader implements HappeningReader {
  readonly #view: HistoryView;
  readonly #tell: Tell;
  readonly #queues = new Map<Bytes, { readonly waiting: Steps; readonly dead: Steps }>();

  constructor(view: HistoryView, tell: Tell) {
    this.#view = view;
    this.#tell = tell;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const place = kv.key.charAt(kindPrefix("queues").length + segment.length + 1);
    if (!"idx".includes(place) || (type === "put" && kv.version > 1) || !isItem(kv)) return;
    let queue = this.#queues.get(segment);
    if (queue === undefined) this.#queues.set(segment, (queue = { waiting: [], dead: [] }));
    (place === "x" ? queue.dead : queue.waiting).push([kv.modRevision, type === "put" ? 1 : -1]);
  }

  async finish(): Promise<void> {
    for (const [segment, { waiting, dead }] of this.#queues) {
      const prefix = (kindPrefix("queues") + segment + "/") as Bytes;
      const tell = (text: string, revision: number): void =>
        this.#tell({ kind: "queue", name: nameOfSegment(segment), text, tone: "warn", revision, range: keysUnder(prefix) });
      await this.#follow(prefix, ["i/", "d/"], waiting, WAITING, (count, revision) =>
        tell(`has ${count.toLocaleString("en")} waiting messages`, revision),
      );
      await this.#follow(prefix, ["x/"], dead, DEAD, (count, revision) =>
        tell(count === 1 ? "has a message that could not be processed" : `has ${count.toLocaleString("en")} dead messages`, revision),
      );
    }
  }

  /** Reports each mark that a number reaches. It has to fall below half of it before it is reported again. */
  async #follow(
    prefix: Bytes,
    places: readonly string[],
    steps: Steps,
    marks: readonly number[],
    onReached: (mark: number, revision: number) => void,
  ) {
    if (steps.length === 0) return;
    const before = steps[0]![0] - 1;
    let count = 0;
    for (const place of places) count += await this.#view.count(keysUnder((prefix + place) as Bytes), before);
    let reached = marks.filter((mark) => mark <= count).length;
    for (const [revision, by] of steps) {
      count += by;
      if (reached < marks.length && count >= marks[reached]!) onReached(marks[reached++]!, revision);
      else if (reached > 0 && count < marks[reached - 1]! / 2) reached--;
    }
  }
}

/** Schedules that stop, because they cannot run. */
class ScheduleReader implements HappeningReader {
  readonly #tell: Tell;

  constructor(tell: Tell) {
    this.#tell = tell;
  }

  take({ type, kv }: WatchEvent, segment: Bytes): void {
    const problem = type === "put" ? objectIn(kv.value)?.["problem"] : undefined;
    const text =
      type === "delete"
        ? "was deleted"
        : typeof problem === "string"
          ? `stopped: ${short(problem)}`
          : kv.version === 1
            ? "was created"
            : undefined;
    if (text === undefined) return; // it has run, or was changed
    const tone = typeof problem === "string" ? ({ tone: "bad" } as const) : {};
    this.#tell({ kind: "schedule", name: nameOfSegment(segment), text, ...tone, revision: kv.modRevision, range: oneKey(kv.key) });
  }
}

/** Services: instances that come, go, or change their status. */
class ServiceReader implements HappeningReader {
  readonly #view: HistoryView;
  readonly #tell: Tell;
  /** The last instance that has left by itself, and the revision at which it did. */
  #left: Pick<KeyValue, "value" | "modRevision"> | undefined;

  constructor(view: HistoryView, tell: Tell) {
    this.#view = view;
    this.#tell = tell;
  }

  async take({ type, kv }: WatchEvent, segment: Bytes): Promise<void> {
    const prefix = (kindPrefix("services") + segment + "/") as Bytes;
    const told = type === "delete" ? this.#gone(kv, prefix) : await this.#changed(kv, prefix);
    if (told !== undefined) {
      this.#tell({ kind: "service", name: nameOfSegment(segment), ...told, revision: kv.modRevision, range: keysUnder(prefix) });
    }
  }

  #gone({ key, modRevision }: KeyValue, prefix: Bytes): Pick<Happening, "text" | "tone"> | undefined {
    const id = key.slice(prefix.length) as Bytes;
    if (id === LEFT || id.includes("/")) return undefined;
    const name = short(nameOfSegment(id));
    const hasLeft = this.#left?.modRevision === modRevision && this.#left.value === id;
    return hasLeft ? { text: `no longer has ${name}, which has left` } : { text: `lost ${name}, which did not sign off`, tone: "bad" };
  }

  async #changed(kv: KeyValue, prefix: Bytes): Promise<Pick<Happening, "text" | "tone"> | undefined> {
    if (kv.key === prefix + LEFT) this.#left = kv;
    const now = await stateIn(this.#view.host, prefix, kv);
    if (now === undefined) return undefined;
    const [there] = kv.version === 1 ? [] : this.#view.store.range(readOf(oneKey(kv.key), { revision: kv.modRevision - 1 })).kvs;
    const before = there && (await stateIn(this.#view.host, prefix, there));
    if (before?.status === now.status) return undefined;
    const name = short(now.id);
    if (before === undefined && now.status === "passing") return { text: `has the new instance ${name}` };
    const why = now.checked?.output ? `: ${short(now.checked.output)}` : "";
    const tone = now.status === "critical" ? "bad" : now.status === "passing" ? "good" : "warn";
    return { text: `reports ${name} as ${now.status}${now.status === "passing" ? "" : why}`, tone };
  }
}

async function stateIn(host: Host, prefix: Bytes, kv: KeyValue): Promise<ReturnType<typeof instanceOf>> {
  const entry = entryIn(prefix, isLongEntry(kv) ? await inSlices(host, Infinity, parsedKey(kv)) : kv);
  return entry && instanceOf(entry);
}
