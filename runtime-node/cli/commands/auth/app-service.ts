/** A service of an app is a user with a role of the same name. The role keeps its grants, so a rotation needs no earlier token. */
import { createHmac } from "node:crypto";
import { appUserOf, isAppServiceName, serviceOfUser } from "../../../../core/access/app-namespace.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { SECRETS } from "../../../../core/recipes/push/target-keys.ts";
import { commonOf, entryPermits, parseEntry, parseNewEntry, textsOf } from "../../../../core/tokens/entry.ts";
import { printError } from "../../../visible-text.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { SECRET_BYTES, ensureUser, generationsOf } from "./app-setup.ts";

/** Checks `--service` and `--allow` before anything is created. @throws CommandError */
export function checkServiceFlags(service: string | undefined, allow: readonly string[] = []): void {
  if (service === undefined) {
    if (allow.length > 0) throw new CommandError("--allow needs --service: the app's own token allows everything", EXIT.usage);
    return;
  }
  if (!isAppServiceName(service)) {
    const rule = 'must have 1 to 63 letters, digits, ".", "_" and "-", beginning with a letter or digit';
    throw new CommandError(`--service ${JSON.stringify(service)} ${rule}`, EXIT.usage);
  }
  try {
    for (const entry of allow) parseNewEntry(entry);
  } catch (error) {
    throw isQuorateError(error) ? new CommandError(`--${error.message}`, EXIT.usage) : error;
  }
}

/** How to create a service, or give it its first grant. */
export const createAdvice = (app: string, service: string): string =>
  `quorate app create ${app} --service ${service} --allow services:${service}:register`;

/** Creates a service unless it exists, and adds grants. An existing service keeps all its grants, which running instances may need. */
export async function grantService(namespace: Cluster, service: string, allow: readonly string[]): Promise<readonly string[]> {
  const user = appUserOf(service);
  if (await wasDeleted(namespace, service)) await deleteRole(namespace, user);
  await ensureUser(namespace, user, [user]);
  const { allow: grants } = await namespace.v1<{ allow: string[] }>("POST", `/v1/roles/${user}/grant`, { allow });
  const given = allow.map(parseEntry).flatMap(textsOf);
  const others = grants.filter((grant) => !given.includes(grant));
  if (others.length > 0) {
    const removal = `quorate role revoke ${user} GRANT --endpoints ${namespace.settings.endpoints.join(",")}`;
    printError(`Note: ${service} keeps its earlier grants: ${others.join(", ")}. To remove one, run ${removal}`);
  }
  return grants;
}

/** Deleting a user revokes its tokens. That tells a deleted service from a new one whose role an administrator has prepared. */
async function wasDeleted(namespace: Cluster, service: string): Promise<boolean> {
  const { revokedBelow } = await generationsOf(namespace, appUserOf(service));
  return revokedBelow > 0 && !(await listServices(namespace)).includes(service);
}

/** As in etcd, a role outlives its user. Call this before adding the user, so that an interrupted run cannot keep the old grants. */
async function deleteRole(namespace: Cluster, role: string): Promise<void> {
  try {
    await namespace.call("auth/role/delete", { role }, { repeatable: true });
    printError(`Note: the role ${role} was left by a deleted service, and is replaced.`);
  } catch (error) {
    const isGone = isQuorateError(error) && error.message.endsWith("role name not found");
    if (!isGone) throw error;
  }
}

async function listServices(namespace: Cluster): Promise<readonly string[]> {
  const { users = [] } = await namespace.call<{ users?: string[] }>("auth/user/list", {}, { repeatable: true });
  return users.flatMap((user) => serviceOfUser(user) ?? []);
}

/** Returns the grants of an existing service. @throws CommandError if there are none */
export async function grantsOf(namespace: Cluster, app: string, service: string): Promise<readonly string[]> {
  const services = await listServices(namespace);
  if (!services.includes(service)) {
    const known = services.length === 0 ? "" : ` (it has ${services.join(", ")})`;
    throw new CommandError(`the app ${app} has no service ${service}${known}. To add it, give its grants: ${createAdvice(app, service)}`);
  }
  const { allow } = await namespace.v1<{ allow: string[] }>("GET", `/v1/roles/${appUserOf(service)}`);
  if (allow.length === 0) throw new CommandError(`the service ${service} has no grants. Add some: ${createAdvice(app, service)}`);
  return allow;
}

/** Whether grants allow declaring a push target. Without that, a service receives no jobs and needs no signing secret. */
export function mayServeJobs(grants: readonly string[]): boolean {
  return grants.map(parseEntry).some((entry) => entry.keys?.secrets !== undefined || entryPermits(entry, "write", commonOf(SECRETS)));
}

/** Derives a service's signing secret. It cannot sign the jobs of another service, and changes when the service's tokens are revoked. */
export async function serviceSecret(namespace: Cluster, service: string, appSecret: string): Promise<string> {
  const { revokedBelow } = await generationsOf(namespace, appUserOf(service));
  const digest = createHmac("sha512", appSecret).update(`service ${service} ${revokedBelow}`).digest();
  return `whsec_${digest.subarray(0, SECRET_BYTES).toString("base64")}`;
}
