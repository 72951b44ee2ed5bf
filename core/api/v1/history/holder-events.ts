/** The timeline events of locks and elections, whose holder is the head of a wait queue. See recipe-events.ts. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { hexId } from "../../../bytes/hex-id.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { type Steps, inSlices } from "../../../flow/steps.ts";
import { kindPrefix, nameOfSegment } from "../../../recipes/names.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { objectIn } from "../../../recipes/stored.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../../../store/command.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { truncate } from "./event-texts.ts";
import type { Emit, HistoryView, RecipeEventReader } from "./recipe-event.ts";

/** A longer value is a candidate's data. It would be slow to parse, and is no use as a name. */
const NAMING_BYTES_MAX = 8 * 1024;

interface Client {
  readonly key: Bytes;
  /** undefined until its value has been read. */
  name?: string;
}

/** A wait queue, replayed in memory. The store could only find its head by scanning all keys that were ever in it. */
class WaitQueue {
  readonly segment: Bytes;
  readonly range: KeyRange;
  /** In the order of arrival, with those that have left. */
  readonly #arrivals: Client[] = [];
  readonly #present = new Map<Bytes, Client>();
  #first = 0;

  constructor(segment: Bytes, range: KeyRange) {
    this.segment = segment;
    this.range = range;
  }

  get head(): Client | undefined {
    for (; this.#first < this.#arrivals.length; this.#first++) {
      const client = this.#arrivals[this.#first]!;
      if (this.#present.get(client.key) === client) return client;
    }
    return undefined;
  }

  /** Returns the client with this key. A new one joins at the end. */
  enter(key: Bytes): Client {
    let client = this.#present.get(key);
    if (client !== undefined) return client;
    this.#present.set(key, (client = { key }));
    this.#arrivals.push(client);
    return client;
  }

  leave(key: Bytes): void {
    this.#present.delete(key);
  }
}

/** Reports each revision after which a lock or an election has another holder. */
export class HolderReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  readonly #kind: "lock" | "election";
  readonly #queues = new Map<Bytes, WaitQueue>();
  #revision = 0;
  /** The queues that this revision has changed so far, with their holders before it. */
  readonly #changed = new Map<WaitQueue, Client | undefined>();

  constructor(view: HistoryView, emit: Emit, kind: "lock" | "election") {
    this.#view = view;
    this.#emit = emit;
    this.#kind = kind;
  }

  async take({ type, kv }: WatchEvent, segment: Bytes): Promise<void> {
    if (kv.modRevision !== this.#revision) await this.finish();
    this.#revision = kv.modRevision;
    const queue = this.#queues.get(segment) ?? (await this.#readQueue(segment));
    if (!this.#changed.has(queue)) this.#changed.set(queue, queue.head);
    if (type === "put") queue.enter(kv.key).name = holderIn(kv);
    else queue.leave(kv.key);
  }

  /** Reports the changes of the current revision. */
  async finish(): Promise<void> {
    const revision = this.#revision;
    for (const [{ segment, range, head }, before] of this.#changed) {
      if (head === before) continue;
      const from = before && (before.name ??= await this.#readName(before, revision - 1));
      const to = head && (head.name ??= await this.#readName(head, revision));
      this.#emit({ kind: this.#kind, name: nameOfSegment(segment), text: this.#describeChange(from, to), revision, range });
    }
    this.#changed.clear();
  }

  #describeChange(from: string | undefined, to: string | undefined): string {
    if (from !== undefined && to !== undefined) return `went from ${from} to ${to}`;
    const is = this.#kind === "lock" ? "held" : "led";
    return to === undefined ? `is no longer ${is} by ${from}` : `is ${is} by ${to}`;
  }

  /** Reads a queue as it was before the current revision. */
  async #readQueue(segment: Bytes): Promise<WaitQueue> {
    const queue = new WaitQueue(segment, keysUnder((kindPrefix(`${this.#kind}s`) + segment + "/") as Bytes));
    const request = readOf(queue.range, { revision: this.#revision - 1, keysOnly: true, sortTarget: "create", sortOrder: "ascend" });
    const { kvs } = await this.#view.range(request);
    const enterAll = function* (): Steps {
      for (const { key } of kvs) yield void queue.enter(key);
    };
    if (kvs.length > 0) await inSlices(this.#view.host, kvs.length, enterAll());
    this.#queues.set(segment, queue);
    return queue;
  }

  async #readName({ key }: Client, revision: number): Promise<string> {
    const { kvs } = await this.#view.range(readOf(oneKey(key), { revision }));
    return holderIn(kvs[0]!);
  }
}

/** The client's owner name, or else its session. An election candidate's value is arbitrary text, such as an address. */
function holderIn({ value, lease }: KeyValue): string {
  const owner = value.length > NAMING_BYTES_MAX ? "" : (objectIn(value) ?? { owner: utf8Decode(value).trim() })["owner"];
  if (typeof owner === "string" && owner !== "") return truncate(owner);
  return lease === NO_LEASE ? "somebody" : `session ${hexId(lease)}`;
}
