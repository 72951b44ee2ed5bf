/**
 * Starts one member, for the command `serve` and for programs that embed a store. It changes nothing global in the process, such as signal
 * handlers or the exit code.
 */
import { type QuorateApp, hasUserHandlers, mountable } from "../core/api/app/mountable.ts";
import { DUTY_LOOK_MS } from "../core/api/v1/jobs/schedule-job.ts";
import { errStopped, isQuorateError } from "../core/errors.ts";
import type { Replica } from "../core/replica/replica.ts";
import { type Apis, buildApis } from "./apis.ts";
import { CleanupStack } from "./cleanup-stack.ts";
import { formatUrl } from "./config/client-url.ts";
import { readSettings } from "./config/config.ts";
import type { Settings } from "./config/settings.ts";
import { hostOf, lackOf, refuseOn } from "./host.ts";
import { type Listeners, openListeners } from "./listening.ts";
import { resolveLimits } from "./member-limits.ts";
import { type Logger, createLogger } from "./observability/logger.ts";
import { lazyMetrics, metricsSources } from "./observability/member-metrics.ts";
import { openWarning } from "./observability/open-addresses.ts";
import { openMember } from "./open-member.ts";
import { useFastBytes } from "./process/buffer-copier.ts";
import { onBeat } from "./process/ticker.ts";
import { pauseMs } from "./timing.ts";
import { type ConnectionFacts, serveFetch } from "../core/api/http/exchange-fetch.ts";
import { Pipeline } from "../core/api/http/pipeline.ts";
import { fetchBridge } from "./http/fetch-bridge.ts";

export type { QuorateApp };

const SERVING_POLL_MS = 100;

export interface RunningServer {
  /** Addresses on which it listens. Port 0 is replaced by the port that the system chose. */
  readonly urls: readonly string[];
  readonly dataDirectory: string;
  /** Paths that it serves over HTTP; one that ends with `/*` stands for all below it. */
  readonly paths: readonly string[];
  /** All its APIs as a Hono app, which can be a part of another one: `app.route("/store", server.app)`. */
  readonly app: QuorateApp;
  /** Resolves with the error that stopped the member, if one does. */
  readonly failed: Promise<Error>;
  /** Resolves after the first successful linearizable read: there is a leader, and this member has caught up with it. */
  readonly serving: Promise<void>;
  /** Resolves when this member has been removed from the cluster. */
  readonly removed: Promise<void>;
  /** Checks the certificate files now instead of with the next connection, and reopens the audit log if its file was moved. */
  refresh(): void;
  /** Finishes running requests, ends streams, and closes the storage. */
  close(): Promise<void>;
}

/**
 * Starts a member.
 * @param given what is left out has its default
 * @param logger by default, warnings and errors go to standard error
 * @throws ConfigError for invalid settings, unusable certificates or the data directory of an etcd, QuorateError `damaged`, `locked` and others
 *   of the storage, or the system's error if it cannot listen on an address. Nothing is left running then.
 */
export async function startServer(given: Partial<Settings>, logger: Logger = createLogger("warn", false)): Promise<RunningServer> {
  const settings = readSettings(given, {});
  useFastBytes();
  const host = hostOf(process.versions);
  refuseOn(host, settings);
  const lack = lackOf(host);
  if (lack !== undefined) logger.warn(lack);
  const cleanup = new CleanupStack();
  try {
    const local = await openMember(settings, resolveLimits(settings, logger), logger, cleanup);
    const metrics = lazyMetrics(async () => metricsSources(local, apis, await listening));
    const apis: Apis = buildApis(local, metrics, cleanup);
    // Aborts requests that came through the app. Those from the listeners end with their connections.
    const closing = new AbortController();
    const mounted = mountable((sent, env) => {
      const connection = connections.get(env ?? sent);
      if (connection !== undefined) return serveFetch(pipeline, sent, connection);
      return serveFetch(pipeline, new Request(sent, { signal: AbortSignal.any([sent.signal, closing.signal]) }));
    });
    const connections = new WeakMap<object, ConnectionFacts>();
    const interceptor = fetchBridge({
      isActive: () => hasUserHandlers(mounted),
      fetch: (request, connection) => (connections.set(connection, connection), mounted.fetch(request, connection)),
    });
    const pipeline: Pipeline = new Pipeline({ ...apis.http, store: apis.main.served, namespaces: apis.namespaces, interceptor });
    const listening: Promise<Listeners> = openListeners(local, apis, pipeline, cleanup);
    const { clientUrls, httpUrls } = await listening;
    cleanup.defer(onBeat(DUTY_LOOK_MS, apis.runJobs));

    cleanup.defer(() => closing.abort(errStopped()));
    const { replica, tls } = local;
    return {
      urls: clientUrls.map(formatUrl),
      dataDirectory: local.directory,
      paths: [...new Set(apis.main.served.table.all().map(({ path }) => path))],
      app: mounted,
      serving: untilServing(replica).then(() => {
        // Only now is it certain that all changes to users have been applied.
        const warning = openWarning([...clientUrls, ...httpUrls], tls?.requiresCertificate === true, replica.store.auth);
        if (warning !== undefined) logger.warn(warning);
      }),
      failed: local.failed,
      removed: local.removed,
      refresh: () => {
        local.auditLog?.reopen();
        tls?.refresh();
        local.peerTls?.refresh();
      },
      close: () => cleanup.close(),
    };
  } catch (error) {
    await cleanup.close();
    throw error;
  }
}

/** Resolves after the first successful read barrier. Never settles if the member stops before. */
async function untilServing(replica: Replica): Promise<void> {
  for (;;) {
    try {
      return await replica.readBarrier();
    } catch (error) {
      if (isQuorateError(error) && error.reason === "stopped") return new Promise(() => {});
      await pauseMs(SERVING_POLL_MS); // no leader yet; the log has the reason
    }
  }
}
