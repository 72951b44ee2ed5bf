/** Forwards a request to the less busy of two random nodes. */
import { fromEnv } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const node = await fromEnv(env).pool("web").pick({ strategy: "p2c" });
    if (node === undefined) return new Response("no node of web is alive\n", { status: 503 });
    const { pathname, search } = new URL(request.url);
    try {
      const reply = await fetch(new Request(`http://${node.address}${pathname}${search}`, request));
      return new Response(reply.body, { status: reply.status, headers: { ...Object.fromEntries(reply.headers), "x-node": node.id } });
    } catch {
      return new Response(`${node.id} does not answer\n`, { status: 502, headers: { "x-node": node.id } });
    }
  },
};
