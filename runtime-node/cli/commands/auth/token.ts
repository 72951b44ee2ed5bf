/** `quorate token`: creates, narrows and revokes scoped tokens, which allow less than their user may do. */
import type { Command } from "commander";
import { QuorateError } from "../../../../core/errors.ts";
import { attenuate, isScopedToken } from "../../../../core/tokens/scoped-token.ts";
import { parseDuration } from "../../../../core/recipes/durations.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";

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
    const reply = await cluster.v1<{ token: string; id: string; expiresAt: number }>("POST", "/v1/tokens", { allow, ttl });
    print.show({ simple: () => `${reply.token}\n`, json: () => reply });
  });
}

function narrow(): Command {
  const command = newCommand("narrow", "derive a token with fewer permissions, offline").argument("<token>", "token to derive from");
  command
    .option("--allow <ENTRY>", ALLOW, collect)
    .option("--ttl <DURATION>", "time until the token expires (default: that of the original token)");
  return onCluster<TokenFlags>(command, async ({ print }, [token], { allow, ttl }) => {
    const ms = ttl === undefined ? undefined : parseDuration(ttl);
    if (ttl !== undefined && ms === undefined)
      throw new CommandError(`--ttl is ${JSON.stringify(ttl)}; expected a duration such as 10m`, EXIT.usage);
    const exp = ms === undefined ? {} : { exp: Math.floor((Date.now() + ms) / 1000) };
    const made = await attenuate(token!, { ...(allow === undefined ? {} : { allow }), ...exp }).catch((error: unknown) => {
      if (error instanceof QuorateError) throw new CommandError(error.message, EXIT.usage);
      throw error;
    });
    print.show({ simple: () => `${made}\n`, json: () => ({ token: made }) });
  });
}

function revoke(): Command {
  const command = newCommand("revoke", "revoke a token, and all derived from it").argument(
    "[token]",
    "the token, or its ID, which `token create --write-out json` prints",
  );
  command.option("--all", "revoke all tokens of the cluster");
  return onCluster<{ readonly all?: boolean }>(command, async ({ cluster, print }, [token], { all = false }) => {
    if ((token === undefined) !== all) throw new CommandError("name either the token or --all", EXIT.usage);
    if (token === undefined) await cluster.v1("POST", "/v1/tokens/void");
    else await cluster.v1("POST", "/v1/tokens/revoke", isScopedToken(token) ? { token } : { id: token });
    print.write(all ? "All tokens revoked\n" : "Token revoked\n");
  });
}
