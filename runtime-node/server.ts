/**
 * Starts one member, for the command `serve` and for programs that embed a store. It changes nothing global in the process, such as signal
 * handlers or the exit code.
 */
import type { QuorateApp } from "../core/api/app/mountable.ts";
import { RUNNER_TICK_MS } from "../core/leader/create-runners.ts";
import { isQuorateError } from "../core/errors.ts";
import { isJoining } from "../core/replica/cluster/joining.ts";
import type { Replica } from "../core/replica/replica.ts";
import { type Apis, buildApis } from "./apis.ts";
import { CleanupStack } from "./cleanup-stack.ts";
import { formatUrl } from "./config/client-url.ts";
import { readSettings } from "./config/config.ts";
import { ConfigError } from "./config/config-error.ts";
import { SETTING_NAMES, type Settings } from "./config/settings.ts";
import { DRAIN_MS, drain } from "./drain.ts";
import { hostOf, missingFeatures, refuseOn } from "./host.ts";
import { type Listeners, openListeners } from "./listening.ts";
import { type AppOptions, MemberApp } from "./member-app.ts";
import { resolveLimits } from "./member-limits.ts";
import { type Logger, createLogger } from "./observability/logger.ts";
import { lazyMetrics, metricsSources } from "./observability/member-metrics.ts";
import { openMember } from "./open-member.ts";
import { useFastBytes } from "./process/buffer-copier.ts";
import { onTick } from "./process/ticker.ts";
import { checkPeerAccess } from "./protected-mode.ts";
import { enableAuthentication } from "./root-password.ts";
import { sleepMs } from "./timing.ts";

export type { QuorateApp };

const SERVING_POLL_MS = 100;
const APP_OPTIONS: readonly string[] = ["middleware", "upgradeWebSocket"] satisfies (keyof AppOptions)[];

export interface ServerOptions extends AppOptions {
  /** By default, warnings and errors go to standard error. */
  readonly logger?: Logger;
  /** If authentication is off at the start, enables it with this password for the user `root`. No client is served before that. */
  readonly rootPassword?: string | undefined;
  /** @internal Schedules and deliveries start only when this resolves. For `quorate dev`, whose app starts after its store. */
  readonly jobsAfter?: Promise<unknown>;
}

export interface RunningServer {
  /** `listen-client-urls`, or `listen-client-http-urls` if there are none. Port 0 is replaced by the port that the system chose. */
  readonly urls: readonly string[];
  readonly dataDirectory: string;
  /** Paths that it serves over HTTP; one that ends with `/*` stands for all below it. */
  readonly paths: readonly string[];
  /** The HTTP APIs. Mount them with `app.route("/store", server.app)`. Middleware added here also runs on the member's own ports. */
  readonly app: QuorateApp;
  /** Resolves with the error that stopped the member, if one does. */
  readonly failed: Promise<Error>;
  /** Resolves when there is a leader and this member has caught up with it. One that was added as a voter also has its vote then. */
  readonly serving: Promise<void>;
  /** Resolves when this member has been removed from the cluster. */
  readonly removed: Promise<void>;
  /** Checks the certificate files now instead of with the next connection, and reopens the audit log if its file was moved. */
  refresh(): void;
  /**
   * Prepares for `close`, while clients are still served: fails `/readyz`, begins no more deliveries, hands over leadership, and waits up to
   * 20 seconds for running jobs and pushed messages. The remaining ones return to their queues. Later calls wait for the first.
   * @param signal ends the wait early
   */
  drain(signal?: AbortSignal): Promise<void>;
  /** Finishes running requests, ends streams, and closes the storage. Without `drain` before it, running deliveries get 2 seconds. */
  close(): Promise<void>;
}

/**
 * Starts a member. With the setting `join` and no data, it first waits until the cluster has added it.
 * @param given omitted settings have their defaults. With `"listen-client-urls": []`, no client port is opened
 * @throws ConfigError for invalid settings or options, unusable certificates or the data directory of an etcd, QuorateError `damaged`,
 *   `locked` and others of the storage, or the system's error if it cannot listen on an address. Nothing is left running then.
 */
export async function startServer(given: Partial<Settings>, options: ServerOptions = {}): Promise<RunningServer> {
  if (typeof options === "function") throw new ConfigError("the options must be an object, such as { middleware: [handler] }");
  const { logger = createLogger("warn", false), rootPassword, jobsAfter, ...appOptions } = options;
  checkArguments(given, appOptions);
  const settings = settingsOf(given);
  useFastBytes();
  const host = hostOf(process.versions);
  refuseOn(host, settings);
  checkPeerAccess(settings, process.env);
  const lack = missingFeatures(host);
  if (lack !== undefined) logger.warn(lack);
  const startBackups =
    settings["backup-to"] === undefined
      ? undefined
      : await (await import("./backup/start-backups.ts")).prepareBackups(settings, process.env);
  const cleanup = new CleanupStack();
  try {
    const local = await openMember(settings, resolveLimits(settings, logger), logger, cleanup, rootPassword);
    const backups = startBackups?.(local, cleanup);
    const metrics = lazyMetrics(local.scheduler, cleanup, async () => ({ ...metricsSources(local, apis, await listening), backups }));
    const securing = rootPassword === undefined ? undefined : enableAuthentication(local.replica, rootPassword, logger);
    const apis: Apis = buildApis(local, metrics, cleanup, securing?.isLocked);
    const { guard } = local;
    const stores = { store: apis.main.served, namespaces: apis.namespaces };
    const app = new MemberApp({ ...apis.http, ...stores, guardOpenStore: (request) => guard.refuseHttp(request) }, appOptions);
    const listening: Promise<Listeners> = openListeners(local, apis, app, cleanup);
    const { clientUrls } = await listening;
    let runsJobs = jobsAfter === undefined;
    void jobsAfter?.then(() => (runsJobs = true));
    cleanup.defer(onTick(RUNNER_TICK_MS, () => (runsJobs ? apis.tick() : undefined)));
    cleanup.defer(() => app.close());

    let drained: Promise<void> | undefined;
    const drainFor = (limitMs: number, signal?: AbortSignal): Promise<void> => (drained ??= drain(local, apis.deliveries, limitMs, signal));
    cleanup.defer(() => drainFor(DRAIN_MS.brief));

    const { replica, tls } = local;
    return {
      urls: clientUrls.map(formatUrl),
      dataDirectory: local.directory,
      paths: [...new Set(apis.main.served.table.all().map(({ path }) => path))],
      app: app.hono,
      serving: Promise.all([securing?.done, untilServing(replica)]).then(() => {
        // Only now is it certain that all changes to users have been applied.
        guard.hasCaughtUp = true;
        if (guard.refusal !== undefined) logger.warn(guard.refusal);
      }),
      failed: local.failed,
      removed: local.removed,
      refresh: () => {
        local.auditLog?.reopen();
        tls?.refresh();
        local.peerTls?.refresh();
      },
      drain: (signal) => drainFor(DRAIN_MS.deliveries, signal),
      close: () => cleanup.close(),
    };
  } catch (error) {
    await cleanup.close();
    throw error;
  }
}

/** An ignored setting or middleware could leave the store unprotected. */
function checkArguments(given: Partial<Settings>, options: AppOptions): void {
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (APP_OPTIONS.includes(name)) throw new ConfigError(`"${name}" belongs in the second argument: startServer(settings, { ${name} })`);
    if (!SETTING_NAMES.some((known) => known === name))
      throw new ConfigError(`unknown setting "${name}": settings are named like the flags of quorate serve, such as "data-dir"`);
  }
  const unknown = Object.entries(options).find(([name, value]) => value !== undefined && !APP_OPTIONS.includes(name))?.[0];
  if (unknown !== undefined) throw new ConfigError(`unknown option "${unknown}"; expected ${APP_OPTIONS.join(", ")} or logger`);
  const { middleware = [] } = options;
  if (!Array.isArray(middleware) || middleware.some((handler) => typeof handler !== "function"))
    throw new ConfigError('the option "middleware" must be an array of functions');
}

/** Validates the settings. Only an embedded member may have no client address, so the schema of the flags rejects that. */
function settingsOf(given: Partial<Settings>): Settings {
  const { "listen-client-urls": urls, ...others } = given;
  return Array.isArray(urls) && urls.length === 0 ? { ...readSettings(others, {}), "listen-client-urls": [] } : readSettings(given, {});
}

/** Resolves after the first successful read barrier, and the promotion of a new voter. Never settles if the member stops before. */
async function untilServing(replica: Replica): Promise<void> {
  for (;;) {
    try {
      await replica.readBarrier();
      if (!isJoining(replica)) return;
    } catch (error) {
      if (isQuorateError(error) && error.reason === "stopped") return new Promise(() => {});
    }
    await sleepMs(SERVING_POLL_MS); // no leader or no vote yet; the log has the reason
  }
}
