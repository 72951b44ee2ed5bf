/** Issues the token of an app or of one of its services, and decides whether a saved one can stay. */
import { isDeepStrictEqual } from "node:util";
import { APP_USER } from "../../../../core/access/app-namespace.ts";
import { TOKEN_WARNING_MS } from "../../../../core/access/app-token-expiry.ts";
import { parseGeneration } from "../../../../core/access/token-id.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { readToken } from "../../../../core/tokens/scoped-token.ts";
import { Cluster } from "../../../connection/cluster.ts";
import { generationsOf } from "./app-setup.ts";

/** Whom a token is for, and what it allows. */
export interface TokenHolder {
  readonly user: string;
  readonly allow: readonly string[];
}

/** All keys of the namespace, and therefore all recipes. */
export const WHOLE_APP: TokenHolder = { user: APP_USER, allow: ["kv:*:read,write"] };

/** Issues a token. With an overlap, the holder's earlier tokens expire after it. */
export async function issueToken(
  namespace: Cluster,
  holder: TokenHolder,
  { ttl, overlap }: { readonly ttl: string; readonly overlap?: string },
): Promise<string> {
  return (await namespace.v1<{ token: string }>("POST", "/v1/tokens", { ...holder, ttl, overlap })).token;
}

/** The user that a token names, without verifying it; undefined if the text is no scoped token. */
export function userOfToken(token: string): string | undefined {
  try {
    return readToken(token).root.sub;
  } catch {
    return undefined;
  }
}

/**
 * Why a token must be replaced, as the end of a sentence about it; undefined if it is a valid one of this holder, and is not about to end.
 * @param ttlMs how long a new one would last
 */
export async function problemOfToken(
  namespace: Cluster,
  { user, allow }: TokenHolder,
  token: string,
  ttlMs: number,
): Promise<string | undefined> {
  if (userOfToken(token) !== user) return `was not one of ${user}`;
  const { root } = readToken(token);
  // Checked before the token is tried, because the store would report that an ended token is still being sent.
  const needsRenewal = (root.exp ?? Infinity) * 1_000 - Date.now() < TOKEN_WARNING_MS && ttlMs > TOKEN_WARNING_MS;
  if (needsRenewal) return `has ended or ends within ${TOKEN_WARNING_MS / 86_400_000} days`;
  if (parseGeneration(root.jti) !== (await generationsOf(namespace, user)).current) return "was rotated or revoked";
  if (user !== APP_USER && !isDeepStrictEqual(new Set(root.allow), new Set(allow))) return "had other grants";
  return (await isValid(namespace, token)) ? undefined : "was no longer valid";
}

async function isValid({ settings }: Cluster, token: string): Promise<boolean> {
  const { login: _, ...connection } = settings;
  const asApp = await Cluster.open({ ...connection, token });
  try {
    await asApp.v1("GET", "/v1/locks?limit=1");
    return true;
  } catch (error) {
    if (isQuorateError(error) && error.code === "unauthenticated") return false;
    // Only a valid token is checked for grants.
    if (isQuorateError(error) && error.code === "permissionDenied") return true;
    throw error;
  } finally {
    asApp.close();
  }
}
