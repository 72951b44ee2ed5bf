/** Syncs the jobs of one app, and never replaces them with those of another. */
import { RouteError, syncRoute } from "../commands/auth/jobs-route.ts";
import { type Description, RouteSearch } from "./route-search.ts";

/** A server that does not answer must not delay the syncs of the app for long. */
const OTHER_APP_MS = 15_000;

/** Options of `RouteSync`. */
export interface RouteSyncOptions {
  /** Where the route may be. */
  readonly addresses: readonly URL[];
  /** Whether the addresses are guesses, at which there may be other routes and other apps. */
  readonly isGuessed: boolean;
  /** The address that serves each set of jobs, by its name. All routes share it. */
  readonly owners: Map<string, string>;
  readonly secret: string;
  readonly log: (line: string) => void;
  readonly signal: AbortSignal;
}

/** The state of one `--url`, or of the search that replaces it. */
export class RouteSync {
  readonly #options: RouteSyncOptions;
  readonly #search: RouteSearch;
  #found: URL | undefined;
  /** The address and version of the last successful sync. */
  #synced: string | undefined;
  /** Since the last successful sync, so that a lasting problem is printed once. */
  readonly #reported = new Set<string>();
  /** Ports of other apps with jobs. They must not take over while the first app restarts. */
  readonly #otherApps = new Set<string>();
  /** Addresses on other ports that have no jobs for this store. They are asked again only after their port has been closed. */
  #withoutJobs: URL[] = [];

  constructor(options: RouteSyncOptions) {
    this.#options = options;
    this.#search = new RouteSearch(options.isGuessed);
  }

  /** Syncs the route if it has changed. @param open the addresses whose port is open */
  async check(open: readonly URL[], reportsAbsence: boolean): Promise<void> {
    this.#withoutJobs = this.#withoutJobs.filter((address) => open.includes(address));
    const errors: RouteError[] = [];
    for (const address of this.#candidates(open)) {
      try {
        await this.#sync(address);
        return await this.#reportOtherApps(address, open);
      } catch (error) {
        errors.push(this.#asRouteError(error));
      }
    }
    const failure = errors.find(({ kind }) => kind === "failed");
    if (failure !== undefined) return this.#report(`! ${failure.message}`);
    if (!reportsAbsence) return;
    const closest = errors.find(({ status }) => status !== 404) ?? errors[0];
    const advice = this.#options.isGuessed ? "If it is elsewhere, pass its address with --url" : "Check --url";
    this.#report(`! Waiting for the jobs route (${closest?.message ?? "no app is listening"}). ${advice}`);
  }

  /** While the app's port is open, no other is tried. The last address of the route comes first, even from an earlier session. */
  #candidates(open: readonly URL[]): URL[] {
    const found = this.#found;
    if (found !== undefined && open.includes(found)) return [found, ...open.filter((one) => one !== found && one.origin === found.origin)];
    const known = new Set(this.#options.owners.values());
    return open.filter(({ port }) => !this.#otherApps.has(port)).toSorted((a, b) => Number(known.has(b.href)) - Number(known.has(a.href)));
  }

  async #sync(address: URL): Promise<void> {
    const { secret, signal, log } = this.#options;
    const route = { url: address.href, secret, signal };
    const described = await this.#search.describe(route);
    this.#found = address;
    if (!this.#claim(described, address)) return;
    if (this.#synced === `${route.url} ${described.version}`) return;
    this.#synced = undefined; // a sync that fails may have changed some jobs
    // The app may have another port at each start, and no other app has this set.
    const { version, problem } = await syncRoute(route, { move: true, log: (line) => this.#report(line) });
    if (problem !== undefined) return;
    this.#synced = `${route.url} ${version}`;
    this.#reported.clear();
    log(`Jobs: ${route.url}`);
  }

  /** Takes the name of a set, and gives up any earlier one. @returns false if the route of another `--url` has it */
  #claim({ name }: Description, address: URL): boolean {
    const { owners, addresses } = this.#options;
    for (const [owned, url] of owners) if (addresses.some(({ href }) => href === url)) owners.delete(owned);
    const owner = owners.get(name);
    if (owner === undefined) {
      owners.set(name, address.href);
      return true;
    }
    this.#synced = undefined;
    this.#report(
      `! ${address.href} is not synced, because the set "${name}" runs at ${owner}, which also gets the jobs that this app enqueues. A second set of jobs needs its own name in defineJobs`,
    );
    return false;
  }

  async #reportOtherApps(found: URL, open: readonly URL[]): Promise<void> {
    const { secret, signal, log, owners } = this.#options;
    if (!this.#options.isGuessed) return;
    for (const address of open) {
      if (address.port === found.port || this.#otherApps.has(address.port) || this.#withoutJobs.includes(address)) continue;
      try {
        const limit = AbortSignal.any([signal, AbortSignal.timeout(OTHER_APP_MS)]);
        const { name } = await this.#search.describe({ url: address.href, secret, signal: limit });
        this.#otherApps.add(address.port);
        const rename = owners.has(name) ? ", and give each set of jobs its own name in defineJobs" : "";
        log(`! ${address.href} also serves jobs, and is not synced. For two apps, pass --url for each${rename}`);
      } catch (error) {
        const { kind, status } = this.#asRouteError(error);
        if (kind === "refused" || status === 404 || status === 405) this.#withoutJobs.push(address);
      }
    }
  }

  /** @throws the error if it must end `quorate dev` */
  #asRouteError(error: unknown): RouteError {
    if (!(error instanceof RouteError) || this.#options.signal.aborted) throw error;
    return error;
  }

  #report(line: string): void {
    if (!this.#reported.has(line)) this.#options.log(line);
    this.#reported.add(line);
  }
}
