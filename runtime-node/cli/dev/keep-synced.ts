/** Finds the jobs route of a local app, and syncs it whenever its definitions change. */
import { setTimeout as sleep } from "node:timers/promises";
import { RouteError, describeRoute, syncRoute } from "../commands/auth/jobs-route.ts";
import { filterListening } from "./route-addresses.ts";
import { sourceVersion } from "./source-version.ts";

const TICK_MS = 1_000;
/**
 * Development servers log every request, so the route is asked only at these ticks after a change of the sources or the open ports. It
 * takes several, because the app needs an unknown time to reload.
 */
const CHECK_TICKS = [0, 1, 3, 10, 20];
/** For changes that were not detected, such as in another package of a monorepo. */
const IDLE_TICKS = 60;
/** Before this tick, the app may still be starting. */
const REPORT_TICK = 10;

/** Options of `keepSynced`. */
export interface SyncedRoute {
  /** Where the route may be. */
  readonly addresses: readonly URL[];
  readonly secret: string;
  readonly log: (line: string) => void;
  /** Called while the app is listening, once a sync has been tried. */
  readonly onListening: () => void;
  readonly signal: AbortSignal;
}

/** Runs until the signal aborts, and then rejects. */
export async function keepSynced(options: SyncedRoute): Promise<never> {
  const route = new RouteSync(options);
  let previous: string | undefined;
  for (let tick = 0; ; tick++) {
    const open = await route.openAddresses();
    const current = `${open.join()} ${await sourceVersion(".")}`;
    if (current !== previous) tick = 0;
    previous = current;
    if (CHECK_TICKS.includes(tick) || tick % IDLE_TICKS === 0) await route.check(open, tick >= REPORT_TICK);
    if (open.length > 0) options.onListening();
    await sleep(TICK_MS, undefined, { signal: options.signal });
  }
}

class RouteSync {
  readonly #options: SyncedRoute;
  #found: URL | undefined;
  /** The address and version of the last successful sync. */
  #synced: string | undefined;
  /** Since the last successful sync, so that a lasting problem is printed once. */
  readonly #reported = new Set<string>();

  constructor(options: SyncedRoute) {
    this.#options = options;
  }

  /** While the app's port is open, no other is tried. The last address of the route comes first. */
  async openAddresses(): Promise<URL[]> {
    const [found, { addresses }] = [this.#found, this.#options];
    if (found === undefined || (await filterListening([found])).length === 0) return filterListening(addresses);
    return [found, ...addresses.filter((one) => one !== found && one.origin === found.origin)];
  }

  async check(open: readonly URL[], reportsAbsence: boolean): Promise<void> {
    const errors: RouteError[] = [];
    for (const address of open) {
      try {
        return await this.#sync(address);
      } catch (error) {
        if (!(error instanceof RouteError) || this.#options.signal.aborted) throw error;
        errors.push(error);
      }
    }
    const failure = errors.find(({ kind }) => kind === "failed" || kind === "outdated");
    if (failure !== undefined) return this.#report(`! ${failure.message}`);
    if (!reportsAbsence) return;
    const closest = errors.find(({ status }) => status !== 404) ?? errors[0];
    this.#report(
      `! Waiting for the jobs route (${closest?.message ?? "no app is listening"}). If it is elsewhere, pass its address with --url`,
    );
  }

  async #sync(address: URL): Promise<void> {
    const { secret, signal, log } = this.#options;
    const route = { url: address.href, secret, signal };
    const described = await describeRoute(route);
    this.#found = address;
    if (this.#synced === `${route.url} ${described.version}`) return;
    this.#synced = undefined; // a sync that fails may have changed some jobs
    // The app may have another port at each start, and no other deployment uses this store.
    const { version, problem } = await syncRoute(route, { move: true, log: (line) => this.#report(line) });
    if (problem !== undefined) return;
    this.#synced = `${route.url} ${version}`;
    this.#reported.clear();
    log(`Jobs: ${route.url}`);
  }

  #report(line: string): void {
    if (!this.#reported.has(line)) this.#options.log(line);
    this.#reported.add(line);
  }
}
