/** Sends the requests of a fleet on virtual time, through the balancer or through a baseline without any rules. */
import { Balancer } from "../../../client/registry/balancer/balancer.ts";
import { Delivery, type DeliveryOptions } from "../../../client/registry/balancer/delivery.ts";
import { type Target, type Targets, targetsOf } from "../../../client/registry/balancer/targets.ts";
import { neverSent } from "../../../client/transport/never-sent.ts";
import type { Host } from "../../../core/recipes/client-port.ts";
import type { Instance } from "../../../core/recipes/registry/services.ts";
import { VirtualTime } from "../../../testing/virtual-time.ts";
import { SeededRandom } from "../../helpers/seeded-random.ts";
import type { Fleet, FleetRequest, Trouble } from "./draw.ts";

/** As in Node's `fetch`. */
const CONNECT_TIMEOUT_MS = 10_000;
const SLOW_MS = 3_000;
const ATTEMPTS_MAX = 3;
const GAVE_UP = new Error("the caller has given up");

/** What has become of a request. */
export interface Served {
  readonly isOk: boolean;
  /** The instance that was chosen first, unless a copy has overtaken it. */
  readonly instance: number;
}

type Send = DeliveryOptions["send"];
type Gateway = (request: FleetRequest, signal: AbortSignal, send: Send) => Promise<Response | undefined>;

const networkError = (code: string, syscall: string): Error => Object.assign(new Error(code), { code, syscall });
const ERRORS = {
  refused: networkError("ECONNREFUSED", "connect"),
  unreachable: networkError("UND_ERR_CONNECT_TIMEOUT", "connect"),
  reset: networkError("ECONNRESET", "read"),
};
const NO_HEADERS = new Headers();

/** @returns a result for each request @throws if a write has reached two instances */
export async function runFleet(fleet: Fleet, kind: "balancer" | "baseline"): Promise<Served[]> {
  const time = new VirtualTime();
  const random = new SeededRandom(fleet.seed, kind);
  const instances = fleet.instances.map(({ weight, zone }, at) => ({ id: `${at}`, url: `http://i${at}`, weight, zone, status: "passing" }));
  const targets = targetsOf(instances.map((instance) => ({ ...instance, address: "", revision: 1 })) as Instance[], { zone: fleet.zone });
  const gateway = kind === "balancer" ? balancerGateway(fleet, targets, hostOf(time, random)) : baselineGateway(targets, random);
  const respond = responder(fleet, time, random);

  async function call(request: FleetRequest): Promise<Served> {
    const caller = new AbortController();
    const stopWaiting = time.after(fleet.patienceMs, () => caller.abort(GAVE_UP));
    const attempts: { readonly at: number; readonly isCopy: boolean; isOpen: boolean; response?: Response }[] = [];
    let arrivals = 0;
    const response = await gateway(request, caller.signal, async ({ instance }, signal) => {
      const attempt: (typeof attempts)[number] = { at: Number(instance.id), isCopy: attempts[0]?.isOpen === true, isOpen: true };
      attempts.push(attempt);
      arrivals++;
      try {
        return (attempt.response = await respond(request, attempt.at, signal!));
      } catch (error) {
        if (neverSent(error)) arrivals--;
        throw error;
      } finally {
        attempt.isOpen = false;
      }
    });
    stopWaiting();
    if (request.isWrite && arrivals > 1) throw new Error(`fleet ${fleet.seed}: a write was repeated`);
    const winningCopy = response && attempts.find((attempt) => attempt.isCopy && attempt.response === response);
    return { isOk: response !== undefined && response.status < 400, instance: (winningCopy ?? attempts[0]!).at };
  }

  try {
    return await time.run(Promise.all(fleet.requests.map((request) => time.sleep(request.atMs).then(() => call(request)))));
  } finally {
    time.close();
  }
}

/** Chooses by weight, in the caller's zone if possible, and tries another instance when it cannot connect. */
function baselineGateway({ groups }: Targets, random: SeededRandom): Gateway {
  const all = groups.map((group) => group.sample(() => 0));
  return async (_, signal, send) => {
    const tried: Target[] = [];
    while (tried.length < ATTEMPTS_MAX) {
      const left = all.map((group) => group.filter((target) => !tried.includes(target))).find((group) => group.length > 0);
      if (left === undefined) break;
      let point = random.real() * left.reduce((sum, { instance }) => sum + instance.weight, 0);
      tried.push(left.find(({ instance }) => (point -= instance.weight) < 0)!);
      try {
        return await send(tried.at(-1)!, signal);
      } catch (error) {
        if (!neverSent(error)) break;
      }
    }
    return undefined;
  };
}

function balancerGateway({ requestsPerProcess }: Fleet, targets: Targets, host: Host): Gateway {
  let balancer: Balancer;
  let count = 0;
  return async ({ isWrite }, signal, send) => {
    if (count++ % requestsPerProcess === 0) balancer = new Balancer("api");
    const outcome = await new Delivery({ host, balancer, isRead: !isWrite, signal, timeoutMs: undefined, send }).sendTo(targets);
    return outcome?.response;
  };
}

function hostOf(time: VirtualTime, random: SeededRandom): Host {
  return {
    monotonicMs: () => time.now,
    clockMs: () => time.now,
    sleep: (ms, signal) => time.sleep(ms, signal),
    randomBytes: (count) => new Uint8Array(count).map(() => random.int(0, 255)),
    background: () => {},
  };
}

/** Returns the function that plays the instances. */
function responder(
  { instances, common, faults }: Fleet,
  time: VirtualTime,
  random: SeededRandom,
): (request: FleetRequest, at: number, signal: AbortSignal) => Promise<Response> {
  const open = instances.map(() => 0);
  return async ({ route, isWrite, luck, size }, at, signal) => {
    const { latencyMs, quirk, capacity } = instances[at]!;
    const applies = (trouble: Trouble | undefined, draw: number): boolean =>
      trouble !== undefined && (trouble.route ?? route) === route && (isWrite || !trouble.onlyWrites) && draw < trouble.part;
    const fault = faults.find(
      (one) => one.fromMs <= time.now && time.now < one.toMs && one.instances.includes(at) && applies(one, random.real()),
    );
    const usual = [quirk, common].find((trouble) => applies(trouble, luck))?.result ?? 200;
    const isDelayed = fault === undefined || fault.result === "slow" || fault.result === "pause";
    const result = isDelayed ? (open[at]! < capacity ? usual : 503) : fault.result;
    const workMs = result === 200 ? latencyMs[route]! * size : 2;
    const delayMs = { slow: SLOW_MS, pause: (fault?.toMs ?? 0) - time.now, hang: 3_600_000, unreachable: CONNECT_TIMEOUT_MS };
    if (result === 200) open[at]!++;
    try {
      await time.sleep(workMs + ((delayMs as Record<string, number>)[fault?.result ?? ""] ?? 0), signal);
    } finally {
      if (result === 200) open[at]!--;
    }
    if (typeof result !== "number") throw ERRORS[result as keyof typeof ERRORS];
    // A real `Response` would take most of the time of the test.
    return { status: result, headers: NO_HEADERS, body: null } as Response;
  };
}
