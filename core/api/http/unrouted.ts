/** Replies to requests that get to no route: those that the rules of access stop, and those for unknown paths. */
import type { Access } from "./access.ts";
import type { ApiReply, ApiRequest } from "./exchange.ts";
import type { PageRequest } from "./page-guard.ts";
import { unknownPathPage } from "./pages.ts";
import type { RouteTable } from "./route-table.ts";
import { decodePath, redirectUnclean } from "./url-path.ts";

/** The reply that a request gets whatever its path is. @param isSecure whether it came over TLS @returns undefined if it may go on */
export function replyOfAccess(access: Access, request: PageRequest, isSecure: boolean): ApiReply | undefined {
  const refusal = isSecure ? undefined : access.refuseHost(request.header("host"));
  return refusal ?? (request.method === "OPTIONS" ? access.preflight() : access.refusePage(request));
}

/** The reply to a request for which the table has no route. */
export function replyWithoutRoute(table: RouteTable, { method, path, query }: Pick<ApiRequest, "method" | "path" | "query">): ApiReply {
  const decoded = decodePath(path);
  const redirect = decoded === undefined ? undefined : redirectUnclean(decoded, { method, query });
  return redirect ?? unknownPathPage(path, table.knows(path));
}
