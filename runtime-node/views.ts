/** Assembles the APIs of a store, which is the default one or a namespace, and the background work that belongs to them. */
import { createHash } from "node:crypto";
import type { Measures } from "../adapters/prometheus/measures.ts";
import type { Authenticator } from "../core/api/auth/authenticator.ts";
import type { App, AppDeps } from "../core/api/app/create-app.ts";
import { type StoreApis, storeApis } from "../core/api/app/store-apis.ts";
import { StreamSockets } from "../core/api/v3/gateway/stream-sockets.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import type { Chronicle } from "../core/api/v1/history/cluster-event-log.ts";
import { CheckDuty } from "../core/api/v1/jobs/health-check-job.ts";
import { ScheduleDuty } from "../core/api/v1/jobs/schedule-job.ts";
import { type V1Deps, v1Services } from "../core/api/v1/framework/services.ts";
import { nextTick } from "../adapters/cron/next-tick.ts";
import type { Member } from "../core/replica/member.ts";
import { serviceProber } from "./service-prober.ts";
import { minLeaseTtlSeconds, watchProgressMs } from "./config/config.ts";
import { packageVersion } from "./package-version.ts";
import type { Settings } from "./config/settings.ts";
import { validateAside } from "./process/schema-thread.ts";
import { timeBudget } from "./process/time-budget.ts";
import { after, clock, every, pause, randomBytes } from "./timing.ts";

export interface ViewsOptions {
  readonly settings: Settings;
  /** Of this store. */
  readonly quotaBytes: number;
  readonly member: Member;
  readonly authenticator: Authenticator;
  readonly measures: Measures;
  readonly links: V1Deps["links"];
  readonly chronicle: Chronicle;
  readonly factsOf: V1Deps["factsOf"];
  /** One of each for all stores of a process. */
  readonly replyMemory: V1Deps["replyMemory"];
  readonly denseBodies: V1Deps["denseBodies"];
  readonly onNotice: (level: "info" | "warn" | "error", message: string, details: Record<string, unknown>) => void;
}

/** What v1 and the background work of the leader need. */
export function v1DepsOf({
  settings,
  member,
  authenticator,
  measures,
  links,
  factsOf,
  chronicle,
  replyMemory,
  denseBodies,
  onNotice,
}: ViewsOptions): V1Deps {
  return {
    member,
    authenticator,
    maxTxnOps: settings["max-txn-ops"],
    maxRequestBytes: settings["max-request-bytes"],
    minLeaseTtlSeconds: minLeaseTtlSeconds(settings),
    pause,
    after,
    randomBytes,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    onInternalError: (error, source) => onNotice("error", "a request of the v1 API failed", { ...source, error }),
    onDutyRefused: ({ duty, subject, user, error }) => {
      measures.dutiesRefused[duty]++;
      const what = duty === "schedule" ? "schedule" : "health check";
      onNotice("warn", `a ${what} lacks rights`, { name: subject, user, error: error.message });
    },
    version: packageVersion(),
    nextTick,
    prober: settings["service-check-hosts"] && serviceProber(settings["service-check-hosts"]),
    schemas: { timeBudget, validateAside },
    links,
    chronicle: () => chronicle.notes,
    factsOf,
    replyMemory,
    denseBodies,
  };
}

/** The background work of the leader: schedules and health checks. @returns does what is due */
export function dutiesOf(v1: V1Deps): () => void {
  const duties = [new ScheduleDuty(v1Services(v1)), new CheckDuty(v1Services(v1))];
  return () => duties.forEach((duty) => void duty.tick());
}

/** The APIs of a store. */
export function viewsOf({ settings, quotaBytes, onNotice }: ViewsOptions, v1: V1Deps): StoreApis {
  return storeApis({
    v1,
    every,
    sha256: () => createHash("sha256"),
    quotaBytes,
    watchProgressMs: watchProgressMs(settings),
    hasV2: settings["enable-v2"],
    release: settings["gateway-release"],
    onNotice: (message, details) => onNotice("info", message, details),
    onInternalError: (error, source) => onNotice("error", "a request of the v3 API failed", { ...source, error }),
  });
}

/** All WebSockets of a store: those of v1, and those on the streaming routes of v3. */
export function socketsOf(app: App, v1: V1Sockets, onError: AppDeps["onError"]): Pick<V1Sockets, "isAt" | "open"> {
  const streams = new StreamSockets(app.table, onError);
  return {
    isAt: (path) => v1.isAt(path) || streams.isAt(path),
    open: (request) => (streams.isAt(request.path) ? streams : v1).open(request),
  };
}
