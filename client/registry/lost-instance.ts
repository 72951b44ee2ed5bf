/**
 * Tells an instance that the store has lost from one that was taken out of traffic on purpose. A list looks the same in both cases, so
 * the answer comes from the history of the service's keys.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { isReason } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Followed, byRevision } from "../../core/recipes/follow.ts";
import { nameOfSegment } from "../../core/recipes/names.ts";
import { leaverIn } from "../../core/recipes/registry/read-registry.ts";
import { ALL_EXPIRED, type Entry, entryIn } from "../../core/recipes/registry/registry.ts";
import { type Instance, instanceOf } from "../../core/recipes/registry/services.ts";
import { keysUnder } from "../../core/recipes/requests.ts";
import { openScope } from "../../core/recipes/scope.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { instanceUrl } from "./pick.ts";

const NO_LEASE: LeaseId = "0";
/** Results of a health check that the store's own network can cause, unlike a status or a refused connection. */
const NOT_REACHED = /^no answer within|ENETUNREACH|EHOSTUNREACH|EAI_AGAIN/;

/** Whether an instance is `critical` with a health check that does not reach it. */
export function isCutOff({ status, checked }: Instance): boolean {
  return status === "critical" && NOT_REACHED.test(checked?.output ?? "");
}

/**
 * - `listed`: its key exists, as far as its history is known. This is the first state.
 * - `deleted`: its key is gone, for a reason that is not known yet.
 * - `expired`: its key is gone, and so is its lease.
 * - `excluded`: it was removed or replaced, or may have been. It gets no more calls.
 */
type State = "listed" | "deleted" | "expired" | "excluded";

/** `put` and `delete` are changes of its key. `removal` is any sign that it was taken out on purpose, or a doubt about that. */
type InstanceEvent = "put" | "delete" | "leaseEnded" | "removal";

/** The next state after each event. One that is not named changes nothing. */
const TRANSITIONS: Readonly<Record<State, Partial<Record<InstanceEvent, State>>>> = {
  listed: { delete: "deleted", removal: "excluded" },
  deleted: { put: "listed", leaseEnded: "expired", removal: "excluded" },
  expired: { put: "listed", delete: "deleted", removal: "excluded" },
  excluded: {},
};

/** An instance that was usable, and is now missing from the list or cut off. */
export class LostInstance {
  readonly url: string;
  /** When it was last listed as usable, on the monotonic clock. */
  readonly listedMs: number;
  /** When a list first showed it otherwise. */
  readonly missedMs: number;
  /** Its latest known fields, without the result of a check that has not reached it. */
  instance: Instance;
  /** Its history is known up to this revision. */
  revision: number;
  /** Its revision in the current list; undefined if it is missing there. */
  listedRevision: number | undefined;
  #state: State = "listed";
  #lease = NO_LEASE;

  constructor(instance: Instance, revision: number, { listedMs, missedMs }: Pick<LostInstance, "listedMs" | "missedMs">) {
    this.url = instanceUrl(instance);
    this.instance = instance;
    this.revision = revision;
    this.listedMs = listedMs;
    this.missedMs = missedMs;
  }

  get state(): State {
    return this.#state;
  }

  /** Whether the known history leads to what the current list shows. */
  get isExplained(): boolean {
    if (this.#state === "excluded") return true;
    if (this.listedRevision === undefined) return this.#state !== "listed";
    return this.instance.revision >= this.listedRevision;
  }

  /** Whether nobody has removed or replaced it. Its status and weight still apply. */
  get isConfirmed(): boolean {
    return this.isExplained && (this.#state === "listed" || this.#state === "expired");
  }

  exclude(): void {
    this.#apply("removal");
  }

  /** Records a write or a deletion of its key. @param entry the new value, or the deleted one */
  changed(type: "put" | "delete", entry: Entry | undefined): void {
    if (this.#state === "excluded") return;
    const stored = entry && instanceOf(entry);
    if (entry === undefined || stored === undefined) return this.#apply("removal");
    const isReplaced = instanceUrl(stored) !== this.url;
    // Programs that write plain keys leave by revoking their lease, which looks like its expiry.
    const isPlainKey = entry.value["owner"] === undefined || entry.lease === NO_LEASE;
    if (isReplaced || isPlainKey) return this.#apply("removal");
    this.instance = isCutOff(stored) ? instanceOf({ ...entry, value: { ...entry.value, checked: undefined } })! : stored;
    this.#lease = entry.lease;
    this.#apply(type);
  }

  /** A key that is gone while its lease continues has not expired. It was deleted, as a plain write can do. */
  async checkLease({ store }: RecipeContext, signal: AbortSignal): Promise<void> {
    try {
      await store.remaining(this.#lease, { signal });
      this.#apply("removal");
    } catch (error) {
      if (isReason(error, "leaseNotFound")) this.#apply("leaseEnded");
      else if (isReason(error, "permissionDenied")) this.#apply("removal");
      else throw error;
    }
  }

  #apply(event: InstanceEvent): void {
    this.#state = TRANSITIONS[this.#state][event] ?? this.#state;
  }
}

/** The history to read. */
export interface HistoryRequest {
  readonly prefix: Bytes;
  /** Of the current list. */
  readonly revision: number;
  readonly signal: AbortSignal;
}

/** Brings instances up to a revision. @throws the signal's reason, or the store's refusal */
export async function readHistory(context: RecipeContext, instances: readonly LostInstance[], request: HistoryRequest): Promise<void> {
  for (;;) {
    const behind = instances.filter((lost) => lost.state !== "excluded" && lost.revision < request.revision);
    if (behind.length === 0) return;
    const startRevision = Math.min(...behind.map(({ revision }) => revision)) + 1;
    let reached = request.revision;
    try {
      await replay(context, behind, startRevision, request);
    } catch (error) {
      if (!isReason(error, "compacted")) throw error;
      // The next round continues at the compaction. A change before it that is still unexplained may have been a removal.
      reached = Math.max(startRevision, Number(error.details["compactRevision"] ?? request.revision));
      for (const lost of behind) if (lost.revision < reached && !lost.isExplained) lost.exclude();
    }
    for (const lost of behind) lost.revision = Math.max(lost.revision, reached);
  }
}

async function replay(
  { host, store }: RecipeContext,
  instances: readonly LostInstance[],
  startRevision: number,
  { prefix, revision, signal }: HistoryRequest,
): Promise<void> {
  const apply = changeApplier(prefix, instances);
  const scope = openScope(host, [signal]);
  // If the last revisions belong to other keys, no batch reaches the list's revision.
  let isFollowing = false;
  const isCaughtUp = (): boolean => isFollowing && instances.every((lost) => lost.isExplained);
  const onFollowing = (isNowFollowing: boolean): void => {
    isFollowing = isNowFollowing;
    if (isCaughtUp()) scope.close();
  };
  try {
    for await (const batch of store.watch({ ...keysUnder(prefix), startRevision, prevKv: true, signal: scope.signal, onFollowing })) {
      for (const changes of byRevision(batch.events)) apply(changes);
      if (batch.revision >= revision || isCaughtUp()) return;
    }
    signal.throwIfAborted();
  } finally {
    scope.close();
  }
}

const hasNoKey = ({ state }: LostInstance): boolean => state === "deleted" || state === "expired";

/** Returns a function that passes the changes of one revision to the instances that they concern. */
function changeApplier(prefix: Bytes, instances: readonly LostInstance[]): (changes: Followed) => void {
  const byId = new Map(instances.map((lost) => [lost.instance.id, lost]));
  const byUrl = new Map(instances.map((lost) => [lost.url, lost]));
  return ({ revision, events }) => {
    const leaver = leaverIn(prefix, events);
    const isNewTo = (lost: LostInstance | undefined): lost is LostInstance => lost !== undefined && lost.revision < revision;
    // An instance that has expired has no key left to delete, so only the marker shows its removal.
    if (leaver === ALL_EXPIRED) {
      for (const lost of instances) if (hasNoKey(lost) && isNewTo(lost)) lost.exclude();
    } else if (leaver) {
      const lost = byId.get(nameOfSegment(leaver));
      if (isNewTo(lost)) lost.exclude();
    }
    for (const { type, kv, prev } of events) {
      const segment = kv.key.slice(prefix.length);
      const stored = type === "put" ? kv : prev;
      const entry = stored ? entryIn(prefix, stored) : undefined;
      const written = type === "put" && entry ? instanceOf(entry) : undefined;
      const withId = byId.get(nameOfSegment(segment));
      const withUrl = written && byUrl.get(instanceUrl(written));
      if (isNewTo(withUrl) && withUrl !== withId) withUrl.exclude(); // another ID has its address now
      if (!isNewTo(withId)) continue;
      withId.revision = revision;
      withId.changed(type, entry);
    }
  };
}
