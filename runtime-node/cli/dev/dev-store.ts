/** The store of `quorate dev`: one member on loopback, with authentication and one app. No variable or context of the user affects it. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { parseEnv } from "node:util";
import type { NamespaceStatus } from "../../../core/api/admin/namespace-admin.ts";
import { isReason } from "../../../core/errors.ts";
import { ROOT } from "../../../core/store/auth/auth-store.ts";
import { readToken } from "../../../core/tokens/scoped-token.ts";
import type { CleanupStack } from "../../cleanup-stack.ts";
import { readSettings } from "../../config/config.ts";
import { createLogger } from "../../observability/logger.ts";
import { type RunningServer, type ServerOptions, startServer } from "../../server.ts";
import { secureNamespace, signingSecret } from "../commands/auth/app-setup.ts";
import { WHOLE_APP, issueToken, problemOfToken } from "../commands/auth/app-token.ts";
import { formatVariables } from "../commands/auth/env-file.ts";
import { pathOf } from "../commands/cluster/namespace.ts";
import { readClientSettings } from "../../connection/client-settings.ts";
import { Cluster } from "../../connection/cluster.ts";
import { namespaceSettings } from "../../connection/namespaces.ts";
import { CommandError } from "../../exit-codes.ts";
import { DEV_APP, devPortOf } from "./variables-file.ts";

const FOLDER = ".quorate";
const DATA = `${FOLDER}/data`;
const PASSWORD_FILE = `${FOLDER}/root-password`;
/** Always has the variables of the app. */
export const DEV_ENV_FILE = ".quorate/.env";
/** The link to the console must still work after days without use. */
const LOGIN_SECONDS = 30 * 86_400;
/** The app's token is replaced long before it expires, so that it outlasts the session. */
const TOKEN_KEPT_SECONDS = 180 * 86_400;

/** A running store with its app. */
export interface DevStore extends Pick<RunningServer, "failed" | "drain"> {
  /** An administrator's connection to the app's namespace. */
  readonly namespace: Cluster;
  readonly variables: Readonly<Record<"QUORATE_URL" | "QUORATE_TOKEN" | "QUORATE_SIGNING_SECRET", string>>;
  /** Opens the console signed in. */
  readonly consoleUrl: string;
}

/** Starts the store of the working directory, and creates the app unless it exists. @throws CommandError */
export async function startDevStore(reset: boolean, jobsAfter: Promise<unknown>, cleanup: CleanupStack): Promise<DevStore> {
  mkdirSync(FOLDER, { recursive: true, mode: 0o700 });
  writeFileSync(`${FOLDER}/.gitignore`, "*\n");
  const password = readIfExists(PASSWORD_FILE) || randomBytes(24).toString("hex");
  writeFileSync(PASSWORD_FILE, password, { mode: 0o600 });
  try {
    if (reset) await deleteData(password);
    // With the same port, an app or a terminal that has the earlier variables keeps working.
    const server = await startMember(devPortOf(parseEnv(readIfExists(DEV_ENV_FILE))["QUORATE_URL"]) ?? 0, {
      rootPassword: password,
      jobsAfter,
    });
    cleanup.defer(() => server.close());
    await Promise.race([server.serving, server.failed.then((error) => Promise.reject(error))]);
    return await createApp(server, password, cleanup);
  } catch (error) {
    if (isReason(error, "locked")) throw new CommandError("quorate dev is already running in this folder");
    if (isReason(error, "damaged") || isReason(error, "authFailed"))
      throw new CommandError(`the store in ${FOLDER} cannot be opened (${(error as Error).message}). To start empty, pass --reset`);
    throw error;
  }
}

const readIfExists = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** Opens the store first, because only its lock shows whether another process uses the data. */
async function deleteData(password: string): Promise<void> {
  try {
    await (
      await startServer({ "data-dir": DATA, "listen-client-urls": [] }, { logger: createLogger("fatal", true), rootPassword: password })
    ).close();
  } catch (error) {
    if (isReason(error, "locked")) throw error;
  }
  rmSync(DATA, { recursive: true, force: true });
}

const LOCAL_HOSTS = "127.0.0.1,::1,localhost";

async function startMember(port: number, options: ServerOptions): Promise<RunningServer> {
  const flags = {
    "data-dir": DATA,
    "listen-client-urls": `http://127.0.0.1:${port}`,
    namespaces: "*",
    "push-hosts": LOCAL_HOSTS,
    "service-check-hosts": LOCAL_HOSTS,
    "auth-token-ttl": String(LOGIN_SECONDS),
  };
  try {
    return await startServer(readSettings(flags, {}), { logger: createLogger("error", true), ...options });
  } catch (error) {
    if (port === 0 || (error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    return startMember(0, options);
  }
}

async function createApp({ urls, failed, drain }: RunningServer, password: string, cleanup: CleanupStack): Promise<DevStore> {
  const cluster = await Cluster.open(readClientSettings({ endpoints: urls[0], user: ROOT, password, commandTimeout: "30s" }, {}));
  cleanup.defer(() => cluster.close());
  const { token } = await cluster.call<{ token: string }>("auth/authenticate", { name: ROOT, password });
  const { authEnabled } = await cluster.v1<NamespaceStatus>("PUT", await pathOf(cluster, DEV_APP), {});
  const namespace = await Cluster.open(namespaceSettings(cluster.settings, DEV_APP));
  cleanup.defer(() => namespace.close());
  if (!authEnabled) await secureNamespace(namespace);
  const variables = {
    QUORATE_URL: namespace.settings.endpoints[0]!,
    QUORATE_TOKEN: await appToken(namespace),
    QUORATE_SIGNING_SECRET: await signingSecret(namespace, { renew: false }),
  };
  writeFileSync(DEV_ENV_FILE, formatVariables(variables), { mode: 0o600 });
  return { namespace, variables, failed, drain, consoleUrl: `${variables.QUORATE_URL}/console#token=${encodeURIComponent(token)}` };
}

/** Keeps the token of the last session. A job runs with the token that has declared it, so a new one changes every job. */
async function appToken(namespace: Cluster): Promise<string> {
  const saved = parseEnv(readIfExists(DEV_ENV_FILE))["QUORATE_TOKEN"] ?? "";
  const isKept =
    (await problemOfToken(namespace, WHOLE_APP, saved, Infinity)) === undefined &&
    Date.now() / 1_000 - readToken(saved).root.iat < TOKEN_KEPT_SECONDS;
  return isKept ? saved : issueToken(namespace, WHOLE_APP, { ttl: "365d" });
}
