/** Operations for scoped tokens: see core/tokens. */
import * as z from "zod";
import { errBadField } from "../../../errors.ts";
import { must } from "../../../invariant.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { checkAdmin } from "../../auth/authorised-member.ts";
import { checkUser } from "../../auth/before-proposing.ts";
import { nameOf } from "../../auth/caller.ts";
import { expiryIn, revokeToken } from "../../auth/revoked-tokens.ts";
import { TokenIssuer } from "../../auth/token-issuer.ts";
import { callerOf } from "../framework/dispatch.ts";
import { contextAs } from "../jobs/job-context.ts";
import { durationField } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty, json } from "../framework/reply.ts";

const create = operation({
  method: "POST",
  path: "/v1/tokens",
  tag: "tokens",
  repeat: "none", // a recorded reply would store the token
  summary: "Creates a scoped token, with a subset of its user's permissions.",
  description:
    "Entries of `allow` have the form `kind:name:verbs`, such as `locks:deploy-*:acquire` or `kv:/app/*:read,write`. The holder of a token can derive a narrower one from it without a request.",
  body: z.strictObject({
    allow: z.array(z.string()).min(1),
    ttl: durationField,
    act: z
      .strictObject({
        method: z.enum(["GET", "PUT", "POST", "PATCH", "DELETE"]),
        path: z.string().startsWith("/v1/", "must start with /v1/"),
      })
      .optional()
      .describe("Allow only this request: its method, and its path with the query."),
  }),
  replies: {
    201: {
      description: "The token.",
      schema: z.object({
        token: z.string(),
        id: z.string().describe("Revokes this token and those derived from it."),
        expiresAt: z.int().describe("In milliseconds since 1970."),
      }),
    },
  },
  handle: async ({ body: { allow, ttl, act }, request, services }) => {
    if (ttl === 0) throw errBadField("ttl", "ttl: must be above 0, or the token has expired before you get it");
    const caller = await callerOf(request, services);
    const given = await new TokenIssuer(services).issue(caller, { allow, ttlMs: ttl, act });
    return json(201, { token: given.token, id: given.id, expiresAt: given.expiresAtMs });
  },
});

const revoke = operation({
  method: "POST",
  path: "/v1/tokens/revoke",
  tag: "tokens",
  summary: "Revokes a scoped token, and all derived from it.",
  description: "Send the token itself, which anyone who has it may do, or its ID, which requires the role `root`.",
  body: z.strictObject({ token: z.string().optional(), id: z.string().optional() }),
  replies: { 204: { description: "The token is invalid." } },
  handle: async ({ body: { token, id }, request, services }) => {
    const caller = await callerOf(request, services);
    const { auth } = services.member.store;
    checkUser(auth, nameOf(caller));
    if ((token === undefined) === (id === undefined)) throw errBadField("token", "token: send either the token or its id, but not both");
    if (id !== undefined) checkAdmin(services.member, caller);
    const root = token === undefined ? { jti: id!, exp: expiryIn(id!) } : await new TokenIssuer(services).rootOf(token);
    if (root !== null)
      await revokeToken(
        contextAs(services, ROOT),
        root.jti,
        must(root.exp, () => "a token that the server issued without an expiry"),
        services.wallMs(),
        nameOf(caller),
      );
    return empty(204);
  },
});

const revokeAll = operation({
  method: "POST",
  path: "/v1/tokens/void",
  tag: "tokens",
  summary: "Revokes all existing scoped tokens. Requires the role `root`.",
  replies: { 204: { description: "All tokens created so far are invalid." } },
  handle: async ({ member, services }) => {
    await new TokenIssuer(services).revokeAll(member);
    return empty(204);
  },
});

export const tokenOperations = [create, revoke, revokeAll] as const;
