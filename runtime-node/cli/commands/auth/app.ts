/** `quorate app`: gives an app its own namespace, user, token and signing secret. */
import type { Command } from "commander";
import type { NamespaceStatus } from "../../../../core/api/admin/namespace-admin.ts";
import { APP_USER } from "../../../../core/api/auth/app-namespace.ts";
import { parseGeneration } from "../../../../core/api/auth/revoked-tokens.ts";
import { checkTtl } from "../../../../core/api/auth/token-checks.ts";
import { DEFAULT_NAMESPACE } from "../../../../core/api/http/choose-namespace.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { parseDuration } from "../../../../core/recipes/durations.ts";
import { isScopedToken, readToken } from "../../../../core/tokens/scoped-token.ts";
import { printError } from "../../../visible-text.ts";
import { type Run, newCommand, onCluster } from "../../client-command.ts";
import { namespaceSettings } from "../../connection/namespaces.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { Cluster } from "../../connection/cluster.ts";
import { pathOf } from "../cluster/namespace.ts";
import { checkRequirements } from "./app-requirements.ts";
import { checkIsApp, currentGeneration, secureNamespace, signingSecret } from "./app-setup.ts";
import { syncCommand } from "./app-sync.ts";
import { formatVariables, prepareEnvFile, updateEnvFile } from "./env-file.ts";

/** All keys of the namespace, and therefore all recipes. */
const ALLOW = ["kv:*:read,write"];

interface AppFlags {
  readonly out?: string;
  readonly ttl: string;
  /** Set for a rotation. */
  readonly overlap?: string;
  readonly revoke?: true;
}

/** Builds the command with its subcommands. */
export function command(): Command {
  const group = newCommand("app", "give an app its own namespace and credentials", [
    "app create shop --out .env.local --user root",
    "app create shop-preview --user root",
    "app rotate shop --overlap 7d --out .env.local --user root",
    "app sync https://shop.example/api/jobs --from .env.production",
  ]);
  group.withNotes(`
"create" and "rotate" need an administrator of the default store. For a Worker, pass its ADMIN_TOKEN with --token.
To list, limit or delete apps, use "quorate namespace".`);
  const create = newCommand("create", "create an app unless it exists, and print its environment variables");
  const rotate = newCommand("rotate", "issue a new token, and let the earlier ones expire");
  rotate.option("--overlap <DURATION>", "time for which the earlier tokens stay valid", "24h");
  rotate.addOption(
    rotate
      .createOption("--revoke", "after a leak: revoke the earlier tokens, stop their jobs and replace the signing secret")
      .conflicts("overlap"),
  );
  for (const part of [create, rotate]) {
    part.argument("<name>", "name of the app and of its namespace");
    // Not --env-file: Node takes that flag for itself, wherever it stands.
    part.option("--out <FILE>", "set the variables in this file, such as .env.local, and make Git ignore it");
    part.option("--ttl <DURATION>", "time until the token expires", "365d");
    group.addCommand(onCluster<AppFlags>(part, (run, [name], flags) => provide(run, name!, flags, part.optsWithGlobals())));
  }
  return group.addCommand(syncCommand());
}

async function provide({ cluster, print }: Run, name: string, flags: AppFlags, given: Record<string, unknown>): Promise<void> {
  const { out, overlap, revoke = false } = flags;
  checkArguments(name, flags);
  const path = await pathOf(cluster, name);
  const jobsNote = await checkRequirements(cluster, name, given);
  const saved = out === undefined ? {} : prepareEnvFile(out);
  const status = await (overlap === undefined ? cluster.v1<NamespaceStatus>("PUT", path, {}) : cluster.v1<NamespaceStatus>("GET", path));
  const namespace = await Cluster.open(namespaceSettings(cluster.settings, name));
  try {
    await checkIsApp(namespace, status);
    if (!status.authEnabled) await secureNamespace(namespace);
    // If the store refuses this TTL, the app must keep its token. The revocation ends the trial token too.
    if (revoke) await issueToken(namespace, { ttl: flags.ttl });
    // First, so that a leaked token cannot read the new secret.
    if (revoke) await namespace.v1("POST", "/v1/tokens/revoke", { user: APP_USER });
    const secret = await signingSecret(namespace, { renew: revoke });
    const url = namespace.settings.endpoints.join(",");
    const kept = overlap === undefined && saved["QUORATE_URL"] === url ? saved["QUORATE_TOKEN"] : undefined;
    const token = kept !== undefined && (await isCurrent(namespace, kept)) ? kept : await issueToken(namespace, flags);
    const variables = { QUORATE_URL: url, QUORATE_TOKEN: token, QUORATE_SIGNING_SECRET: secret };
    if (out === undefined) print.show({ simple: () => formatVariables(variables), json: () => variables });
    else {
      updateEnvFile(out, variables);
      print.show({ simple: () => utf8Encode(`Wrote the credentials of ${name} to ${out}\n`), json: () => ({ name, file: out }) });
      if (kept !== undefined && kept !== token) printError("Note: the file's token was invalid or had been rotated. Deploy the new one.");
    }
  } finally {
    namespace.close();
  }
  if (revoke) printError("Note: the app's jobs have stopped. Deploy both new secrets, and then sync or declare the jobs again.");
  else if (overlap !== undefined)
    printError(
      `Note: deploy the new token within ${overlap}, when the earlier ones expire. Then sync the jobs, which until then depend on the administrator who issued their token.`,
    );
  else if (!status.authEnabled) printError(`Note: ${jobsNote}`);
}

function checkArguments(name: string, { ttl, overlap }: AppFlags): void {
  if (name === DEFAULT_NAMESPACE) throw new CommandError("the default store cannot be an app: choose another name", EXIT.usage);
  if (overlap !== undefined) durationMs("--overlap", overlap);
  const ttlMs = durationMs("--ttl", ttl);
  if (ttlMs === 0) throw new CommandError("--ttl must be above 0", EXIT.usage);
  checkTtl(ttlMs);
}

function durationMs(flag: string, text: string): number {
  const ms = /[a-z]$/.test(text) ? parseDuration(text) : undefined;
  if (ms === undefined)
    throw new CommandError(`${flag} is ${JSON.stringify(text)}; expected a duration with a unit, such as 30d`, EXIT.usage);
  return ms;
}

/** Issues a token for the app of a namespace. */
export async function issueToken(namespace: Cluster, { ttl, overlap }: AppFlags): Promise<string> {
  return (await namespace.v1<{ token: string }>("POST", "/v1/tokens", { user: APP_USER, allow: ALLOW, ttl, overlap })).token;
}

/** Whether a token is valid, and no rotation is about to end it. */
export async function isCurrent(namespace: Cluster, token: string): Promise<boolean> {
  return (await isValid(namespace, token)) && parseGeneration(readToken(token).root.jti) === (await currentGeneration(namespace));
}

async function isValid({ settings }: Cluster, token: string): Promise<boolean> {
  if (!isScopedToken(token)) return false;
  const { login: _, ...connection } = settings;
  const asApp = await Cluster.open({ ...connection, token });
  try {
    await asApp.v1("GET", "/v1/locks?limit=1");
    return true;
  } catch (error) {
    if (isQuorateError(error) && error.code === "unauthenticated") return false;
    throw error;
  } finally {
    asApp.close();
  }
}
