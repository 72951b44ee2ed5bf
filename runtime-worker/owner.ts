/** Recognises the owner of a hosted store: by the binding through which a request came, or by the admin token. */
import { originOf, pathAndQuery } from "../core/api/http/exchange-fetch.ts";
import { isOwnersUrl } from "../core/owner-address.ts";
import type { Settings } from "./settings.ts";

const TOKEN = "token=";

/** Whether the header `Authorization` has the admin token. */
export function hasAdminToken(request: Request, { adminToken }: Pick<Settings, "adminToken">): Promise<boolean> {
  return isToken(request.headers.get("authorization"), adminToken);
}

/** Whether a request that has arrived at an object may administer its namespace. */
export async function mayAdminister(request: Request, settings: Pick<Settings, "adminToken">): Promise<boolean> {
  return isOwnersUrl(request.url) || (await hasAdminToken(request, settings));
}

/** @param given with or without `Bearer`, because clients of etcd send a token alone */
async function isToken(given: string | null, adminToken: string | null): Promise<boolean> {
  const token = given?.replace(/^bearer +/i, "");
  // Most user tokens differ in length, which is no secret.
  return adminToken !== null && token?.length === adminToken.length && (await isSame(token, adminToken));
}

/**
 * Returns the owner's request without the admin token, which the store would reject as an unknown user token. Undefined for other callers.
 */
export async function ownersRequest(request: Request, { adminToken }: Pick<Settings, "adminToken">): Promise<Request | undefined> {
  if (isOwnersUrl(request.url)) return request;
  if (await isToken(request.headers.get("authorization"), adminToken)) {
    const headers = new Headers(request.headers);
    headers.delete("authorization");
    return new Request(request, { headers });
  }
  if (request.headers.get("upgrade") === null) return undefined;
  // Browsers cannot send headers with a WebSocket.
  const { path, query } = pathAndQuery(request.url);
  const fields = query.split("&");
  const [given] = new URLSearchParams(fields.find((field) => field.startsWith(TOKEN))).values();
  if (!(await isToken(given ?? null, adminToken))) return undefined;
  const rest = fields.filter((field) => !field.startsWith(TOKEN));
  return new Request(`${originOf(request.url)}${path}?${rest.join("&")}`, request);
}

/** Compares two strings in constant time. */
async function isSame(given: string, wanted: string): Promise<boolean> {
  const digest = async (text: string) => new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)));
  const [a, b] = await Promise.all([digest(given), digest(wanted)]);
  let difference = 0;
  for (let at = 0; at < a.length; at++) difference |= a[at]! ^ b[at]!;
  return difference === 0;
}
