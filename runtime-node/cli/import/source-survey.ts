/** What an import finds out about its source before it writes anything, and tells the user. */
import { destinationIn, isJob } from "../../../core/leader/restored-jobs.ts";
import { SUBSCRIPTIONS, type Subscription, subscriptionIn } from "../../../core/recipes/push/subscription.ts";
import { bytesOf } from "../output/printer.ts";
import { printError } from "../../visible-text.ts";
import { numberIn } from "../../import/numbered-keys.ts";
import { numberedKeyOf } from "../../import/ordered-keys.ts";
import { type OrderedPair, needsOrder } from "./put-entries.ts";
import { RecipeNotices } from "../../import/recipe-notices.ts";

/** The keys of semaphores and read-write locks. `RecipeNotices` says what happens to their holders. */
const UNREPORTED_ORDER = /^\/quorate\/(?:sem|rw)\//;

/** Counts the entries of a source. */
export class SourceSurvey {
  /** The number of keys. */
  count = 0;
  /** The number of keys that have a content type. */
  typedKeys = 0;
  /** The highest `numberIn` of the keys that keep their numbers. */
  highestNumber = 0;
  /** Whether a key is a schedule, a subscription, a push target or has a health check. */
  hasJobs = false;
  /** What the imported push targets and health checks call. */
  readonly destinations = new Set<string>();
  /** The imported subscriptions. */
  readonly subscriptions: Subscription[] = [];
  readonly #keepsNames: boolean;
  #leasedKeys = 0;
  #unorderedKeys = 0;
  /** The number of skipped entries, by kind. */
  readonly #skipped = new Map<string, number>();
  readonly #notices = new RecipeNotices();

  /** @param options.keepsNames false if the keys get a prefix, so that those of recipes have no effect */
  constructor({ keepsNames }: { readonly keepsNames: boolean }) {
    this.#keepsNames = keepsNames;
  }

  /** Counts a key that will be imported. */
  add(pair: OrderedPair): void {
    const key = bytesOf(pair.key);
    this.count++;
    if (pair.contentType !== undefined) this.typedKeys++;
    if (pair.lease !== undefined) this.#leasedKeys++;
    const isRenumbered = pair.lease !== undefined && numberedKeyOf(key, pair.lease.id) !== undefined;
    if (!isRenumbered) this.highestNumber = Math.max(this.highestNumber, numberIn(pair.key));
    const lacksOrder = pair.created === undefined && needsOrder(pair);
    if (lacksOrder && !UNREPORTED_ORDER.test(key)) this.#unorderedKeys++;

    if (!this.#keepsNames || !key.startsWith("/quorate/")) return;
    const value = bytesOf(pair.value);
    this.#notices.see(key, value, true);
    this.hasJobs ||= isJob(key, value);
    const destination = destinationIn(key, value);
    if (destination !== undefined) this.destinations.add(destination);
    const subscription = key.startsWith(SUBSCRIPTIONS.key) ? subscriptionIn({ key, value, modRevision: 0 }) : undefined;
    if (subscription !== undefined) this.subscriptions.push(subscription);
  }

  /** Counts entries that will not be imported. */
  skip(kind: string, count: number): void {
    if (count > 0) this.#skipped.set(kind, (this.#skipped.get(kind) ?? 0) + count);
  }

  /** Writes the findings to standard error. */
  print(): void {
    const [leased, unordered] = [this.#leasedKeys, this.#unorderedKeys];
    if (leased > 0) console.error(`keys with a lease, which will be deleted unless a client renews it (--no-leases keeps them): ${leased}`);
    if (unordered > 0)
      console.error(`keys of locks, elections and groups whose order is not known, so that a waiter may become the holder: ${unordered}`);
    for (const line of this.#notices.lines(false)) printError(line);
    const skipped = Array.from(this.#skipped, ([kind, count]) => `${kind} (${count})`);
    if (skipped.length > 0) console.error(`skipped: ${skipped.join(", ")}`);
  }
}
