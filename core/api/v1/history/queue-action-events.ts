/** The timeline events of what operators do to queues: retrying or deleting dead letters, and pausing. See recipe-events.ts. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { kindPrefix, nameOfSegment } from "../../../recipes/names.ts";
import { STATE, itemIn } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder } from "../../../recipes/requests.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import type { Emit, HistoryView, RecipeEventReader } from "./recipe-event.ts";

/** One request can take a transaction for each dead letter. The changes of one user with shorter gaps than this are one event. */
const GAP_MS = 2_000;

/** The removal of dead letters by one revision. */
interface Removal {
  readonly revision: number;
  count: number;
  /** Whether that revision has also made a message visible. */
  isRetry: boolean;
}

export class QueueActionReader implements RecipeEventReader {
  readonly #view: HistoryView;
  readonly #emit: Emit;
  /** By the segment of the queue, oldest first. */
  readonly #removals = new Map<Bytes, Removal[]>();
  /** The last revision that has made a message of each queue visible. */
  readonly #visibleAt = new Map<Bytes, number>();

  constructor(view: HistoryView, emit: Emit) {
    this.#view = view;
    this.#emit = emit;
  }

  take({ type, kv: { key, modRevision: revision } }: WatchEvent, segment: Bytes): void {
    const rest = key.slice(kindPrefix("queues").length + segment.length + 1);
    if (rest === "target-paused") return this.#report(segment, revision, type === "put" ? "was paused" : "is no longer paused");
    if (type === "put" && rest.startsWith(STATE.visible)) this.#visibleAt.set(segment, revision);
    else if (type === "delete" && rest.startsWith(STATE.dead) && itemIn(key) !== undefined) this.#count(segment, revision);
    const last = this.#removals.get(segment)?.at(-1);
    if (last?.revision === revision) last.isRetry = this.#visibleAt.get(segment) === revision;
  }

  #count(segment: Bytes, revision: number): void {
    const removals = this.#removals.get(segment) ?? [];
    this.#removals.set(segment, removals);
    if (removals.at(-1)?.revision !== revision) removals.push({ revision, count: 0, isRetry: false });
    removals.at(-1)!.count++;
  }

  /** The texts have no number, because a page of the timeline can begin within a request. */
  async finish(): Promise<void> {
    for (const [segment, removals] of this.#removals) {
      let count = 0;
      for (const [at, removal] of removals.entries()) {
        count += removal.count;
        if (this.#continues(removal, removals[at + 1])) continue;
        const what = count === 1 ? "a dead letter" : "dead letters";
        this.#report(segment, removal.revision, `had ${what} ${removal.isRetry ? "retried" : "deleted"}`);
        count = 0;
      }
    }
  }

  #continues(removal: Removal, next: Removal | undefined): boolean {
    if (next?.isRetry !== removal.isRetry) return false;
    const [first, second] = [this.#view.origin(removal.revision), this.#view.origin(next.revision)];
    return second.time - first.time < GAP_MS && first.author?.user === second.author?.user;
  }

  #report(segment: Bytes, revision: number, text: string): void {
    const range = keysUnder((kindPrefix("queues") + segment + "/") as Bytes);
    this.#emit({ kind: "queue", name: nameOfSegment(segment), text, revision, range });
  }
}
