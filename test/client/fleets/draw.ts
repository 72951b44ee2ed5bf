/** Draws a fleet at random: the instances of a service, their faults, and their callers. */
import { SeededRandom } from "../../helpers/seeded-random.ts";

/** Faults begin and end within this time. */
export const FAULTS_MS = 60_000;
/** After the last fault, every instance has this long to get its share back. */
export const RECOVERY_MS = 60_000;
/** How long the shares are counted after that. */
const RECOVERED_MS = 30_000;

/** What an instance does instead of answering with status 200. */
export type Result = number | "refused" | "unreachable" | "reset" | "hang";

/** Replaces a part of the results. */
export interface Trouble {
  readonly result: Result | "slow" | "pause";
  /** From 0 to 1. */
  readonly part: number;
  /** Default: all routes. */
  readonly route?: number | undefined;
  readonly onlyWrites?: boolean;
}

export interface Fault extends Trouble {
  readonly instances: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
}

export interface FleetInstance {
  readonly weight: number;
  readonly zone: string | undefined;
  /** The median for each route. */
  readonly latencyMs: readonly number[];
  /** What only this instance always does, such as a version that lacks a route. */
  readonly quirk: Trouble | undefined;
  /** With this many open requests, it answers 503. */
  readonly capacity: number;
}

export interface FleetRequest {
  readonly atMs: number;
  readonly route: number;
  readonly isWrite: boolean;
  /** From 0 to 1. It decides about the troubles of a route, so that the request meets them at every instance. */
  readonly luck: number;
  /** Multiplies the median latency. */
  readonly size: number;
}

export interface Fleet {
  readonly seed: number;
  readonly instances: readonly FleetInstance[];
  /** What all instances always do. */
  readonly common: Trouble | undefined;
  readonly faults: readonly Fault[];
  /** The zone that the callers prefer. */
  readonly zone: string | undefined;
  readonly perSecond: number;
  readonly patienceMs: number;
  /** After so many requests, a new gateway process begins, which knows nothing. */
  readonly requestsPerProcess: number;
  readonly requests: readonly FleetRequest[];
}

const logUniform = (random: SeededRandom, from: number, to: number): number => from * (to / from) ** random.real();
const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));

export function drawFleet(seed: number): Fleet {
  const random = new SeededRandom(seed, "fleet");
  const perSecond = logUniform(random, 0.3, 50);
  const routesMs = times(random.int(1, 4), (route) =>
    route > 0 && random.hit(0.2) ? logUniform(random, 4_000, 25_000) : logUniform(random, 5, 2_500),
  );
  const instances = drawInstances(random, routesMs, perSecond);
  // Not 521: a route that passes it on from its own upstream looks like a dead server until that has answered again.
  const commonResult = random.pick<Result>([404, 401, 500, 503, "reset"]);
  const route = random.int(0, routesMs.length - 1);
  const common = random.hit(0.4) ? { result: commonResult, route, part: random.pick([0.02, 0.2, route > 0 ? 1 : 0.4]) } : undefined;
  const faults = times(random.pick([0, 1, 1, 1, 2, 3]), () => drawFault(random, instances, routesMs.length));
  return {
    seed,
    instances,
    common,
    faults,
    zone: random.hit(0.5) ? instances[0]!.zone : undefined,
    perSecond,
    patienceMs: random.pick([1_000, 5_000, 5_000, 30_000, 120_000]),
    requestsPerProcess: random.pick([1, 20, 200, Infinity, Infinity, Infinity]),
    requests: drawRequests(random, perSecond, routesMs.length),
  };
}

function drawInstances(random: SeededRandom, routesMs: readonly number[], perSecond: number): FleetInstance[] {
  const count = random.pick([1, 2, 2, 2, 3, 4, 4, 6, 10, 25]);
  const zoneCount = random.pick([0, 0, 2, 3]);
  const canaryWeight = random.pick([1, 10]);
  const weightOf = random.pick([() => 1, () => random.int(1, 10), (at: number) => (at === count - 1 ? canaryWeight : 100)]);
  const hasCapacity = random.hit(0.15);
  return times(count, (at) => {
    const isOtherVersion = at > 0 && random.hit(at === count - 1 ? 0.6 : 0.1);
    const speed = isOtherVersion ? logUniform(random, 0.01, 5) : logUniform(random, 0.8, 1.25);
    const latencyMs = routesMs.map((ms) => ms * speed);
    const route = random.hit(0.7) ? random.int(0, routesMs.length - 1) : undefined;
    const quirk = { result: random.pick([404, 404, 401, 500]), route, part: random.pick([1, 1, 0.2]) };
    const usuallyOpen = (perSecond * Math.max(...latencyMs)) / 1_000 / routesMs.length / count;
    return {
      weight: weightOf(at),
      zone: zoneCount === 0 ? undefined : `z${at % zoneCount}`,
      latencyMs,
      quirk: isOtherVersion && random.hit(0.5) ? quirk : undefined,
      capacity: hasCapacity ? Math.ceil(usuallyOpen * logUniform(random, 0.7, 3)) : Infinity,
    };
  });
}

function drawFault(random: SeededRandom, all: readonly FleetInstance[], routeCount: number): Fault {
  const chosen = random.int(0, all.length - 1);
  const isChosen = (at: number): boolean => at === chosen;
  const isInZone = (at: number): boolean => all[at]!.zone === all[chosen]!.zone;
  const isHit = random.pick([isChosen, isChosen, isChosen, isInZone, (at: number) => isChosen(at) || random.hit(0.5)]);
  const result = random.pick<Fault["result"]>(["refused", "unreachable", "reset", "hang", "pause", "slow", 500, 503, 521]);
  const needsRequest = result === "reset" || result === "hang" || result === "slow" || result === 500 || result === 503;
  const scope = needsRequest ? random.pick([{}, {}, { part: 0.3 }, { onlyWrites: true }, { route: random.int(0, routeCount - 1) }]) : {};
  const durationMs = logUniform(random, 500, result === "pause" ? 8_000 : 50_000);
  const fromMs = random.hit(0.15) ? 0 : random.real() * (FAULTS_MS - durationMs);
  return { result, part: 1, ...scope, instances: times(all.length, (at) => at).filter(isHit), fromMs, toMs: fromMs + durationMs };
}

function drawRequests(random: SeededRandom, perSecond: number, routeCount: number): FleetRequest[] {
  const writes = random.pick([0, 0.1, 0.5, 1]);
  const firstRoutePart = random.pick([0.3, 0.8]);
  const spread = random.pick([1.1, 3]);
  const requests: FleetRequest[] = [];
  for (let atMs = 0; atMs < FAULTS_MS + RECOVERY_MS + RECOVERED_MS; atMs += random.exponential(1_000 / perSecond)) {
    const route = random.hit(firstRoutePart) ? 0 : random.int(0, routeCount - 1);
    requests.push({ atMs, route, isWrite: random.hit(writes), luck: random.real(), size: logUniform(random, 1 / spread, spread) });
  }
  return requests;
}
