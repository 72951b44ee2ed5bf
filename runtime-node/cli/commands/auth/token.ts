/** `quorate token`: creates, narrows and revokes scoped tokens, which allow less than their user may do. */
import type { Command } from "commander";
import { identifiesStore, lacksCheckDigits } from "../../../../core/access/token-id.ts";
import type { ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { revocationOf, throwUnlessEnded } from "../../../../client/tokens/tokens.ts";
import { QuorateError, isQuorateError } from "../../../../core/errors.ts";
import { attenuate, isScopedToken } from "../../../../core/tokens/scoped-token.ts";
import { withUnit } from "../../../../core/recipes/durations.ts";
import { durationOf, newCommand, onCluster, outputSettingsOf, reportErrors } from "../../client-command.ts";
import { listNamespaces, namespaceIn, namespaceSettings } from "../../../connection/namespaces.ts";
import { Cluster } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { printError } from "../../../visible-text.ts";
import { Printer } from "../../output/printer.ts";
import { warnOfStoppedJobs } from "./stopped-jobs.ts";

interface TokenFlags {
  readonly allow?: readonly string[];
  readonly ttl?: string;
}

export function command(): Command {
  const group = newCommand("token", "create tokens that are limited to certain keys or locks and expire", [
    "token create --allow locks:deploy-*:acquire --allow kv:/app/config/*:read --ttl 1h --user ann:secret",
    "token narrow q1.eyJ... --allow locks:deploy-web:acquire --ttl 10m",
    "token revoke q1.eyJ... --user ann:secret",
  ]);
  for (const part of [create(), narrow(), revoke()]) group.addCommand(part);
  return group;
}

const collect = (one: string, before: readonly string[] | undefined): readonly string[] => [...(before ?? []), one];

const ALLOW = "what the token allows, as KIND:NAME:VERBS, such as locks:deploy-*:acquire; can be repeated";

function create(): Command {
  const command = newCommand("create", "create a token for the current user");
  command.option("--allow <ENTRY>", ALLOW, collect);
  command.option("--ttl <DURATION>", "time until the token expires", "1h");
  return onCluster<TokenFlags>(command, async ({ cluster, print }, _, { allow, ttl }) => {
    if (allow === undefined) throw new CommandError("missing --allow, for example --allow locks:deploy-*:acquire", EXIT.usage);
    const body = { allow, ttl: withUnit(durationOf(ttl!, "--ttl")) };
    const reply = await cluster.v1<ReplyOf<"POST /v1/tokens">>("POST", "/v1/tokens", body);
    print.show({ simple: () => `${reply.token}\n`, json: () => reply });
  });
}

function narrow(): Command {
  const command = newCommand("narrow", "derive a token with fewer permissions, offline").argument("<token>", "token to derive from");
  command
    .option("--allow <ENTRY>", ALLOW, collect)
    .option("--ttl <DURATION>", "time until the token expires (default: that of the original token)");
  return command.action((token: string, { allow, ttl }: TokenFlags) =>
    reportErrors(async () => {
      const print = new Printer(outputSettingsOf(command));
      const ms = ttl === undefined ? undefined : durationOf(ttl, "--ttl");
      const exp = ms === undefined ? {} : { exp: Math.floor((Date.now() + ms) / 1000) };
      const made = await attenuate(token, { ...(allow === undefined ? {} : { allow }), ...exp }).catch((error: unknown) => {
        if (error instanceof QuorateError) throw new CommandError(error.message, EXIT.usage);
        throw error;
      });
      print.show({ simple: () => `${made}\n`, json: () => ({ token: made }) });
    }),
  );
}

function revoke(): Command {
  const command = newCommand("revoke", "revoke a token, and all derived from it").argument(
    "[token]",
    "the token, or its ID, which `token create --write-out json` prints",
  );
  command.option("--all", "revoke all tokens of the cluster");
  command.option("--all-of <USER>", "revoke all tokens that a user has or has issued");
  command.option("--force", "with --all-of: revoke them even if that stops an app");
  command.withNotes(`
Each namespace has its own tokens. With the endpoint of the default store, the command covers all namespaces, and fails with the names of
those that refuse it. With the endpoint of a namespace, it covers only that one.`);
  return onCluster<{ readonly all?: boolean; readonly allOf?: string; readonly force?: boolean }>(
    command,
    async ({ cluster, print }, [token], { all = false, allOf, force }) => {
      if (allOf !== undefined) {
        if (token !== undefined || all) throw new CommandError("--all-of cannot be combined with a token or --all", EXIT.usage);
        await cluster.v1("POST", REVOKE, { user: allOf, force });
        print.write("All tokens of the user revoked\n");
        return warnOfStoppedJobs(cluster);
      }
      if (force === true) throw new CommandError("--force needs --all-of", EXIT.usage);
      if ((token === undefined) !== all) throw new CommandError("name either the token or --all", EXIT.usage);
      if (token === undefined) await revokeEverywhere(cluster, (store) => store.v1("POST", "/v1/tokens/void"));
      else if (isScopedToken(token)) await revokeAtIssuer(cluster, token);
      else await revokeEverywhere(cluster, (store) => store.v1("POST", REVOKE, { id: token }));
      if (token === undefined || isScopedToken(token)) return print.write(all ? "All tokens revoked\n" : "Token revoked\n");
      print.write(`${describeRevokedId(cluster, token)}\n`);
      if (lacksCheckDigits(token))
        printError("Note: this ID has no check digits, so it is unknown whether a token has it. Compare it again.");
    },
  );
}

/** No store keeps a list of its tokens, so only the ID can show that it has had one. */
function describeRevokedId({ settings }: Cluster, id: string): string {
  const namespace = namespaceIn(settings.endpoints[0]!);
  if (namespace === undefined || identifiesStore(id)) return lacksCheckDigits(id) ? "ID revoked" : "Token revoked";
  return `ID revoked only in the namespace ${namespace}. If the token may be from elsewhere, repeat this at the default store.`;
}

const REVOKE = "/v1/tokens/revoke";
const REPEAT = "Repeat the command with --endpoints URL/ns/NAME, as an administrator of that namespace";

/** Sends a request to one store: the default store, or a namespace. */
type Send = (store: Cluster) => Promise<unknown>;

/** Whether a store has refused an ID because it has not issued it. */
const isUnknownId = ({ details }: QuorateError): boolean => details["field"] === "id";

/** Revokes as much as possible, because stopping at the first refusal would leave more tokens valid. */
async function revokeEverywhere(cluster: Cluster, send: Send): Promise<void> {
  let refusal: QuorateError | undefined;
  await send(cluster).catch((error: unknown) => {
    if (!isQuorateError(error) || !isUnknownId(error)) throw error;
    refusal = error;
  });
  const namespaces = await listNamespaces(cluster).catch((error: unknown) => {
    if (refusal !== undefined || !isQuorateError(error)) throw refusal ?? error;
    throw new CommandError(`revoked only in the default store, because the namespaces cannot be listed: ${error.message}. ${REPEAT}`);
  });
  const failures: string[] = [];
  for (const { name } of namespaces) {
    const error = await failureIn(cluster, name, send);
    if (error === undefined) refusal = undefined;
    else if (!isUnknownId(error)) failures.push(`${name} (${error.message})`);
  }
  if (failures.length > 0) {
    const outcome = refusal === undefined ? "revoked everywhere except in" : "the token is not revoked. It may belong to one of";
    throw new CommandError(`${outcome} these namespaces: ${failures.join(", ")}. ${REPEAT}`);
  }
  if (refusal !== undefined) throw refusal;
}

/** Only the store that has issued a token accepts it. */
async function revokeAtIssuer(cluster: Cluster, token: string): Promise<void> {
  const body = revocationOf(token);
  const send: Send = (store) => store.v1("POST", REVOKE, body).catch(throwUnlessEnded);
  try {
    await send(cluster);
  } catch (error) {
    if (!isQuorateError(error) || error.details["field"] !== "token") throw error;
    // If the caller may not list namespaces, the first error says what to do.
    const refusals: string[] = [];
    for (const { name } of await listNamespaces(cluster).catch(() => [])) {
      const failure = await failureIn(cluster, name, send);
      if (failure === undefined) return;
      if (failure.reason === "unsupported" || failure.reason === "noSpace") throw failure; // it is the issuer
      if (failure.details["field"] !== "token") refusals.push(`${name} (${failure.message})`);
    }
    if (refusals.length === 0) throw error;
    throw new CommandError(`the token is not revoked. It may belong to one of these namespaces: ${refusals.join(", ")}. ${REPEAT}`);
  }
}

/** Sends a request to a namespace. @returns undefined if it succeeds */
async function failureIn(cluster: Cluster, name: string, send: Send): Promise<QuorateError | undefined> {
  const namespace = await Cluster.open(namespaceSettings(cluster.settings, name));
  try {
    await send(namespace);
    return undefined;
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return error;
  } finally {
    namespace.close();
  }
}
