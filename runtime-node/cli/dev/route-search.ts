/**
 * Asks guessed addresses whether they serve jobs. That takes a POST, because most frameworks pass no other method to `jobs.fetch`. An app
 * can have its own route at such an address, so a POST that may have reached one is not repeated.
 */
import { type JobsRoute, RouteError, describeRoute } from "../commands/auth/jobs-route.ts";

/** No handler has run. */
const UNROUTED = [404, 405];
/** A development server answers with these while it reloads. */
const RELOADING = [502, 503, 504];
/** Limits the requests to a route that fails in the same way as a reload, for example by ending its process. */
const ATTEMPTS_MAX = 3;
const GET_MS = 10_000;

/** The answer of a jobs route. */
export type Description = Awaited<ReturnType<typeof describeRoute>>;

/** A POST that something other than `jobs.fetch` may have handled. */
interface Miss {
  readonly error: RouteError;
  readonly attempts: number;
  /** Set if the cause may be temporary, such as a build error or a login: whether the status of a GET shows that it is gone. */
  readonly isResolved: ((status: number) => boolean) | undefined;
}

/** Remembers what each address has answered. */
export class RouteSearch {
  /** By port and path, because a server often listens on both loopback addresses. */
  readonly #misses = new Map<string, Miss>();
  /** Addresses at which `jobs.fetch` has answered. Their failures are those of the jobs route, so they are asked again. */
  readonly #confirmed = new Set<string>();
  readonly #isGuessed: boolean;

  /** @param isGuessed false if the user has given the address. Only a success without jobs then shows that it is another route */
  constructor(isGuessed: boolean) {
    this.#isGuessed = isGuessed;
  }

  /** Like `describeRoute`, but throws the earlier error if the request must not be repeated. @throws RouteError */
  async describe(route: JobsRoute): Promise<Description> {
    const { port, pathname } = new URL(route.url);
    const key = port + pathname;
    const miss = this.#misses.get(key);
    if (miss !== undefined) {
      const status = miss.isResolved && (await statusOfGet(route));
      if (status === undefined || !miss.isResolved?.(status)) throw miss.error;
      this.#misses.delete(key);
    }
    try {
      const description = await describeRoute(route);
      this.#confirmed.add(key);
      return description;
    } catch (error) {
      if (!(error instanceof RouteError) || (error.kind !== "notJobs" && error.kind !== "unreachable")) throw error;
      const isExpectedHere = !this.#isGuessed || this.#confirmed.has(key);
      if (isOneOf(error.status, UNROUTED) || (isExpectedHere && !isSuccess(error.status))) throw error;
      this.#confirmed.delete(key);
      const next = await classifyMiss(route, error, (miss?.attempts ?? 0) + 1, this.#isGuessed);
      this.#misses.set(key, next);
      throw next.error;
    }
  }
}

async function classifyMiss(route: JobsRoute, error: RouteError, attempts: number, isGuessed: boolean): Promise<Miss> {
  const { kind, status } = error;
  // At a given address, a success may come from a catch-all page, until the route is added.
  if (attempts < ATTEMPTS_MAX && !(isGuessed && isSuccess(status))) {
    if (status === undefined || RELOADING.includes(status)) return { error, attempts, isResolved: (now) => !RELOADING.includes(now) };
    // A build error or a login affects every method.
    if ((await statusOfGet(route)) === status) return { error, attempts, isResolved: (now) => now !== status };
  }
  const answer = status === undefined ? "did not answer" : `answered HTTP ${status}`;
  const message = `${route.url} ${answer}, so it counts as another route of the app until quorate dev restarts`;
  return { error: new RouteError(kind, message, status), attempts, isResolved: undefined };
}

const isOneOf = (status: number | undefined, statuses: readonly number[]): boolean => status !== undefined && statuses.includes(status);
const isSuccess = (status: number | undefined): boolean => status !== undefined && status < 300;

/** @returns undefined if there is no response */
async function statusOfGet({ url, signal }: JobsRoute): Promise<number | undefined> {
  try {
    const response = await fetch(url, {
      redirect: "manual",
      signal: AbortSignal.any([AbortSignal.timeout(GET_MS), ...(signal ? [signal] : [])]),
    });
    await response.body?.cancel();
    return response.status;
  } catch {
    return undefined;
  }
}
