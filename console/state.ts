/** State that all pages share. Most of it is kept in the browser's storage. */
import { signal } from "@preact/signals";
import { NAMESPACE } from "./base.ts";

const persisted = (store: Storage, name: string, initial: string, mayPersist: (now: string) => boolean = () => true) => {
  const value = signal(store.getItem(name) ?? initial);
  value.subscribe((now) => store.setItem(name, mayPersist(now) ? now : initial));
  return value;
};

const isPassword = (sent: string): boolean => sent.startsWith("Basic ");

/** Each namespace has its own users, but all share the browser's storage. @param namespace undefined for the default store */
export const storageName = (what: "token" | "user", namespace: string | undefined): string =>
  `quorate.${what}${namespace === undefined ? "" : `.${namespace}`}`;

/** Empty if not signed in. Forgotten when the tab is closed. */
export const token = persisted(sessionStorage, storageName("token", NAMESPACE), "", (now) => !isPassword(now));
/** Whether name and password replace the token, because there is no leader to issue one. They are never persisted. */
export const hasPassword = (): boolean => isPassword(token.value);
/** Name of the signed-in user. Empty if not signed in or signed in with a token. */
export const user = persisted(sessionStorage, storageName("user", NAMESPACE), "");
/** The error with which the server refuses `token`. While it is set, the page shows nothing of the session. */
export const refusal = signal<unknown>(undefined);
token.subscribe(() => (refusal.value = undefined));

/** What a user has to know after their session has ended. */
export interface Farewell {
  readonly text: string;
  readonly retry?: () => void;
}
export const farewell = signal<Farewell | undefined>(undefined);
/** `system`, `light` or `dark`. */
export const theme = persisted(localStorage, "quorate.theme", "system");
/** `yes` hides all controls that write. */
export const readOnly = persisted(localStorage, "quorate.readonly", "no");
/** `no` switches off the shortcuts that are a single key, which speech input can press by accident. */
export const singleKeys = persisted(localStorage, "quorate.keys", "yes");
/** Current path and query, still encoded. */
export const currentLocation = signal(location.pathname + location.search);
/** Whether the sign-in dialog is open. */
export const signingIn = signal(false);
