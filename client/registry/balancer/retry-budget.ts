/**
 * Keeps retries from multiplying an overload. Unlike Envoy's budget, it limits only the retries that do not help: when an instance crashes,
 * all reads that were open there can be repeated at once.
 */

/** Useless retries may be this part of the recent requests, plus a few for a service with little traffic. */
const WASTED_PART_MAX = 0.2;
const WASTED_MIN = 5;
const HALF_LIFE_MS = 5_000;
/** Routes with a budget of their own. */
const ROUTES_MAX = 64;
const ROUTE_LENGTH_MAX = 128;

/** Times are on the monotonic clock. */
export class RetryBudget {
  readonly #wastedMin: number;
  /** What recent requests have earned, minus what retries have used. */
  #balance = 0;
  #updatedMs = -Infinity;

  constructor(wastedMin = WASTED_MIN) {
    this.#wastedMin = wastedMin;
  }

  /** Records a new request. */
  earn(nowMs: number): void {
    this.#add(WASTED_PART_MAX, nowMs);
  }

  /** Records a retry that has not helped, or may not. */
  spend(nowMs: number): void {
    this.#add(-1, nowMs);
  }

  /** Undoes `spend` for a retry that has helped. */
  refund(nowMs: number): void {
    this.#add(1, nowMs);
  }

  /** Whether there may be another retry. */
  allows(nowMs: number): boolean {
    this.#add(0, nowMs);
    return this.#balance + this.#wastedMin >= 1;
  }

  #add(amount: number, nowMs: number): void {
    this.#balance = this.#balance * 0.5 ** ((nowMs - this.#updatedMs) / HALF_LIFE_MS) + amount;
    this.#updatedMs = nowMs;
  }
}

/** The budgets of one service. They are separate so that a failing or slow route does not use up the retries for a broken instance. */
export class RetryBudgets {
  readonly connection = new RetryBudget();
  readonly timeout = new RetryBudget();
  readonly #status = new RetryBudget(2 * WASTED_MIN);
  /** For the routes that have had an error status most recently. */
  readonly #routes = new Map<string, RetryBudget>();

  /** Records a new request. */
  earn(path: string, nowMs: number): void {
    for (const budget of [this.connection, this.timeout, this.#status]) budget.earn(nowMs);
    if (this.#routes.size > 0) this.#routes.get(routeOf(path))?.earn(nowMs);
  }

  /** The budgets that a retry after an error status needs. */
  forStatus(path: string): readonly RetryBudget[] {
    const route = routeOf(path);
    const budget = this.#routes.get(route) ?? new RetryBudget();
    this.#routes.delete(route);
    this.#routes.set(route, budget);
    if (this.#routes.size > ROUTES_MAX) this.#routes.delete(this.#routes.keys().next().value!);
    return [budget, this.#status];
  }
}

/** Leaves out the segments with a digit, which are probably IDs. */
function routeOf(path: string): string {
  const segments = path.slice(0, ROUTE_LENGTH_MAX).split("/");
  return segments.map((segment) => (/\d/.test(segment) ? "" : segment)).join("/");
}
