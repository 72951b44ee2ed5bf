/**
 * The tokens of sessions, with which the console stays signed in. A login token cannot serve for that: nothing ends it, and a restarted
 * member forgets it. A session has all permissions of its user, and is signed and revoked like a scoped token, so nothing is stored until
 * it is ended.
 *
 *     s<scoped token>      signed with a secret that is derived from the store's key and the user's password hash
 *
 * So neither kind of token passes for the other, and a new password or a new user of the same name ends the session.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import type { Member } from "../replica/member.ts";
import type { TokenKey } from "../store/auth/auth-change.ts";
import type { AuthView } from "../store/auth/auth-store.ts";
import { secretsOf } from "../tokens/restored-key.ts";
import { type Root, mintToken, readToken, verifyToken } from "../tokens/scoped-token.ts";
import { SESSION_MARK } from "../tokens/session-mark.ts";
import type { Caller } from "./caller.ts";
import type { RevocationMonitor } from "./revocation-monitor.ts";
import { prepareRevocationCheck } from "./revoked-tokens.ts";
import type { SelfContained, TokenVerifier } from "./signed-tokens.ts";

/** A working day. */
export const SESSION_SECONDS = 12 * 3_600;

/** The claims of a session, which always expires. */
export type SessionClaims = Pick<Root, "sub" | "jti" | "iat"> & { readonly exp: number };

function sessionKey(auth: AuthView, name: string): TokenKey | undefined {
  const [key, user] = [auth.tokenKey, auth.user(name)];
  if (key === null || user === undefined) return undefined;
  return { id: key.id, secret: (secretsOf(key)[0]! + utf8Encode(` session ${user.hash}`)) as Bytes };
}

/** @returns undefined if the user does not exist, or the store has no key yet */
export function mintSession(auth: AuthView, claims: SessionClaims): Promise<string> | undefined {
  const key = sessionKey(auth, claims.sub);
  return key && mintToken(key, claims).then((token) => SESSION_MARK + token);
}

/** Reads a session token, without checking its signature. @throws QuorateError badField */
export const readSession = (token: string): Root => readToken(token.slice(SESSION_MARK.length)).root;

/** Checks the signature against the current key and password, but neither the expiry nor the revocation list. */
export async function verifySession(auth: AuthView, token: string): Promise<SessionClaims | null> {
  let key: TokenKey | undefined;
  try {
    key = sessionKey(auth, readSession(token).sub);
  } catch {
    return null; // malformed
  }
  const verified = await verifyToken(token.slice(SESSION_MARK.length), (kid) => (kid === key?.id ? key : undefined));
  if (verified?.restrictions.length !== 1) return null; // a narrowed token would promise a restriction that nothing enforces
  const { sub, jti, iat, exp = 0 } = verified.root;
  return key?.secret === sessionKey(auth, sub)?.secret ? { sub, jti, iat, exp } : null;
}

/** A session with a valid signature. */
export interface Session extends SelfContained {
  readonly caller: Caller & { readonly isCurrent: () => boolean };
}

export interface SessionVerifierOptions {
  readonly member: Member;
  readonly revocations: RevocationMonitor;
  readonly wallMs: () => number;
  /** Resolves when this member has applied everything committed so far, which may include a new key or password. */
  readonly caughtUp: () => Promise<void> | undefined;
}

/** Verifies the sessions of one store. */
export function sessionVerifier({ member, revocations, wallMs, caughtUp }: SessionVerifierOptions): TokenVerifier<Session> {
  const verify = async (token: string): Promise<Session | null> => {
    const { auth } = member.store;
    let claims = await verifySession(auth, token);
    if (claims === null) {
      await caughtUp();
      claims = await verifySession(auth, token);
    }
    if (claims === null) return null;
    const { sub: user, jti: id, exp } = claims;
    const [ref, hash] = [{ id, kid: auth.tokenKey?.id }, auth.user(user)?.hash];
    const isRevoked = prepareRevocationCheck(member, ref, user);
    const isCurrent = (): boolean =>
      auth.enabled && auth.tokenKey?.id === ref.kid && auth.user(user)?.hash === hash && wallMs() < exp * 1_000 && !isRevoked(wallMs());
    return {
      expiresAtMs: exp * 1_000,
      caller: { user, sessionId: id, isCurrent, isLoggedIn: isCurrent, onRevoked: revocations.of(ref, user) },
    };
  };
  return { verify, wallMs };
}
