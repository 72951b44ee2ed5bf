/** The v1 API and the runners of one member, wired to virtual time. */
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { Authenticator } from "../../../core/access/authenticator.ts";
import { createApp } from "../../../core/api/app/create-app.ts";
import { v1Routes } from "../../../core/api/v1/routes.ts";
import { RUNNER_TICK_MS, createRunners } from "../../../core/leader/create-runners.ts";
import { type V1Deps, v1Services } from "../../../core/api/v1/framework/services.ts";
import { Xoshiro128 } from "../../../core/raft/prng.ts";
import type { SeenFacts } from "../../../core/replica/cluster/member-facts.ts";
import { STARTED_AT, storeOptions, randomBytes } from "../../../testing/memory-member.ts";
import type { Handler } from "../../../testing/test-network.ts";
import { TestOutbound } from "../../../testing/test-outbound.ts";
import type { Id } from "../../support/members/lab-cluster.ts";
import type { Lab } from "./lab.ts";

const BODY_BYTES_MAX = 2 * 1024 * 1024;
const FACTS_TIMEOUT_MS = 1_000;
/** What a peer says about itself. Only whether it answers matters here. */
const FACTS: SeenFacts = {
  version: "simulation",
  clockMs: STARTED_AT,
  startedAt: STARTED_AT,
  raftIndex: 0,
  appliedIndex: 0,
  diskBytes: 0,
  freeBytes: null,
  slowestWriteMs: 0,
  problems: [],
  aheadMs: 0,
  tookMs: 10,
};

/** Health checks of this URL fail. All others pass. */
export const UNHEALTHY_URL = "http://unhealthy.test/";

/** Messages that are pushed to this URL go to `Lab.receiver`. */
export const FUNCTION_URL = "https://function.test/";

/** One life of a member's process. */
export interface Server {
  readonly handle: Handler;
  /** Abort it to end the life. Its reason is the error of the open connections. */
  readonly life: AbortController;
}

/** Starts the API and the runners of a member. @param starts how often it has been started before */
export function serveV1(lab: Lab, id: Id, starts = 0): Server {
  const { time, onError } = lab;
  const member = lab.cluster.replica(id);
  const prng = new Xoshiro128(lab.seed, `api ${id}${"+".repeat(starts)}`);
  const life = new AbortController();
  const clocks = { wallMs: () => STARTED_AT + time.now, monotonicMs: () => time.now };
  const outbound = new TestOutbound(time, member);
  outbound.serve(FUNCTION_URL, (request) => lab.receiver!(request));
  // On Workers, each request needs a permit. They are not limited here, but the lanes check that they keep none.
  if (lab.seed % 2 === 1)
    Object.assign(outbound, { reserve: (_: string, max: number) => Array.from({ length: max }, () => ({ release() {} })) });
  const deps: V1Deps = {
    outbound,
    ...storeOptions(),
    ...clocks,
    member,
    authenticator: new Authenticator({
      ...clocks,
      member,
      passwords: { hash: async (password) => password, matches: async (password, hash) => password === hash },
      randomToken: () => randomBytes(prng, 16).join(""),
    }),
    after: (ms, act) => time.after(ms, act),
    randomBytes: (count) => randomBytes(prng, count),
    onInternalError: onError,
    maxRequestBytes: BODY_BYTES_MAX,
    version: "simulation",
    nextTick,
    factsOf: async (peer) => {
      const isReachable = [id, peer as Id].every((one) => lab.nemesis.outageOf(one) === undefined);
      await time.sleep(isReachable ? FACTS.tookMs : FACTS_TIMEOUT_MS);
      return isReachable ? FACTS : undefined;
    },
    prober: { allows: () => true, probe: async ({ href }) => (href === UNHEALTHY_URL ? "status 500" : null) },
  };
  const runners = createRunners(v1Services(deps));
  const tickRunners = (): void => {
    if (life.signal.aborted) return runners.stop();
    runners.tick();
    time.after(RUNNER_TICK_MS, tickRunners);
  };
  tickRunners();
  const access = { corsOrigins: [], hosts: ["*"] };
  const { app } = createApp({ member, routes: v1Routes(deps), access, bodyBytesMax: BODY_BYTES_MAX, onError });
  return { life, handle: (request) => app.fetch(request, { isSecure: false, isDirect: true }) };
}
