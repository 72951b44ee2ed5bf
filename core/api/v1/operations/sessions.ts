/** Operations for the sessions of the console: see session-tokens.ts. */
import * as z from "zod";
import { errAuthNotEnabled, errBadField } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { isSessionToken } from "../../../tokens/session-mark.ts";
import { checkUnscoped } from "../../../access/authorised-member.ts";
import { checkUser } from "../../../access/before-proposing.ts";
import { nameOf } from "../../../access/caller.ts";
import { isRevoked, revokeToken } from "../../../access/revoked-tokens.ts";
import { readSession, verifySession } from "../../../access/session-tokens.ts";
import { TokenIssuer, isKeyOfStore } from "../../../access/token-issuer.ts";
import { operation } from "../framework/operation.ts";
import { empty, json } from "../framework/reply.ts";
import { RequestCredentials } from "../framework/request-credentials.ts";
import type { V1Services } from "../framework/services.ts";
import { contextAs } from "../../../leader/runner-context.ts";
import { GROUPS } from "./operation-groups.ts";
import { checkRoomFor } from "./tokens.ts";

const create = operation("POST", "/v1/sessions", () => ({
  group: GROUPS.tokens,
  repeat: "none", // a recorded reply would store the token
  summary: "Begins a session, as the console does when a user signs in.",
  description:
    "Send a password or a login token. The session's token has all permissions of the user, and works on every member, also after a restart. It ends after 12 hours, with a new password, and when all tokens of the user or of the store are revoked.",
  replies: {
    201: {
      description: "The session.",
      schema: z.object({ token: z.string(), expiresAt: z.int().describe("In milliseconds since 1970.") }),
    },
  },
  handle: async ({ caller: admitted, request, services }) => {
    nameOf(admitted);
    const { member, caller } = await services.authenticator.loginOf(new RequestCredentials(request));
    if (!member.store.auth.enabled) throw errAuthNotEnabled();
    checkUnscoped(caller);
    checkUser(member.store.auth, nameOf(caller));
    // The new session would outlast either of them.
    if (caller.sessionId !== undefined || caller.identity !== undefined)
      throw errBadField("authorization", "authorization: must be a password or a login token");
    const { token, expiresAtMs } = await new TokenIssuer({ ...services, member }).issueSession(caller);
    return json(201, { token, expiresAt: expiresAtMs });
  },
}));

const end = operation("POST", "/v1/sessions/end", () => ({
  group: GROUPS.tokens,
  repeat: "none", // a repeat is harmless, and a full disk would refuse the record of the request
  summary: "Ends a session, with its streams and waiting calls.",
  description:
    "The token itself suffices as the credential of the request, also if it has ended. The user's other sessions, and the tokens and jobs that were created in this one, stay valid.",
  body: z.strictObject({ token: z.string().refine(isSessionToken, "must be the token of a session") }),
  replies: { 204: { description: "The token is invalid." } },
  handle: async ({ body: { token }, caller, request, services }) => {
    await services.member.readBarrier();
    const isOwn = new RequestCredentials(request).header("authorization") === token;
    if (!isOwn) checkUser(services.member.store.auth, nameOf(caller));
    const member = issuerOf(services, token);
    const claims = await verifySession(member.store.auth, token);
    if (claims === null || isRevoked(member.store, { id: claims.jti })) return empty(204);
    const { sub: user, jti: id, exp } = claims;
    checkRoomFor({ user }, member.store);
    await revokeToken(contextAs({ ...services, member }, ROOT), { id }, exp, services.wallMs(), user);
    return empty(204);
  },
}));

/** @throws QuorateError badField */
function issuerOf({ authenticator }: V1Services, token: string): Member {
  const { kid } = readSession(token);
  const issuer = authenticator.loginStores.find(({ store }) => isKeyOfStore(store.auth, kid));
  if (issuer === undefined) throw errBadField("token", "token: was not issued by this store; end the session where it began");
  return issuer;
}

export const sessionOperations = [create, end] as const;
