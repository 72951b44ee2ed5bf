/** A page made of configuration: GET shows the banner, PUT publishes a new one, and GET /events streams each change. */
import { fromEnv, json } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const shop = fromEnv(env).config("shop", json<string>());
    if (request.method === "PUT") return Response.json({ revision: await shop.set("banner", await request.text()) });
    if (new URL(request.url).pathname === "/events") {
      const gone = new AbortController();
      const steps = shop.subscribe({ signal: gone.signal });
      const events = new ReadableStream({
        async pull(stream) {
          const { value } = await steps.next();
          if (value) stream.enqueue(new TextEncoder().encode(`data: ${JSON.stringify(value.entries.get("banner")?.value)}\n\n`));
        },
        cancel: () => gone.abort(), // the client has disconnected; the platform notices at the next event
      });
      return new Response(events, { headers: { "content-type": "text/event-stream" } });
    }
    const banner = await shop.get("banner");
    const etag = `"${banner?.revision ?? 0}"`;
    if (request.headers.get("if-none-match") === etag) return new Response(null, { status: 304, headers: { etag } });
    return new Response(`${banner?.value ?? ""}\n`, { headers: { etag } });
  },
};
