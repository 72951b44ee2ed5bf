/**
 * Selects a page of a queue's messages. Each state has its own order, and a message has a position in it. A page reads from that position
 * on, in the few key ranges that can hold messages of the state.
 *
 *     inFlight           <deadline>/<id>
 *     delayed            <due>/<priority>/<id>; includes those that are retrying
 *     visible            <priority>/<id>
 *     retrying, dead     <id>
 */
import { type Bytes, successor } from "../../../../bytes/bytes.ts";
import { errBadField } from "../../../../errors.ts";
import { segmentOf } from "../../../../recipes/names.ts";
import {
  type MessageState,
  PART,
  STATE,
  backoffEnd,
  deadlineSegment,
  dueSegment,
  groupKey,
  heldIn,
  nowDigits,
  prioritySegment,
  timeDigits,
} from "../../../../recipes/queues/queue-keys.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import { timeOfDeadline } from "../../../../recipes/timestamps.ts";
import type { KeyRange, KeyValue } from "../../../../store/command.ts";
import { keysWith } from "./key-search.ts";
import type { Entry, QueueView } from "./queue-view.ts";
import { forEachRetry, retriesFromNow } from "./retry-keys.ts";

type State = Entry["state"];

/** The order of a list of all states. */
const ALL: readonly State[] = ["inFlight", "delayed", "visible", "dead"];
/** So many delayed messages that are due are listed at their place among the visible ones. The others follow, as takes will move them later. */
const DUE_MERGED = 256;
/** Begins the positions of those others. */
const LATE = "z/";

export interface Selection {
  readonly state: State | "all";
  readonly group?: string | undefined;
  /** A cursor, or an ID if that is the position. */
  readonly after?: string | undefined;
  readonly limit: number;
}

/** A message in a list. */
export interface Placed extends Entry {
  readonly cursor: string;
}

/** Returns the first messages after the cursor. @throws QuorateError badField */
export async function selectMessages(view: QueueView, { state, group, after, limit }: Selection): Promise<Placed[]> {
  const states = state === "all" ? ALL : [state];
  const isId = after !== undefined && !after.includes("/") && (state === "retrying" || state === "dead");
  const cursor = isId ? `${state}/${after}` : (after ?? `${states[0]}/`);
  const first = states.findIndex((one) => cursor.startsWith(`${one}/`));
  if (first < 0) throw errBadField("after", "after: must be the `cursor` of a message in a list of the same state");
  const found: Placed[] = [];
  for (const [at, one] of states.slice(first).entries()) {
    if (found.length === limit) break;
    const page = new Page(view, group, at === 0 ? cursor.slice(one.length + 1) : "", limit - found.length);
    await page[one]();
    found.push(...page.first().map(([position, entry]) => ({ ...entry, cursor: `${one}/${position}` })));
  }
  return found;
}

/** Collects the messages of one state that have the lowest positions after a given one. */
class Page {
  readonly #view: QueueView;
  readonly #group: string | undefined;
  readonly #after: string;
  readonly #limit: number;
  #found: (readonly [position: string, entry: Entry])[] = [];
  /** No later position can be among the first. */
  #before = "~";

  constructor(view: QueueView, group: string | undefined, after: string, limit: number) {
    this.#view = view;
    this.#group = group;
    this.#after = after;
    this.#limit = limit;
  }

  first(): (readonly [position: string, entry: Entry])[] {
    return this.#found.toSorted(([a], [b]) => (a < b ? -1 : 1)).slice(0, this.#limit);
  }

  async inFlight(): Promise<void> {
    const range = this.#from(STATE.inFlight, nowDigits(this.#view.timestampMs), this.#after);
    for (const entry of await this.#next(STATE.inFlight, range, ["inFlight"]))
      this.#add(`${deadlineSegment(entry.key)}/${entry.item.id}`, entry);
  }

  async delayed(): Promise<void> {
    const view = this.#view;
    // While the timestamp is ahead, a delay with a later key can end before a time of day.
    const isOrdered = view.timestampMs === view.clockMs;
    const range = this.#from(STATE.delayed, nowDigits(view.clockMs), isOrdered ? this.#after : "");
    for (const entry of await this.#next(STATE.delayed, range, ["delayed", "retrying"], isOrdered ? undefined : Infinity))
      this.#add(`${timeDigits(view.timeOf(entry.key))}/${prioritySegment(entry.key)}/${entry.item.id}`, entry);
    // The keys of the groups name the messages that block them until a retry, so no other in flight is read.
    const backoffs = (await this.#groups()).flatMap((group) => {
      const [id, due] = [group.value.split(" ")[0]!, backoffEnd(group)];
      if (due === undefined || due < nowDigits(view.timestampMs)) return [];
      const position = `${timeDigits(timeOfDeadline(view.call.services.host, Number(due)))}/${PART.groups}${id}`;
      return position > this.#after ? [{ position, id, due }] : [];
    });
    for (const { position, id, due } of backoffs.sort((a, b) => (a.position < b.position ? -1 : 1)).slice(0, this.#limit))
      this.#add(position, view.entryAt(`${STATE.inFlight}${due}/`, id));
  }

  async visible(): Promise<void> {
    const view = this.#view;
    const due = this.#due(STATE.delayed);
    const merged = await this.#next(STATE.delayed, due, ["visible"], DUE_MERGED);
    for (const entry of [...(await this.#next(STATE.visible, this.#from(STATE.visible, this.#after), ["visible"])), ...merged])
      this.#add(`${prioritySegment(entry.key)}/${entry.item.id}`, entry);
    for (const entry of await this.#expired("visible"))
      this.#add(`${heldIn(view.read(entry.key)!.value).held.priority}/${entry.item.id}`, entry);
    if (merged.length < DUE_MERGED) return;
    const start = successor(merged.at(-1)!.key).slice(due.key.length);
    const { key } = this.#from(STATE.delayed, start, this.#after.startsWith(LATE) ? this.#after.slice(LATE.length) : "");
    for (const entry of await this.#next(STATE.delayed, { key, end: due.end }, ["visible"]))
      this.#add(`${LATE}${dueSegment(entry.key)}/${prioritySegment(entry.key)}/${entry.item.id}`, entry);
  }

  async retrying(): Promise<void> {
    const { call, name } = this.#view;
    await forEachRetry(call.services, retriesFromNow(call.services, name), ({ key, item }) => {
      if (item.id < this.#before && item.group === (this.#group ?? item.group)) this.#add(item.id, { key, item, state: "retrying" });
    });
  }

  async dead(): Promise<void> {
    const moved = await this.#next(STATE.dead, this.#from(STATE.dead, this.#after), ["dead"]);
    for (const entry of [...moved, ...(await this.#expired("dead"))]) this.#add(entry.item.id, entry);
  }

  #add(position: string, entry: Entry | undefined): void {
    if (entry === undefined || position <= this.#after || this.#found.push([position, entry]) <= 2 * this.#limit) return;
    this.#found = this.first();
    this.#before = this.#found.at(-1)![0];
  }

  /** The keys of a state from the latest of some starts on. */
  #from(state: MessageState, ...starts: string[]): KeyRange {
    return { key: this.#view.key(state + starts.sort().at(-1)!), end: keysUnder(this.#view.key(state)).end };
  }

  #due(state: MessageState): KeyRange {
    return { key: this.#view.key(state), end: this.#view.key(state + nowDigits(this.#view.timestampMs)) };
  }

  #expired(state: State): Promise<Entry[]> {
    return this.#next(STATE.inFlight, this.#due(STATE.inFlight), [state], Infinity);
  }

  async #groups(): Promise<KeyValue[]> {
    const view = this.#view;
    if (this.#group !== undefined) return [view.read(groupKey(view.name, this.#group))].filter((kv) => kv !== undefined);
    const groups: KeyValue[] = [];
    for await (const kvs of view.pages(keysUnder(view.key(PART.groups)), { keysOnly: false })) groups.push(...kvs);
    return groups;
  }

  /** The first messages of a range that have one of the states. By default one more than the limit, for the one at the cursor. */
  async #next(stored: MessageState, range: KeyRange, states: readonly State[], count = this.#limit + 1): Promise<Entry[]> {
    const found: Entry[] = [];
    for await (const key of this.#keys(stored, range, count)) {
      const entry = this.#view.entryOf(key);
      const isWanted = entry !== undefined && states.includes(entry.state) && entry.item.group === (this.#group ?? entry.item.group);
      if (isWanted && found.push(entry) === count) break;
    }
    return found;
  }

  async *#keys(stored: MessageState, range: KeyRange, first: number): AsyncGenerator<Bytes, undefined> {
    if (this.#group !== undefined) return yield* keysWith(this.#view, stored, range, `~${segmentOf(this.#group, "group")}\n`);
    for await (const kvs of this.#view.pages(range, { first })) for (const { key } of kvs) yield key;
  }
}
