/** Begins and ends the session of a tab. Nothing of one user's session may be left for the next. */
import { batch, signal } from "@preact/signals";
import { isSessionToken } from "../../../client/tokens/sessions.ts";
import { send, storeUrl } from "../../api.ts";
import { NAMESPACE } from "../../base.ts";
import { currentRoute, redirectTo } from "../../router.tsx";
import { farewell, storageName, token, user } from "../../state.ts";
import { forgetDrafts } from "../editor/drafts.ts";
import { forgetToasts } from "../toasts.tsx";

const END_MS = 10_000;
const STAYS_VALID = "Signed out. The token that you signed in with stays valid until it expires or is revoked.";
const NOT_KNOWN =
  "Signed out in this browser, but the server has not confirmed it, so the session is not known to have ended. It ends 12 hours after signing in, or with a new password.";

/** Changes whenever a user leaves. */
export const sessionCount = signal(0);

/** The namespace of each token that the tab keeps, or undefined for the default store. */
type Tokens = ReadonlyMap<string, string | undefined>;

function tokensOfTab(): Tokens {
  const tokens = new Map<string, string | undefined>();
  for (const [name, value] of Object.entries<string>(sessionStorage)) {
    const match = /^quorate\.token(?:\.(.+))?$/.exec(name);
    if (match !== null && value !== "") tokens.set(value, match[1]);
  }
  if (tokens.has(token.value)) tokens.set(token.value, NAMESPACE);
  return tokens;
}

/** The stores for which the tab keeps a token. */
export function signedInStores(): readonly string[] {
  return [...tokensOfTab().values()].map((namespace) => namespace ?? "the default store");
}

/** A duplicated tab has the same token, and shows the same user's data. */
const otherTabs = new BroadcastChannel("quorate.sign-out");
otherTabs.onmessage = ({ data: ended }: MessageEvent<readonly string[]>) => {
  const own = tokensOfTab();
  if (ended.some((one) => own.has(one))) signOut();
};

// The back button can restore a page as it was, after the user has signed out in the console of another namespace.
addEventListener("pageshow", ({ persisted }) => {
  if (!persisted || token.value === (sessionStorage.getItem(storageName("token", NAMESPACE)) ?? "")) return;
  forgetDrafts();
  location.reload();
});

/** Ends the tab's sessions in all namespaces, so that the next person cannot switch to one of them. */
export function signOut(): void {
  forgetAddress();
  leave();
}

/** The address can name a key. */
const forgetAddress = (): void => redirectTo(currentRoute().page);

function leave(): void {
  const tokens = tokensOfTab();
  for (const name of Object.keys(sessionStorage)) if (/^quorate\.(token|user)(\.|$)/.test(name)) sessionStorage.removeItem(name);
  batch(() => {
    forgetDrafts();
    forgetToasts();
    user.value = token.value = "";
    sessionCount.value++;
  });
  otherTabs.postMessage([...tokens.keys()]);
  void endAtServer(tokens);
}

/** Only sessions are ended: a token that was pasted may be the one that an app runs on. */
async function endAtServer(tokens: Tokens): Promise<void> {
  const sessions = [...tokens].filter(([one]) => isSessionToken(one));
  farewell.value = { text: "Signing out …" };
  const results = await Promise.allSettled(
    sessions.map(([one, namespace]) => {
      const call = { method: "POST", path: "/v1/sessions/end", body: { token: one }, token: one, repeatable: true } as const;
      return send(namespace === NAMESPACE ? call : { ...call, at: storeUrl(namespace) }, AbortSignal.timeout(END_MS));
    }),
  );
  if (results.some(({ status }) => status === "rejected")) farewell.value = { text: NOT_KNOWN, retry: () => void endAtServer(tokens) };
  else farewell.value = token.value === "" ? { text: sessions.length < tokens.size ? STAYS_VALID : "Signed out." } : undefined;
}

/** Unsaved changes are kept only for a user who signs in again. @param name empty for a pasted token, which may be anybody's */
export function beginSession(fresh: string, name: string): void {
  batch(() => {
    // After a pasted token, this may be the same person, who wants the page that they have opened.
    if (user.value !== "" && name !== user.value) forgetAddress();
    if (token.value !== "" && (name === "" || name !== user.value)) leave();
    else if (farewell.value?.retry === undefined) farewell.value = undefined;
    user.value = name;
    token.value = fresh;
  });
}
