/** `quorate app`: gives an app its own namespace, user, token and signing secret, and each of its services a narrower token. */
import type { Command } from "commander";
import type { NamespaceStatus } from "../../../../core/api/admin/namespace-admin.ts";
import { appUserOf, serviceOfUser } from "../../../../core/access/app-namespace.ts";
import { checkTtl } from "../../../../core/access/token-checks.ts";
import { DEFAULT_NAMESPACE } from "../../../../core/store/default-namespace.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { parseDuration } from "../../../../core/recipes/durations.ts";
import { printError } from "../../../visible-text.ts";
import { type Run, newCommand, onCluster } from "../../client-command.ts";
import { noteCreatedNamespace } from "../../../connection/created-namespaces.ts";
import { namespaceSettings } from "../../../connection/namespaces.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { Cluster } from "../../../connection/cluster.ts";
import { pathOf } from "../cluster/namespace.ts";
import { checkRequirements } from "./app-requirements.ts";
import { checkServiceFlags, createAdvice, grantService, grantsOf, mayServeJobs, serviceSecret } from "./app-service.ts";
import { checkIsApp, restoreAppUser, secureNamespace, signingSecret } from "./app-setup.ts";
import { syncCommand } from "./app-sync.ts";
import { type TokenHolder, WHOLE_APP, issueToken, problemOfToken, userOfToken } from "./app-token.ts";
import { formatVariables, prepareEnvFile, updateEnvFile } from "./env-file.ts";
import { STANDARD_STREAM } from "../../../standard-streams.ts";

const SECRET_VARIABLE = "QUORATE_SIGNING_SECRET";

interface AppFlags {
  readonly service?: string;
  readonly allow?: readonly string[];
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
    "app create shop --service orders --allow services:orders:register --out orders.env --user root",
    "app rotate shop --service orders --out orders.env --user root",
    "app rotate shop --overlap 7d --out .env.local --user root",
    "app sync https://shop.example/api/jobs --from .env.production",
  ]);
  group.withNotes(`
"create" and "rotate" need an administrator of the default store. For a Worker, pass its ADMIN_TOKEN with --token.
To list, limit or delete apps, use "quorate namespace".`);
  const create = newCommand("create", "create an app unless it exists, and print its environment variables");
  create.option(
    "--allow <GRANT>",
    "add a grant to the service, as KIND:NAME:VERBS, such as config:shop:read; can be repeated",
    (grant: string, earlier: string[] | undefined) => [...(earlier ?? []), grant],
  );
  const rotate = newCommand("rotate", "issue a new token, and let the earlier ones expire");
  rotate.option("--overlap <DURATION>", "time for which the earlier tokens stay valid", "24h");
  rotate.addOption(
    rotate
      .createOption("--revoke", "after a leak: revoke the earlier tokens, stop their jobs and replace the signing secret")
      .conflicts("overlap"),
  );
  for (const part of [create, rotate]) {
    part.argument("<name>", "name of the app and of its namespace");
    part.option("--service <NAME>", "only this service of the app, which has its own token and grants");
    // Not --env-file: Node takes that flag for itself, wherever it stands.
    part.option("--out <FILE>", "set the variables in this file, such as .env.local, and make Git ignore it");
    part.option("--ttl <DURATION>", "time until the token expires", "365d");
    group.addCommand(onCluster<AppFlags>(part, (run, [name], flags) => provide(run, name!, flags, part.optsWithGlobals())));
  }
  return group.addCommand(syncCommand());
}

async function provide({ cluster, print }: Run, name: string, flags: AppFlags, given: Record<string, unknown>): Promise<void> {
  const out = flags.out === STANDARD_STREAM ? undefined : flags.out;
  checkArguments(name, flags);
  const path = await pathOf(cluster, name);
  const jobsNote = await checkRequirements(cluster, name, given);
  const saved = out === undefined ? {} : prepareEnvFile(out);
  checkNoOtherService(saved["QUORATE_TOKEN"], flags);
  const status = await findOrCreate(cluster, { name, path }, flags);
  const namespace = await Cluster.open(namespaceSettings(cluster.settings, name));
  try {
    await checkIsApp(namespace, status);
    const isNew = !status.authEnabled;
    if (isNew) await secureNamespace(namespace);
    const credentials = await issueCredentials(namespace, name, flags, saved);
    const { variables, servesJobs } = credentials;
    if (out === undefined) print.show({ simple: () => formatVariables(variables), json: () => variables });
    else {
      saveCredentials(print, credentials, { name, service: flags.service, file: out });
      warnOfLostAddresses(out, saved["QUORATE_URL"] ?? "", variables.QUORATE_URL);
    }
    const isRotation = flags.overlap !== undefined;
    if (isRotation) printError(`Note: ${rotationNote(flags, servesJobs)}`);
    else if (isNew && servesJobs) printError(`Note: ${jobsNote}`);
  } finally {
    namespace.close();
  }
}

interface Credentials {
  readonly variables: { readonly QUORATE_URL: string; readonly QUORATE_TOKEN: string };
  /** Whether the holder may serve jobs. The variables then include its signing secret. */
  readonly servesJobs: boolean;
  /** Why the saved token was replaced, although it was meant to be kept. */
  readonly problem: string | undefined;
}

/** Issues a token, unless the saved one can be kept. @param saved the variables in the file of `--out` */
async function issueCredentials(
  namespace: Cluster,
  name: string,
  flags: AppFlags,
  saved: Readonly<Record<string, string | undefined>>,
): Promise<Credentials> {
  const { service, overlap, revoke = false } = flags;
  const holder = await prepareHolder(namespace, name, flags);
  if (revoke) {
    // If the store refuses this TTL, the app must keep its token. The revocation ends the trial token too.
    await issueToken(namespace, holder, { ttl: flags.ttl });
    // First, so that a leaked token cannot read the new secret.
    await namespace.v1("POST", "/v1/tokens/revoke", { user: holder.user });
  }
  const appSecret = await signingSecret(namespace, { renew: revoke && service === undefined });
  const secret = service === undefined ? appSecret : await serviceSecret(namespace, service, appSecret);

  const url = namespace.settings.endpoints.join(",");
  const mayKeepToken = overlap === undefined && saved["QUORATE_URL"] === url;
  const savedToken = mayKeepToken ? saved["QUORATE_TOKEN"] : undefined;
  const problem =
    savedToken === undefined ? undefined : await problemOfToken(namespace, holder, savedToken, durationMs("--ttl", flags.ttl));
  const keepsToken = savedToken !== undefined && problem === undefined;
  // After a revocation, an overlap would be reported as a time in which the earlier tokens still work.
  const token = keepsToken ? savedToken : await issueToken(namespace, holder, revoke ? { ...flags, overlap: "0s" } : flags);

  const servesJobs = mayServeJobs(holder.allow);
  const variables = { QUORATE_URL: url, QUORATE_TOKEN: token, ...(servesJobs && { [SECRET_VARIABLE]: secret }) };
  return { variables, servesJobs, problem };
}

function saveCredentials(
  print: Run["print"],
  { variables, servesJobs, problem }: Credentials,
  target: { readonly name: string; readonly service: string | undefined; readonly file: string },
): void {
  const { name, service, file } = target;
  updateEnvFile(file, variables, servesJobs ? [] : [SECRET_VARIABLE]);
  const whose = service === undefined ? name : `the service ${service} of ${name}`;
  print.show({ simple: () => utf8Encode(`Wrote the credentials of ${whose} to ${file}\n`), json: () => target });
  if (problem !== undefined) printError(`Note: the file's token ${problem}. Deploy the new one.`);
}

/** Returns the status of the app's namespace. A new one is reported, because its name may be mistyped. */
async function findOrCreate(
  cluster: Cluster,
  { name, path }: { readonly name: string; readonly path: string },
  { service, allow, overlap }: AppFlags,
): Promise<NamespaceStatus> {
  try {
    return await cluster.v1<NamespaceStatus>("GET", path);
  } catch (error) {
    const isMissing = isQuorateError(error) && error.code === "notFound";
    if (!isMissing || overlap !== undefined) throw error;
  }
  if (service !== undefined && allow === undefined)
    throw new CommandError(`there is no app ${name}. To create it, give the service's grants: ${createAdvice(name, service)}`);
  const status = await cluster.v1<NamespaceStatus>("PUT", path, {});
  noteCreatedNamespace(name);
  return status;
}

/** Returns whom the token is for, after adding the grants of `--allow`. */
async function prepareHolder(namespace: Cluster, name: string, { service, allow }: AppFlags): Promise<TokenHolder> {
  if (service === undefined) return restoreAppUser(namespace).then(() => WHOLE_APP);
  const grants = await (allow === undefined ? grantsOf(namespace, name, service) : grantService(namespace, service, allow));
  return { user: appUserOf(service), allow: grants };
}

/** A forgotten or wrong `--service` would give a service the access of another or of the whole app, and rotate the wrong tokens. */
function checkNoOtherService(savedToken: string | undefined, { service, out }: AppFlags): void {
  const saved = serviceOfUser(userOfToken(savedToken ?? "") ?? "");
  if (saved === undefined || saved === service) return;
  throw new CommandError(`${out} has the token of the service ${saved}: pass --service ${saved}, or choose another file`, EXIT.usage);
}

/** With fewer addresses, the program no longer fails over to all members. No URL is quoted, because it may contain a password. */
function warnOfLostAddresses(file: string, savedUrls: string, urls: string): void {
  const [before, now] = [savedUrls.split(",").length, urls.split(",").length];
  if (now >= before) return;
  const advice = "To keep failing over to all members, add the others to the file again, and pass them all in --endpoints next time";
  printError(`Warning: QUORATE_URL in ${file} had ${before} addresses, and now has ${now}. ${advice}.`);
}

function rotationNote({ service, overlap, revoke }: AppFlags, servesJobs: boolean): string {
  if (revoke && !servesJobs) return "the service's earlier tokens are revoked. Deploy the new one.";
  const holder = service === undefined ? "app" : "service";
  // Their secrets can be derived from the one that has leaked.
  const others = service === undefined ? " Services with jobs need a new signing secret too: rotate each with --service." : "";
  if (revoke) return `the ${holder}'s jobs have stopped. Deploy both new secrets, and then sync or declare the jobs again.${others}`;
  const sync = servesJobs ? " Then sync the jobs, which until then depend on the administrator who issued their token." : "";
  return `deploy the new token within ${overlap}, when the earlier ones expire.${sync}`;
}

function checkArguments(name: string, { service, allow, ttl, overlap }: AppFlags): void {
  checkServiceFlags(service, allow);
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
