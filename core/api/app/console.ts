/**
 * Serves the files of the web console under `/console`. The host provides the files. This module defines what browsers may do with them:
 * the page runs only its own scripts, connects only to members of this cluster, and caches files with a hash in their name permanently.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { Member } from "../../replica/member.ts";
import type { ApiReply, ApiRequest, Route } from "../http/exchange.ts";
import { notFoundPage, textPage, withoutBody } from "../http/pages.ts";

/** One file of the console. */
export interface ConsoleFile {
  readonly contentType: string;
  readonly body: Bytes;
}

/** The console's files: the page as `index.html`, and its assets, whose names change with their content. */
export interface ConsoleFiles {
  get(name: string): ConsoleFile | undefined | Promise<ConsoleFile | undefined>;
}

/** What the console needs to know about the store. */
type MemberList = Pick<Member, "members">;

const PAGE = "index.html";
/** The page grows with each level of its path. */
const LEVELS_MAX = 256;
const ROOT = "/console/";
const HASHED_PREFIX = "assets/";

/**
 * @param load called for each request; rejects with a message that helps the user to fix the problem
 * @param namespace the name of the store, unless it is the default one
 */
export function consoleRoutes(member: MemberList, load: () => Promise<ConsoleFiles>, namespace?: string): Route[] {
  const handle = ({ method, path }: ApiRequest): Promise<ApiReply> => consoleReply({ method, path, namespace }, member, load);
  return [
    { method: "*", path: "/", kind: "unary", handle: toConsole },
    { method: "*", path: "/console", kind: "unary", handle },
    { method: "*", path: "/console/*", kind: "unary", handle },
  ];
}

/** Whether the request is a browser navigation. */
export function isVisit(request: Pick<ApiRequest, "method" | "header">): boolean {
  return (request.method === "GET" || request.method === "HEAD") && request.header("accept")?.includes("text/html") === true;
}

/** Redirects browsers to the console. Other clients get the same response as from etcd. */
export function toConsole(request: Pick<ApiRequest, "method" | "header">): ApiReply {
  const page = isVisit(request) ? textPage(302, "The console is at /console\n", { location: "/console" }) : notFoundPage();
  const reply = { ...page, headers: { ...page.headers, vary: "accept" } };
  return request.method === "HEAD" ? withoutBody(reply) : reply;
}

export interface ConsoleRequest extends Pick<ApiRequest, "method" | "path"> {
  /** The namespace that the request has selected, whose name is already validated. Absent for the default store. */
  readonly namespace?: string | undefined;
}

/** Answers a request for the console. @param load see `consoleRoutes` */
export async function consoleReply(request: ConsoleRequest, member: MemberList, load: () => Promise<ConsoleFiles>): Promise<ApiReply> {
  const { method } = request;
  if (method !== "GET" && method !== "HEAD") return textPage(405, "Method Not Allowed\n", { allow: "GET, HEAD" });
  const reply = await fileReply(member, request, load);
  return method === "HEAD" ? withoutBody(reply) : reply;
}

async function fileReply(member: MemberList, { path, namespace }: ConsoleRequest, load: () => Promise<ConsoleFiles>): Promise<ApiReply> {
  const name = path.slice(ROOT.length);
  const isAsset = name.startsWith(HASHED_PREFIX);
  if (name.split("/", LEVELS_MAX + 1).length > LEVELS_MAX) return textPage(414, `a path of the console has at most ${LEVELS_MAX} levels\n`);
  let file: ConsoleFile | undefined;
  try {
    file = await (await load()).get(isAsset ? name : PAGE); // all other paths are client-side routes
  } catch (error) {
    return textPage(503, `the console is not available: ${error instanceof Error ? error.message.replace(/[^\n\x20-\x7e]/g, "?") : "?"}\n`);
  }
  if (file === undefined) return notFoundPage();
  if (isAsset) {
    const headers = { "content-type": file.contentType, "cache-control": "public, max-age=31536000, immutable" };
    return { status: 200, headers: { ...headers, "x-content-type-options": "nosniff" }, body: file.body };
  }
  return {
    status: 200,
    headers: {
      "content-type": file.contentType,
      "cache-control": "no-cache",
      "content-security-policy": policy(member),
      "referrer-policy": "no-referrer",
      "x-content-type-options": "nosniff",
      "x-frame-options": "DENY",
    },
    body: withNamespace(withAssetPaths(file.body, path), namespace),
  };
}

/** Tells the page its namespace. Its URL does not show that if a host name or a proxy's header selects the namespace. */
function withNamespace(page: Bytes, namespace: string | undefined): Bytes {
  if (namespace === undefined) return page;
  return page.replace("<title>", `<meta name="quorate-namespace" content="${namespace}" /><title>`) as Bytes;
}

/** Rewrites the page's asset URLs for the depth of a client-side route. They are relative, because the store may be mounted at any path. */
function withAssetPaths(page: Bytes, path: string): Bytes {
  const up = path.startsWith(ROOT) ? "../".repeat(path.slice(ROOT.length).split("/").length - 1) : "console/";
  return page.replaceAll(`"${HASHED_PREFIX}`, `"${up}${HASHED_PREFIX}`) as Bytes;
}

/** The content security policy. The page may connect to the other members, so that it keeps working when the one that served it stops. */
function policy(member: MemberList): string {
  const origins = member.members().flatMap(({ clientUrls }) => clientUrls.map(originOf));
  // Only for the page's own origin does a source include WebSockets (CSP 3, section 6.7.2.8).
  const all = origins.filter((origin) => origin !== "").flatMap((origin) => [origin, origin.replace("http", "ws")]);
  const hosts = [...new Set(all)].join(" ");
  return `default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' ${hosts}; base-uri 'none'; form-action 'self'; frame-ancestors 'none'`;
}

/** The origin of a URL; empty if it is invalid, so that nothing else gets into the header. */
function originOf(url: string): string {
  return /^https?:\/\/[\w.:[\]-]+/.exec(url)?.[0] ?? "";
}
