/** Finds the jobs route of a local app, and syncs it whenever its definitions change. */
import { setTimeout as sleep } from "node:timers/promises";
import { filterListening } from "./route-addresses.ts";
import { RouteSync, type RouteSyncOptions } from "./route-sync.ts";
import { definesJobs, sourceVersion } from "./source-version.ts";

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
export interface SyncedRoute extends RouteSyncOptions {
  /** The folders of the projects that use the store. */
  readonly projects: readonly string[];
  /** Whether the store has jobs from an earlier session. */
  readonly hadJobs: boolean;
  /** Called while the app is listening, once a sync has been tried. */
  readonly onListening: () => void;
}

/** Runs until the signal aborts, and then rejects. @param wait pauses between two ticks */
export async function keepSynced(
  options: SyncedRoute,
  wait = (): Promise<void> => sleep(TICK_MS, undefined, { signal: options.signal }),
): Promise<never> {
  const route = new RouteSync(options);
  let previous: string | undefined;
  let expectsJobs = false;
  for (let tick = 0; ; tick++) {
    const open = await filterListening(options.addresses);
    const current = `${open.join()} ${await sourceVersion(options.projects)}`;
    if (current !== previous) tick = 0;
    previous = current;
    // The search continues in any case, because the jobs may be defined in a dependency.
    if (tick === REPORT_TICK) expectsJobs = !options.isGuessed || options.hadJobs || (await definesJobs(options.projects));
    if (CHECK_TICKS.includes(tick) || tick % IDLE_TICKS === 0) await route.check(open, expectsJobs && tick >= REPORT_TICK);
    if (open.length > 0) options.onListening();
    await wait();
  }
}
