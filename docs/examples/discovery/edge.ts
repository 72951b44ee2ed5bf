/** Forwards a request to a healthy instance of the service `api`. */
import { fromEnv, instanceUrl } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const one = await fromEnv(env).services.pick("api");
    if (one === undefined) return new Response("no instance of api is alive\n", { status: 503 });
    const { pathname, search } = new URL(request.url);
    try {
      return await fetch(new Request(new URL(pathname + search, instanceUrl(one)), request));
    } catch {
      return new Response(`${one.id} is listed but does not answer\n`, { status: 502 }); // it may have died a moment ago
    }
  },
};
