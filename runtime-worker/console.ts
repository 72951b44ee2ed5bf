/**
 * The web console on Workers, served without waking an object. The package contains its files as a module, because a Worker has only one
 * folder of static assets, which belongs to the app. A Worker that is bundled from the sources reads them from the binding `CONSOLE`.
 */
import { type ConsoleFiles, consoleReply, isVisit, toConsole } from "../core/api/app/console.ts";
import type { Chosen } from "../core/api/http/choose-namespace.ts";
import { DEFAULT_NAMESPACE } from "../core/store/default-namespace.ts";
import { fromUint8Array, toUint8Array } from "../core/bytes/bytes.ts";
import { BUNDLED_CONSOLE } from "./bundled-console.ts";

/** All requests of the page go to the Worker that has served it. */
const NO_MEMBERS = { members: () => [] };
/** Distinguishes the console's page from the home page of an app. */
const TITLE = "<title>Quorate</title>";

/**
 * Handles a request for the console, or a browser's request for the store's root.
 * @returns undefined for any other request
 */
export async function consoleResponse(
  request: Request,
  { path, name }: Chosen,
  assets: StaticAssets | undefined,
): Promise<Response | undefined> {
  const namespace = name === DEFAULT_NAMESPACE ? undefined : name;
  const head = { method: request.method, path, namespace, header: (field: string) => request.headers.get(field) ?? undefined };
  const isWithin = path === "/console" || path.startsWith("/console/");
  const hasFiles = BUNDLED_CONSOLE !== undefined || assets !== undefined;
  const isRedirected = path === "/" && hasFiles && isVisit(head);
  if (!isWithin && !isRedirected) return undefined;
  const load = async (): Promise<ConsoleFiles> => BUNDLED_CONSOLE ?? filesIn(assets);
  const { status, headers, body } = isWithin ? await consoleReply(head, NO_MEMBERS, load) : toConsole(head);
  return new Response(toUint8Array(body as Parameters<typeof toUint8Array>[0]), { status, headers });
}

function filesIn(assets: StaticAssets | undefined): ConsoleFiles {
  if (assets === undefined) throw new Error("bind its files to this Worker as static assets with the name CONSOLE");
  return {
    get: async (name) => {
      const isPage = name === "index.html";
      // The platform redirects requests for index.html.
      const reply = await assets.fetch(`https://console/${isPage ? "" : name}`);
      const body = fromUint8Array(new Uint8Array(await reply.arrayBuffer()));
      if (isPage && !body.includes(TITLE)) throw new Error("the static assets with the name CONSOLE are not the files of dist/console");
      return reply.status === 200 ? { contentType: reply.headers.get("content-type") ?? "", body } : undefined;
    },
  };
}
