/** The admin API of namespaces, and switching between their consoles. */
import { signal as valueSignal } from "@preact/signals";
import type { FailureCounts } from "../../../diagnosis/incident.ts";
import { type ApiCall, send, storeUrl } from "../../api.ts";
import { CLUSTER, NAMESPACE } from "../../base.ts";
import { storageName, token, user } from "../../state.ts";

/** The name under which the default store is shown and addressed. */
export const DEFAULT_STORE = "default";

/** As in `GET /admin/namespaces`. A Worker lists only the names. */
export interface ListedNamespace {
  readonly name: string;
  readonly keys?: number;
  readonly leases?: number;
  readonly countedLeases?: number;
  readonly watches?: number;
  readonly bytes?: number;
  /** null on Node, where namespaces share their files. */
  readonly diskBytes?: number | null;
  readonly quotaBytes?: number;
  readonly limits?: Readonly<Record<"maxLeases" | "maxWatches" | "requestsPerSecond", number | null>>;
  readonly failures?: FailureCounts;
  readonly authEnabled?: boolean;
  readonly ownLogins?: boolean;
  readonly alarms?: readonly { readonly alarm: string }[];
}

export interface NamespacePage {
  readonly namespaces: readonly ListedNamespace[];
  readonly more: boolean;
}

interface Session {
  readonly token: string;
  readonly user: string;
}

/** The session for the admin API: that of the default store, which the tab keeps while it is in a namespace with its own users. */
export function adminSession(): Session {
  const stored = (what: "token" | "user"): string => sessionStorage.getItem(storageName(what, undefined)) ?? "";
  if (NAMESPACE === undefined || stored("token") === "") return { token: token.value, user: user.value };
  return { token: stored("token"), user: stored("user") };
}

/** A request that follows the page to another member. @param path after `/admin/namespaces` */
function adminCall(path: string): ApiCall {
  return { method: "GET", path: `/admin/namespaces${path}`, at: storeUrl(undefined), token: adminSession().token };
}

/** Lists namespaces by name. Members answer from their own state, so this needs no leader. @throws QuorateError */
export function listNamespaces(after: string, limit: number, signal?: AbortSignal): Promise<NamespacePage> {
  return send(adminCall(`?after=${encodeURIComponent(after)}&limit=${limit}&serializable&failures`), signal);
}

/** The first namespaces, without their failures, which take a scan. @throws QuorateError */
export const firstNamespaces = (limit: number, signal: AbortSignal): Promise<NamespacePage> =>
  send(adminCall(`?limit=${limit}&serializable`), signal);

/** The names of all namespaces. @throws QuorateError */
export async function namespaceNames(signal?: AbortSignal): Promise<readonly string[]> {
  const names: string[] = [];
  for (let more = true; more;) {
    const page = await send<NamespacePage>(adminCall(`?after=${encodeURIComponent(names.at(-1) ?? "")}`), signal);
    names.push(...page.namespaces.map(({ name }) => name));
    ({ more } = page);
  }
  return names;
}

/** @throws QuorateError */
export const statusOf = (name: string, signal: AbortSignal): Promise<ListedNamespace> => send(adminCall(`/${name}`), signal);

/** Whether the store has namespaces, and the user may list them. */
export const hasNamespaces = valueSignal(false);

token.subscribe((now) => {
  hasNamespaces.value = false;
  void listNamespaces("", 1).then(
    () => (hasNamespaces.value ||= token.value === now),
    () => {},
  );
});

/** URL of a page in the console of a store. */
export const consoleOf = (name: string, page: string): string => `${CLUSTER}${name === DEFAULT_STORE ? "" : `/ns/${name}`}/console/${page}`;
