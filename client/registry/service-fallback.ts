/**
 * Keeps an outage of the store from stopping calls. Without a current list, calls go to the instances that have kept working for this process
 * (same-program.ts). The store's next list is believed, except about instances that it has lost during that outage: whatever has cut off
 * this process has probably cut them off too.
 */
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Instance, type ServiceList, servicePrefix, statusesToPick } from "../../core/recipes/registry/services.ts";
import { within } from "../../core/recipes/scope.ts";
import type { Target } from "./balancer/targets.ts";
import { LostInstance, isCutOff, readHistory } from "./lost-instance.ts";
import { instanceUrl } from "./pick.ts";
import { type Call, ProgramEvidence } from "./same-program.ts";

/** By default, an instance is used for this long after a list has first lacked it. The time stands still while no list arrives. */
const LOST_MS_MAX = 300_000;
/** Only calls notice an outage. It is taken to include this much time before the first that does, and after the last. */
const UNNOTICED_MS_MAX = 15_000;
/** How long a selection is reused, so that the cost of a call does not depend on the number of instances. */
const SELECTION_MS = 1_000;
/** How long a call waits for the history: if it would otherwise fail, and if it has instances from an earlier review. */
const FIRST_REVIEW_MS = 3_000;
const LATER_REVIEW_MS = 1_000;
const REVIEW_BACKOFF_MS = 5_000;
/** How often a call looks whether the review of another call has ended. */
const REVIEW_POLL_MS = 10;
/** For each review, because Workers limit the subrequests of a request. Other instances follow with the next list. */
const LEASE_CHECKS_MAX = 32;

/** A list, and when its read began on the monotonic clock. */
export interface DatedList extends Pick<ServiceList, "instances" | "revision"> {
  readonly readAtMs: number;
}

interface Selection {
  readonly instances: readonly Instance[];
  readonly untilMs: number;
}

const hasUsableStatus = ({ status }: Instance): boolean => statusesToPick(undefined).includes(status);

/** The fallback of one service in one process. It keeps no client, promise or timer. */
export class ServiceFallback {
  readonly #name: string;
  /** Of the instances that have been called, by URL. */
  readonly #evidence = new Map<string, ProgramEvidence>();
  #list: DatedList = { instances: [], revision: 0, readAtMs: -Infinity };
  /** The time since that list for which this process has been without the store. */
  #outage: { readonly fromMs: number; readonly untilMs: number } | undefined;
  #lost: readonly LostInstance[] = [];
  readonly #selections = new Map<string, Selection>();
  /** How many lists there have been, and how many when the last complete review began. */
  #lists = 0;
  #listsAtReview = 0;
  #reviewingUntilMs = -Infinity;
  #noReviewUntilMs = -Infinity;
  #hasWarned = false;

  constructor(name: string) {
    this.#name = name;
  }

  /** Records the result of each attempt. */
  record({ url, instance }: Target, call: Call): void {
    if (!this.#evidence.has(url)) this.#evidence.set(url, new ProgramEvidence());
    this.#evidence.get(url)!.record(instance, call);
    // Not even one more call may follow, because it could reach the next program at the address.
    if (call.result === "refused" || call.result === "unreachable") this.#selections.clear();
  }

  /** Records that a call could not reach the store. @param maxAgeMs for how long the caller does not ask the store after a list */
  missedStore(nowMs: number, maxAgeMs: number): void {
    this.#outage = { fromMs: this.#outage?.fromMs ?? nowMs - maxAgeMs - UNNOTICED_MS_MAX, untilMs: nowMs + UNNOTICED_MS_MAX };
  }

  /** Records each list that is read. @returns the instances that can still get calls; undefined if they are the same as before */
  update(list: DatedList): readonly Instance[] | undefined {
    const previous = this.#list;
    // The lists do not tell when an instance has expired, so the outage must cover all the time between them.
    const wasCutOff = this.#outage !== undefined && this.#outage.fromMs <= previous.readAtMs && list.readAtMs <= this.#outage.untilMs;
    this.#outage = undefined;
    this.#list = list;
    this.#lists++;
    if (list.instances === previous.instances && this.#lost.length === 0) return undefined;
    const byId = new Map(list.instances.map((instance) => [instance.id, instance]));
    const urls = new Set(list.instances.map(instanceUrl));
    const mayBeLost = (instance: Instance, listedMs: number): boolean => {
      const listed = byId.get(instance.id);
      if (listed !== undefined && !isCutOff(listed)) return false;
      const url = instanceUrl(instance);
      const isReplaced = listed === undefined ? urls.has(url) : instanceUrl(listed) !== url;
      return !isReplaced && this.#isSameProgram(instance, listedMs, list.readAtMs);
    };
    const kept = this.#lost.filter((lost) => lost.state !== "excluded" && mayBeLost(lost.instance, lost.listedMs));
    const added = (wasCutOff ? previous.instances : [])
      .filter((instance) => mayBeLost(instance, previous.readAtMs) && hasUsableStatus(instance))
      .map((instance) => new LostInstance(instance, previous.revision, { listedMs: previous.readAtMs, missedMs: list.readAtMs }));
    this.#lost = [...kept, ...added];
    for (const lost of this.#lost) lost.listedRevision = byId.get(lost.instance.id)?.revision;
    this.#selections.clear();
    if (kept.length === 0) this.#hasWarned = false;
    for (const { url } of this.#lost) urls.add(url);
    for (const url of this.#evidence.keys()) if (!urls.has(url)) this.#evidence.delete(url);
    return [...list.instances, ...this.#lost.map(({ instance }) => instance)];
  }

  /**
   * The instances of the last list that may be used without the store.
   * @param needsEvidence whether each must have kept working. Otherwise only those are left out that answer like another program
   */
  unconfirmed(nowMs: number, needsEvidence: boolean): readonly Instance[] {
    const { instances, readAtMs } = this.#list;
    const isUsable = (instance: Instance): boolean => {
      const evidence = this.#evidence.get(instanceUrl(instance));
      if (evidence?.showsOtherProgram(instance, readAtMs)) return false;
      return !needsEvidence || evidence?.hasKeptWorking(instance, readAtMs, nowMs) === true;
    };
    return this.#select(`listed ${needsEvidence}`, nowMs, () => instances.filter(isUsable));
  }

  /**
   * The instances that the store has lost, and that have kept working. It asks the store at most once for each list.
   * @param limitMs for how long after they were last listed, if the caller has chosen that @throws the signal's reason
   */
  async lost(context: RecipeContext, limitMs: number | undefined, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    const { host } = context;
    const lists = this.#lists;
    const mayHaveAny = limitMs !== 0 && this.#lost.some((lost) => this.#isInTime(lost, limitMs, host.monotonicMs()));
    const isDue = (): boolean => mayHaveAny && this.#listsAtReview < lists && host.monotonicMs() >= this.#noReviewUntilMs;
    while (isDue()) {
      if (host.monotonicMs() < this.#reviewingUntilMs) await host.sleep(REVIEW_POLL_MS, signal);
      else await this.#review(context, signal);
    }
    const instances = this.knownLost(host.monotonicMs(), limitMs);
    if (instances.length > 0) this.#warn(host);
    return instances;
  }

  /** Like `lost`, without asking the store. */
  knownLost(nowMs: number, limitMs: number | undefined): readonly Instance[] {
    const isUsable = (lost: LostInstance): boolean =>
      lost.isConfirmed && this.#isInTime(lost, limitMs, nowMs) && this.#isSameProgram(lost.instance, lost.listedMs, nowMs);
    const choose = (): Instance[] => this.#lost.flatMap((lost) => (isUsable(lost) ? [lost.instance] : [])).filter(hasUsableStatus);
    return this.#select(`lost ${limitMs}`, nowMs, choose);
  }

  #select(key: string, nowMs: number, choose: () => readonly Instance[]): readonly Instance[] {
    const isCurrent = nowMs < (this.#selections.get(key)?.untilMs ?? -Infinity);
    if (!isCurrent) this.#selections.set(key, { instances: choose(), untilMs: nowMs + SELECTION_MS });
    return this.#selections.get(key)!.instances;
  }

  /** Finds out why instances are missing, and whether they have been removed since. */
  async #review(context: RecipeContext, caller: AbortSignal | undefined): Promise<void> {
    const { host } = context;
    const lists = this.#lists;
    const instances = this.#lost;
    const timeoutMs = instances.some((lost) => lost.isConfirmed) ? LATER_REVIEW_MS : FIRST_REVIEW_MS;
    this.#reviewingUntilMs = host.monotonicMs() + timeoutMs + REVIEW_POLL_MS;
    try {
      await within(host, [caller], timeoutMs, async (signal) => {
        await readHistory(context, instances, { prefix: servicePrefix(this.#name), revision: this.#list.revision, signal });
        const deleted = instances.filter((lost) => lost.state === "deleted").slice(0, LEASE_CHECKS_MAX);
        await Promise.all(deleted.map((lost) => lost.checkLease(context, signal)));
      });
      this.#listsAtReview = lists;
    } catch {
      caller?.throwIfAborted();
      // What is not confirmed stays unused. The reads of the list report an outage or a refused token.
      this.#noReviewUntilMs = host.monotonicMs() + REVIEW_BACKOFF_MS;
    } finally {
      this.#reviewingUntilMs = -Infinity;
      this.#selections.clear();
    }
  }

  #isInTime({ listedMs, missedMs }: LostInstance, limitMs: number | undefined, nowMs: number): boolean {
    return limitMs === undefined ? this.#list.readAtMs - missedMs < LOST_MS_MAX : nowMs - listedMs < limitMs;
  }

  /** For a lost instance, any doubt is enough: giving it up is no worse than having no fallback. */
  #isSameProgram(instance: Instance, listedMs: number, nowMs: number): boolean {
    const evidence = this.#evidence.get(instanceUrl(instance));
    return evidence?.hasKeptWorking(instance, listedMs, nowMs) === true && !evidence.hasOnlyClientErrors(listedMs);
  }

  #warn(host: Host): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    host.log?.(
      "warn",
      `the store has lost instances of the service ${JSON.stringify(this.#name)}: they get calls for a limited time, while no others respond`,
    );
  }
}
