/** What the users of recipes must know after their keys were written from a backup, with new revisions. */
import { type Bytes, fromUint8Array } from "../../core/bytes/bytes.ts";
import { nameOfSegment } from "../../core/recipes/names.ts";
import { objectIn } from "../../core/recipes/stored.ts";
import type { Content } from "../../core/store/mvcc/version.ts";

/** Each pattern captures the name. */
const CONSEQUENCES: readonly (readonly [keys: RegExp, notice: string])[] = [
  [/^\/quorate\/(?:locks|elections|sem|rw)\/([^/]+)\/(?!limit$|admitted$)/, "holders have new fencing tokens, and their old guards fail"],
  [/^\/quorate\/sem\/([^/]+)\/admitted$/, "holders that exceed the lowered limit of a semaphore wait again"],
  [/^\/quorate\/queues\/([^/]+)\/f\//, "messages in flight cannot be acknowledged, and are delivered again after their deadline"],
  [/^\/quorate\/topics\/([^/]+)\/retention$/, "consumers of topics may be told of a gap although no event is missing"],
  [/^\/quorate\/subscriptions\/([^/]+)$/, "subscriptions get a reset for unreported changes, and may report restored keys as changes"],
  [/^\/quorate\/publications\/([^/]+)\//, "configurations cannot be rolled back to their earlier publications"],
  [/^\/quorate\/counters\/([^/]+)/, "counters have their earlier values, so a sequence repeats the numbers that it gave out since"],
];

const JOBS: readonly (readonly [keys: RegExp, kind: string])[] = [
  [/^\/quorate\/schedules\/([^/]+)$/, "schedule"],
  [/^\/quorate\/queues\/([^/]+)\/target$/, "push target"],
  [/^\/quorate\/subscriptions\/([^/]+)$/, "subscription"],
];

/** Names in one notice about consequences. Jobs are all named, because each must be saved again. */
const NAMES_MAX = 10;

/** Collects notices from keys. */
export class RecipeNotices {
  readonly #names = new Map<string, Set<string>>();
  readonly #jobs: string[] = [];

  /** @param isWritten false if the store has the key already */
  see(key: Bytes, value: Content, isWritten: boolean): void {
    if (!key.startsWith("/quorate/")) return;
    for (const [keys, notice] of isWritten ? CONSEQUENCES : []) {
      const name = keys.exec(key)?.[1];
      if (name !== undefined) this.#names.set(notice, (this.#names.get(notice) ?? new Set<string>()).add(name));
    }
    for (const [keys, kind] of JOBS) {
      const name = keys.exec(key)?.[1];
      if (name === undefined) continue;
      const token = objectIn(typeof value === "string" ? value : fromUint8Array(value))?.["token"];
      if (typeof token === "object" && token !== null && "id" in token) this.#jobs.push(`${kind} ${quoted(name)}`);
    }
  }

  /** @param isNew whether the store is known to have another signing key than that of the backup */
  lines(isNew: boolean): string[] {
    const lines = [...this.#names].map(([notice, names]) => {
      const more = names.size > NAMES_MAX ? ` and ${names.size - NAMES_MAX} more` : "";
      return `${notice}: ${[...names].slice(0, NAMES_MAX).map(quoted).join(", ")}${more}`;
    });
    if (this.#jobs.length === 0) return lines;
    const when = isNew ? "" : "if this is not the store that issued their tokens, or it was deleted since, ";
    return [...lines, `Warning: ${when}these do not run until you save them again with a new token: ${this.#jobs.join(", ")}`];
  }
}

const quoted = (segment: string): string => JSON.stringify(nameOfSegment(segment));
