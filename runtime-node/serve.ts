/**
 * The command `serve`: runs a server as the owner of its process. It prints the addresses, handles signals, and logs why the process ends.
 */
import { existsSync } from "node:fs";
import module from "node:module";
import { join } from "node:path";
import { IDENTITY_NAME } from "../adapters/file-storage/identity-file.ts";
import { disableErrorStacks, isQuorateError } from "../core/errors.ts";
import { emptyStartLines } from "./cluster/empty-start.ts";
import { ConfigError } from "./config/config-error.ts";
import type { MemberSettings } from "./config/config.ts";
import { hasIdentity } from "./config/member-directory.ts";
import { settingsLog } from "./config/settings-log.ts";
import { isConnectionError } from "../adapters/node-http/connections/connection-errors.ts";
import { hostOf } from "./host.ts";
import { LogOutputs } from "./observability/log-outputs.ts";
import { type Logger, changeLogLevel, createLogger } from "./observability/logger.ts";
import { packageCommit, packageVersion } from "./package-version.ts";
import { rootPasswordIn } from "./root-password.ts";
import { type RunningServer, startServer } from "./server.ts";
import { SETTING_NAMES, type Settings } from "./config/settings.ts";
import { notifyReady } from "./process/systemd.ts";
import { limitYoungGeneration, tuneForRequests } from "./process/v8-tuning.ts";

/** Time for a graceful shutdown. After it, the process exits regardless. The files in deploy/ allow 30 s. */
const END_MS = 29_000;

/**
 * Signals that follow the first one this quickly are duplicates of it: Ctrl-C reaches the whole process group, and `npm` and `deno --watch`
 * also forward it to the server.
 */
const SAME_SIGNAL_MS = 300;

/** How often certificate files are checked, so that a failed renewal is logged before the next connection. */
const REFRESH_MS = 10_000;

/**
 * Runs a member until a signal or a failure ends the process.
 * @param reread reads the current settings again, for SIGHUP; throws ConfigError
 * @throws ConfigError for invalid settings, before anything is started
 */
export async function serve(resolved: MemberSettings, reread: () => MemberSettings): Promise<void> {
  const { settings } = resolved;
  limitYoungGeneration();
  disableErrorStacks();
  const format = settings["log-format"];
  const outputs = new LogOutputs(settings["log-outputs"]);
  const isPlain = format === "plain" || format === "console" || (format === "auto" && outputs.isTerminal);
  const logger = createLogger(settings["log-level"], isPlain, settings["log-outputs"].join() === "default" ? undefined : outputs);
  exitOnBugs(logger);
  for (const { level, message } of settingsLog(resolved)) logger[level](message);
  // Joining can wait indefinitely, and the first process of a container ignores signals that have no handler.
  const abandonStart = (): never => process.exit(0);
  if (settings.join !== undefined) process.on("SIGTERM", abandonStart).on("SIGINT", abandonStart);
  // Without a handler, a reload would end a member that is still reading its data or waiting to join.
  let isReloadPending = false;
  const postponeReload = (): void => void (isReloadPending = true);
  process.on("SIGHUP", postponeReload);
  const emptyStart = emptyStartLines(settings, process.env);
  let server: RunningServer;
  let hasRootPassword: boolean;
  try {
    const rootPassword = rootPasswordIn(process.env, (warning) => logger.warn(warning));
    hasRootPassword = rootPassword !== undefined;
    server = await startServer(settings, { logger, rootPassword });
  } catch (error) {
    process.off("SIGTERM", abandonStart).off("SIGINT", abandonStart);
    // The next start finds data, and cannot tell that the member has started empty.
    if (hasIdentity(settings["data-dir"])) for (const { level, message } of emptyStart) logger[level](message);
    if (error instanceof ConfigError) throw error;
    logger.fatal({ failure: plain(error) }, explain(error, settings));
    process.exit(1);
  }
  for (const { level, message } of emptyStart) logger[level](message);
  const refresh = (): void => {
    outputs.reopen();
    server.refresh();
  };
  setInterval(refresh, REFRESH_MS).unref();
  const reload = reloader(settings, reread, logger);
  const reloadAll = (): void => {
    refresh();
    reload();
  };
  process.on("SIGHUP", reloadAll).off("SIGHUP", postponeReload);
  if (isReloadPending) reloadAll();
  void server.failed.then((error) => {
    logger.fatal({ failure: plain(error) }, `the member cannot continue: ${error.message}${adviceOnSpace(error)}`);
    process.exit(1);
  });
  let removed = false;
  void server.removed.then(async () => {
    removed = true;
    logger.warn("this member was removed from the cluster and is shutting down; its data directory can be deleted");
    await server.close();
    process.exit(0);
  });
  endOnSignals(server, logger);
  process.off("SIGTERM", abandonStart).off("SIGINT", abandonStart);
  const { urls, dataDirectory, serving } = server;
  await Promise.resolve(); // lets the handler above run first, if the member's own log already has its removal
  if (removed) return;
  if (!outputs.hasStandardOutput) console.log(banner(server, settings, hasRootPassword));
  const build = { version: packageVersion(), commit: packageCommit() };
  logger.info({ urls, dataDirectory, pid: process.pid, ...build, runtime: runtimeName() }, "listening");
  void serving.then(() => {
    logger.info("ready to serve");
    notifyReady(process.env, (reason) => logger.warn(`systemd does not know that the server is ready: ${reason}`));
    tuneForRequests();
  });
  // Otherwise it is written at a normal exit only, and a member that is always killed starts slowly each time.
  module.flushCompileCache?.();
}

/** Returns a function that applies changed settings. It applies the log level, and logs which other changes need a restart. */
function reloader(initial: Settings, reread: () => MemberSettings, logger: Logger): () => void {
  let current = initial;
  return () => {
    let next: Settings;
    try {
      const resolved = reread();
      for (const { level, message } of settingsLog(resolved)) logger[level](message);
      next = resolved.settings;
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      logger.error(`cannot reload the settings, keeping the previous ones: ${error.message}`);
      return;
    }
    if (next["log-level"] !== current["log-level"]) {
      changeLogLevel(logger, next["log-level"]);
    }
    const waiting = SETTING_NAMES.filter((name) => name !== "log-level" && JSON.stringify(next[name]) !== JSON.stringify(current[name]));
    if (waiting.length > 0) logger.warn({ settings: waiting }, "these changed settings apply after a restart");
    current = next;
  };
}

function runtimeName(): string {
  const { name, version } = hostOf(process.versions);
  return `${name} ${version}`;
}

function banner({ urls, dataDirectory }: RunningServer, settings: Settings, hasRootPassword: boolean): string {
  const user = hasRootPassword ? " -u root" : "";
  const [, tls, socket] = /^unix(s?):\/\/(.*)$/s.exec(urls[0]!) ?? [];
  if (socket !== undefined) {
    const flags = tls === "" ? "" : `${tlsFlags(settings, dataDirectory)} `;
    const curl = `curl${user} ${flags}--unix-socket ${socket} ${tls === "" ? "http" : "https"}://localhost/v1/kv/greeting`;
    return [`Listening on ${urls.join(", ")}`, `Data in ${dataDirectory}`, `Try: ${curl} -XPUT -d hello`, `     ${curl}`].join("\n");
  }
  const local = urls[0]!.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:");
  // The operator's certificate is valid for the name that clients use, and often for no local address.
  const hasOwnCertificate = local.startsWith("https:") && settings["cert-file"] !== undefined;
  const advertised = settings["advertise-client-urls"]?.find((one) => one.startsWith("https:"));
  const url = hasOwnCertificate ? (advertised ?? local) : local;
  const curl = url.startsWith("https:") ? `curl ${tlsFlags(settings, dataDirectory)}${user}` : `curl${user}`;
  return [
    `Listening on ${urls.join(", ")}`,
    `Data in ${dataDirectory}`,
    `Try: ${curl} ${url}/v1/kv/greeting -XPUT -d hello`,
    `     ${curl} ${url}/v1/kv/greeting`,
    `Console: ${url}/console`,
  ].join("\n");
}

/** Flags for curl and for the client commands: the certificate authority, and a client certificate if one is required. */
function tlsFlags(settings: Settings, dataDirectory: string): string {
  const isSelfSigned = settings["cert-file"] === undefined;
  const trusted = isSelfSigned ? join(dataDirectory, "fixtures", "client", "cert.pem") : "CA.pem";
  const needsClientCert = settings["client-cert-auth"] || settings["trusted-ca-file"] !== undefined;
  return `--cacert ${trusted}${needsClientCert ? " --cert CLIENT.pem --key CLIENT.key" : ""}`;
}

/** The first signal shuts the server down gracefully. The second ends it once its abandoned deliveries are recorded, the third at once. */
function endOnSignals(server: RunningServer, logger: Logger): void {
  let lastSignalMs: number | null = null;
  const waiting = new AbortController();
  for (const [signal, number] of [
    ["SIGTERM", 15],
    ["SIGINT", 2],
  ] as const) {
    process.on(signal, () => {
      const isFirst = lastSignalMs === null;
      if (lastSignalMs !== null && performance.now() - lastSignalMs <= SAME_SIGNAL_MS) return;
      lastSignalMs = performance.now();
      if (!isFirst) {
        const exit = (): never => process.exit(128 + number);
        if (waiting.signal.aborted) exit();
        waiting.abort();
        return void server.drain().then(exit, exit);
      }
      logger.info({ signal }, "shutting down");
      setTimeout(() => {
        logger.error("the shutdown took too long");
        process.exit(1);
      }, END_MS).unref();
      const closed = server.drain(waiting.signal).then(() => server.close());
      closed.then(
        () => {
          logger.info("shut down");
          process.exit(0);
        },
        (error: unknown) => {
          logger.fatal({ failure: plain(error) }, `the shutdown failed: ${error instanceof Error ? error.message : String(error)}`);
          process.exit(1);
        },
      );
    });
  }
}

/**
 * Exits on uncaught errors: the state of the process is unknown, while the data on disk is safe. The member survives errors of a single
 * connection, because a client must not be able to crash it.
 */
function exitOnBugs(logger: Logger): void {
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) => {
      if (isConnectionError(error)) {
        logger.error({ error }, `an error of one connection was not handled (${event})`);
        return;
      }
      logger.fatal({ failure: plain(error) }, `the process ended because of a bug (${event})`);
      process.exit(1);
    });
  }
}

function plain(error: unknown): Record<string, unknown> {
  if (!(error instanceof Error)) return { message: String(error) };
  // Errors of the system and of operations are identified by their codes. A stack trace only helps with bugs.
  if (isQuorateError(error)) return { name: error.name, reason: error.reason, ...error.details };
  if ("code" in error && typeof error.code === "string") return { name: error.name, code: error.code };
  return { name: error.name, stack: error.stack };
}

/** The setting that contains an address to listen on. */
function flagWith(settings: Settings, port: string): string {
  const flags = ["listen-client-http-urls", "listen-metrics-urls", "listen-peer-urls"] as const;
  return flags.find((flag) => settings[flag]?.some((url) => url.endsWith(`:${port}`))) ?? "listen-client-urls";
}

/** Explains a failed start, and how to fix it if that is known. */
function explain(error: unknown, settings: Settings): string {
  const text = error instanceof Error ? error.message : String(error);
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  const isOfAddress = error instanceof Error && "address" in error && "port" in error && Number(error.port) >= 0;
  const socket = error instanceof Error && "address" in error ? String(error.address) : "the address";
  const host = socket === "::" ? "0.0.0.0" : socket; // see listen-host.ts
  const address = isOfAddress ? `${host}:${String(error.port)}` : socket;
  const flag = flagWith(settings, isOfAddress ? String(error.port) : "");
  switch (code) {
    case "EADDRINUSE":
      return `${address} is in use by another program: stop it, or choose another address with --${flag}`;
    case "EADDRNOTAVAIL":
      return `${address} is not an address of this machine: change --${flag}`;
    case "EACCES":
      if (!isOfAddress) break;
      return `permission denied to listen on ${address}: choose a port from 1024 up with --${flag}`;
  }
  return `the server could not start: ${text}${adviceOnData(error, existsSync(join(settings["data-dir"], IDENTITY_NAME)))}`;
}

/**
 * How to fix an unusable data directory, if that is known.
 * @param hasData a member has used it. With another directory, it would start without its data
 */
function adviceOnData(error: unknown, hasData: boolean): string {
  if (!isQuorateError(error)) return "";
  if (error.reason === "locked") return ": stop it, or choose another directory with --data-dir";
  if (error.reason === "damaged") {
    return (
      ". Nothing was changed. If the cluster has other members, remove this one and add it again with an empty --data-dir; " +
      "if not, restore a backup with `quorate snapshot restore`"
    );
  }
  switch (error.reason === "storageFailed" ? (error.cause as NodeJS.ErrnoException | undefined)?.code : undefined) {
    case "EACCES":
    case "EPERM":
      return `. Give this user access to the directory${hasData ? "" : ", or choose another one with --data-dir"}`;
    case "EEXIST":
    case "ENOENT":
    case "ENOTDIR":
    case "EROFS":
      return hasData ? ". Repair this: the directory has the data of the member" : ". Choose another directory with --data-dir";
    case "ENOSPC":
    case "EDQUOT":
      return `${adviceOnSpace(error)}${hasData ? "" : ", or choose another directory with --data-dir"}`;
    default:
      return "";
  }
}

/** How much space a member needs to start again, if it ended because the disk was full. */
function adviceOnSpace(error: unknown): string {
  const neededBytes = isQuorateError(error) ? error.details["neededBytes"] : undefined;
  return typeof neededBytes === "number" ? `. Free at least ${Math.ceil(neededBytes / 2 ** 20)} MiB there` : "";
}
