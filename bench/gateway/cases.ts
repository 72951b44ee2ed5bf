/** The faults with which the gateway and HAProxy are compared. */

/** The route that fails in one case. A tenth of the requests of every case go there. */
export const REPORT_PATH = "/orders/report";
export const HEALTH_PATH = "/health";
/** The first half of the instances is in the first zone. */
export const ZONES = ["a", "b"] as const;
/** How long a flapping instance stays down, and then up. */
export const FLAP_MS = 3_000;

/** What an instance does after it has received a request. */
export type Reaction = { readonly status: number; readonly afterMs: number } | "hang" | "reset";

export const HEALTHY: Reaction = { status: 200, afterMs: 20 };
const UNAVAILABLE: Reaction = { status: 503, afterMs: 0 };
/** Four overloaded instances can serve about 14 requests a second. */
const OVERLOAD = { openMax: 2, afterMs: 570 };

/** A request at an instance. */
export interface Arrival {
  readonly path: string;
  /** The index of the instance. */
  readonly instance: number;
  /** The other requests on which it is working. */
  readonly open: number;
}

export interface Case {
  readonly title: string;
  /** Default 4. */
  readonly instanceCount?: number;
  /** While the fault is present. Default: `HEALTHY`. */
  readonly react?: (arrival: Arrival) => Reaction;
  /** `closed`: the first instance closes its port and connections. `silent`: nothing comes back from the first zone. */
  readonly network?: "closed" | "silent";
  /** Whether the fault comes and goes. */
  readonly flaps?: boolean;
  /** The zone that both proxies prefer. */
  readonly zone?: string;
  /** No proxy can serve this route, so its failures are not counted. */
  readonly failingPath?: string;
}

/** The health check has the fault too, so that HAProxy can detect it without a request. */
function atFirstInstance(reaction: Reaction): (arrival: Arrival) => Reaction {
  return ({ instance }) => (instance === 0 ? reaction : HEALTHY);
}

/** The health check passes, because HAProxy would otherwise remove capacity. */
function shedLoad({ path, open }: Arrival): Reaction {
  if (path === HEALTH_PATH) return HEALTHY;
  return open < OVERLOAD.openMax ? { status: 200, afterMs: OVERLOAD.afterMs } : UNAVAILABLE;
}

export const CASES: readonly Case[] = [
  { title: "All are healthy" },
  { title: "One is killed", network: "closed" },
  { title: "One hangs", react: atFirstInstance("hang") },
  { title: "One needs 3 s", react: atFirstInstance({ status: 200, afterMs: 3_000 }) },
  { title: "One resets connections", react: atFirstInstance("reset") },
  { title: "One answers 500", react: atFirstInstance({ status: 500, afterMs: 0 }) },
  { title: "One flaps: closed port", network: "closed", flaps: true },
  { title: "One flaps: 503", react: atFirstInstance(UNAVAILABLE), flaps: true },
  { title: "One route answers 503", react: ({ path }) => (path === REPORT_PATH ? UNAVAILABLE : HEALTHY), failingPath: REPORT_PATH },
  { title: "All are overloaded", react: shedLoad },
  { title: "A zone is silent", network: "silent" },
  { title: "The preferred zone is silent", network: "silent", zone: ZONES[0], instanceCount: 60 },
];
