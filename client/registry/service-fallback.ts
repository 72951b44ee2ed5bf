/**
 * Keeps trouble with the store from stopping calls. If the list is too old, or has no usable instance, calls go to the instances that have
 * kept responding to this process, unless those were taken out of traffic on purpose.
 */
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Instance, type ServiceList, servicePrefix, statusesToPick } from "../../core/recipes/registry/services.ts";
import { within } from "../../core/recipes/scope.ts";
import type { Balancer } from "./balancer/balancer.ts";
import { LostInstance, isCutOff, readHistory } from "./lost-instance.ts";
import { instanceUrl } from "./pick.ts";

/** After this long without a successful response, an address may belong to another program. */
const RESPONDED_MS_MAX = 300_000;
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
  readonly #balancer: Balancer;
  #list: DatedList = { instances: [], revision: 0, readAtMs: -Infinity };
  #lost: readonly LostInstance[] = [];
  #responding: Selection | undefined;
  /** By the caller's time limit. */
  readonly #confirmed = new Map<number, Selection>();
  /** How many lists there have been, and how many when the last complete review began. */
  #lists = 0;
  #listsAtReview = 0;
  #reviewingUntilMs = -Infinity;
  #noReviewUntilMs = -Infinity;
  #hasWarned = false;

  constructor(name: string, balancer: Balancer) {
    this.#name = name;
    this.#balancer = balancer;
  }

  /** Records each list that is read, and lets the balancer forget the instances that can get no more calls. */
  update(list: DatedList): void {
    const previous = this.#list;
    this.#list = list;
    this.#lists++;
    if (list.instances === previous.instances && this.#lost.length === 0) return;
    const byId = new Map(list.instances.map((instance) => [instance.id, instance]));
    const urls = new Set(list.instances.map(instanceUrl));
    const mayBeLost = (instance: Instance): boolean => {
      const listed = byId.get(instance.id);
      if (listed !== undefined && !isCutOff(listed)) return false;
      const url = instanceUrl(instance);
      const isReplaced = listed === undefined ? urls.has(url) : instanceUrl(listed) !== url;
      return !isReplaced && this.#hasResponded(url, list.readAtMs);
    };
    const kept = this.#lost.filter((lost) => !lost.isExcluded && mayBeLost(lost.instance));
    const added = previous.instances
      .filter((instance) => mayBeLost(instance) && hasUsableStatus(instance))
      .map((instance) => new LostInstance(instance, previous.revision, previous.readAtMs));
    this.#lost = [...kept, ...added];
    for (const lost of this.#lost) lost.listedRevision = byId.get(lost.instance.id)?.revision;
    this.#responding = undefined;
    this.#confirmed.clear();
    if (kept.length === 0) this.#hasWarned = false;
    this.#balancer.keepOnly([...list.instances, ...this.#lost.map(({ instance }) => instance)]);
  }

  /** The instances of the last list that have kept responding. */
  responding(nowMs: number): readonly Instance[] {
    if (this.#responding === undefined || nowMs >= this.#responding.untilMs) {
      const instances = this.#list.instances.filter((instance) => this.#keepsResponding(instanceUrl(instance), nowMs));
      this.#responding = { instances, untilMs: nowMs + SELECTION_MS };
    }
    return this.#responding.instances;
  }

  /**
   * The instances that the store has lost, and that have kept responding. It asks the store at most once for each list.
   * @param limitMs for how long after they were last listed @throws the signal's reason
   */
  async lost(context: RecipeContext, limitMs: number, signal: AbortSignal | undefined): Promise<readonly Instance[]> {
    const { host } = context;
    const lists = this.#lists;
    const mayHaveAny = limitMs > 0 && this.#lost.length > 0;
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
  knownLost(nowMs: number, limitMs: number): readonly Instance[] {
    const selection = this.#confirmed.get(limitMs);
    if (selection !== undefined && nowMs < selection.untilMs) return selection.instances;
    const endOf = ({ listedMs }: LostInstance): number => listedMs + limitMs;
    const confirmed = this.#lost.filter((lost) => lost.isConfirmed && nowMs < endOf(lost) && this.#keepsResponding(lost.url, nowMs));
    const instances = confirmed.map(({ instance }) => instance).filter(hasUsableStatus);
    this.#confirmed.set(limitMs, { instances, untilMs: Math.min(nowMs + SELECTION_MS, ...confirmed.map(endOf)) });
    return instances;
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
        const deleted = instances.filter((lost) => lost.needsLeaseCheck).slice(0, LEASE_CHECKS_MAX);
        await Promise.all(deleted.map((lost) => lost.checkLease(context, signal)));
      });
      this.#listsAtReview = lists;
    } catch {
      caller?.throwIfAborted();
      // What is not confirmed stays unused. The reads of the list report an outage or a refused token.
      this.#noReviewUntilMs = host.monotonicMs() + REVIEW_BACKOFF_MS;
    } finally {
      this.#reviewingUntilMs = -Infinity;
      this.#confirmed.clear();
    }
  }

  #hasResponded(url: string, nowMs: number): boolean {
    return nowMs - this.#balancer.respondedMs({ url }) < RESPONDED_MS_MAX;
  }

  #keepsResponding(url: string, nowMs: number): boolean {
    return this.#hasResponded(url, nowMs) && !this.#balancer.hasStoppedResponding({ url }, nowMs);
  }

  #warn(host: Host): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    host.log?.(
      "warn",
      `the store has lost instances of the service ${JSON.stringify(this.#name)}: they get calls while they respond and no others do`,
    );
  }
}
