/**
 * Continues the tab's session of the default store in a namespace. Only the server knows whether that works: an app accepts the
 * administrators of the default store, and a namespace with its own logins does not.
 */
import { NAMESPACE, STORE } from "../../base.ts";
import { storageName, token, user } from "../../state.ts";

const PROBE_MS = 15_000;

/** Keeps a session as that of the default store, for the next console that the tab opens. */
export function offerSession(session: { readonly token: string; readonly user: string }): void {
  // Passwords are never stored.
  if (session.token === "" || session.token.startsWith("Basic ")) return;
  for (const what of ["token", "user"] as const) sessionStorage.setItem(storageName(what, undefined), session[what]);
}

/** Takes the session from the link that `quorate dev` prints. Only on loopback, so that no link can replace a session in production. */
export function offerLinkedSession(): void {
  const linked = new URLSearchParams(location.hash.slice(1)).get("token");
  if (linked === null || location.hostname !== "127.0.0.1") return;
  history.replaceState(null, "", location.pathname + location.search);
  offerSession({ token: linked, user: "" }); // a link does not show whose token it has
}

/** Signs in with the session of the default store, unless the namespace refuses it or has a valid session already. Never throws. */
export async function adoptSession(): Promise<void> {
  const offered = sessionStorage.getItem(storageName("token", undefined)) ?? "";
  if (NAMESPACE === undefined || offered === "" || offered === token.value) return;
  if (token.value !== "" && !(await isRefused(token.value))) return;
  if (await isRefused(offered)) return;
  user.value = sessionStorage.getItem(storageName("user", undefined)) ?? "";
  token.value = offered;
}

/** The request needs a user, but no permissions and no leader. Other failures surface in the requests of the page. */
export async function isRefused(bearer: string): Promise<boolean> {
  try {
    const headers = { authorization: `Bearer ${bearer}` };
    const { status } = await fetch(`${STORE}/v1/incident?brief`, { headers, signal: AbortSignal.timeout(PROBE_MS) });
    return status === 401 || status === 403;
  } catch {
    return false;
  }
}
