/** Finds the namespace of a request to the Worker. A namespace is one Durable Object, with its own keys, revisions, leases, users and quota. */
import { type Chosen, NAMESPACE_HEADER, type NotChosen, chooseNamespace } from "../core/api/http/choose-namespace.ts";
import { originOf, pathAndQuery } from "../core/api/http/exchange-fetch.ts";
import type { Settings } from "./settings.ts";

/** Paths of the list of namespaces, a namespace, its snapshot, and its backups. */
export const ADMIN_PATH = /^\/admin\/namespaces(?:\/([^/]+)(\/snapshot|\/backups)?)?$/;

/** Header that passes the store's mount path to an object. Only the Worker can set it. */
export const MOUNT = "quorate-mounted-at";

/** Calls `chooseNamespace` for a request. */
export function namespaceOf(request: Request, settings: Settings): Chosen | NotChosen {
  const host = originOf(request.url).replace(/^\w+:\/\//, "");
  return namedNamespace(pathAndQuery(request.url).path, settings, { header: request.headers.get(NAMESPACE_HEADER), host });
}

/** The same for a path alone. */
export function namedNamespace(path: string, { hostSuffix, names }: Settings, from = { header: null as string | null, host: "" }) {
  return chooseNamespace(path, from, { hostSuffix, names, namesSetting: "the variable NAMESPACE_NAMES" });
}
