/** The web console on Workers. Its files are static assets, so they neither enlarge the bundle nor wake an object. */
import { type ConsoleFiles, consoleReply, isVisit, toConsole } from "../core/api/app/console.ts";
import { type Chosen, DEFAULT_NAMESPACE } from "../core/api/http/choose-namespace.ts";
import { fromUint8Array, toUint8Array } from "../core/bytes/bytes.ts";

/** All requests of the page go to the Worker that has served it. */
const NO_MEMBERS = { members: () => [] };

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
  if (!isWithin && (path !== "/" || assets === undefined || !isVisit(head))) return undefined;
  const { status, headers, body } = isWithin ? await consoleReply(head, NO_MEMBERS, async () => filesIn(assets)) : toConsole(head);
  return new Response(toUint8Array(body as Parameters<typeof toUint8Array>[0]), { status, headers });
}

function filesIn(assets: StaticAssets | undefined): ConsoleFiles {
  if (assets === undefined) throw new Error("bind its files to this Worker as static assets with the name CONSOLE");
  return {
    get: async (name) => {
      // The platform redirects requests for index.html.
      const reply = await assets.fetch(`https://console/${name === "index.html" ? "" : name}`);
      if (reply.status !== 200) return undefined;
      return { contentType: reply.headers.get("content-type") ?? "", body: fromUint8Array(new Uint8Array(await reply.arrayBuffer())) };
    },
  };
}
