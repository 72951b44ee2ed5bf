/**
 * Determines the namespace of a request from, in this order: the path `/ns/NAME/…`, the header `Quorate-Namespace`, the host name
 * `NAME.SUFFIX`. Otherwise, it is `default`.
 */
import { DEFAULT_NAMESPACE } from "../../store/default-namespace.ts";

export const NAMESPACE_HEADER = "quorate-namespace";
/** In a response: the name of its namespace, if that came into existence while the request was served. */
export const CREATED_HEADER = "quorate-namespace-created";
const PATH_PREFIX = "/ns/";
/** The format of a host name label, so that every namespace can be addressed in all three ways. */
const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** Whether a text can be the name of a namespace. */
export const isNamespaceName = (text: string): boolean => NAME.test(text);

/** Why a member that serves no namespaces refuses a request for one. */
export const namespacesOffMessage = (setting: string): string => `this member serves no namespaces: start it with ${setting}`;

/** Which namespaces there are, and how they are addressed. */
export interface NamespaceRules {
  /** Suffix with a leading dot. null: host names do not select a namespace. */
  readonly hostSuffix: string | null;
  /** Allowed namespaces. null: any, created by the first request. */
  readonly names: ReadonlySet<string> | null;
  /** The setting that has the names, for messages. */
  readonly namesSetting: string;
}

export interface Chosen {
  readonly name: string;
  /** Path of the request without the part that selects the namespace. */
  readonly path: string;
  /** That part, such as `/ns/orders`; empty if a header or the host selects it. */
  readonly base: string;
}

/** Why a request cannot be assigned to a namespace. */
export interface NotChosen {
  readonly status: 400 | 404;
  readonly why: string;
}

/** Removes the prefix `/ns/NAME` from a path, if it has one. */
export function withoutNamespace(path: string): string {
  const { length } = baseOf(path);
  return length === 0 ? path : path.slice(length) || "/";
}

/** See `Chosen.base`. */
function baseOf(path: string): string {
  if (!path.startsWith(PATH_PREFIX)) return "";
  const end = path.indexOf("/", PATH_PREFIX.length);
  return end < 0 ? path : path.slice(0, end);
}

/** Instead of a host, etcd's Go client 3.5.0 sends its endpoints, as in `#initially=[http://a:2379;http://b:2379]`. Later ones send the first. */
const FIRST_ENDPOINT = /^#initially=\[(?:https?:\/\/)?([^;\]/]*)/;

function nameInHost(host: string, suffix: string | null): string | undefined {
  if (suffix === null) return undefined;
  const bare = (FIRST_ENDPOINT.exec(host)?.[1] ?? host).toLowerCase().replace(/:\d+$/, "");
  return bare.endsWith(suffix) ? bare.slice(0, -suffix.length) : undefined;
}

/** @param path encoded path as sent @param host host name from the URL or header */
export function chooseNamespace(
  path: string,
  { header, host }: { readonly header: string | null; readonly host: string },
  { hostSuffix, names, namesSetting }: NamespaceRules,
): Chosen | NotChosen {
  const base = baseOf(path);
  const name = base === "" ? (header ?? nameInHost(host, hostSuffix) ?? DEFAULT_NAMESPACE) : base.slice(PATH_PREFIX.length);
  if (!NAME.test(name)) {
    return {
      status: 400,
      why: `namespace ${JSON.stringify(name)} must have 1 to 63 characters of a-z, 0-9 and "-", not beginning or ending with "-"`,
    };
  }
  if (names !== null && !names.has(name)) {
    return { status: 404, why: `namespace ${JSON.stringify(name)} does not exist here (see ${namesSetting})` };
  }
  return { name, path: withoutNamespace(path), base };
}
