/** Returns the stock and the price of an article. They come from two other services, which are looked up with one request. */
import { type Instance, instanceUrl } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    // `cf` enables Cloudflare's cache, which keeps the list for as long as the store allows, and revalidates it in the background.
    const options = { cf: { cacheEverything: true } } as RequestInit;
    const found = await fetch(`${env.QUORATE_URL}/v1/services?status=passing`, options);
    if (!found.ok) return new Response("the store does not answer\n", { status: 503 });
    const { services } = (await found.json()) as { readonly services: Readonly<Record<string, readonly Instance[]>> };
    const ask = async (name: string): Promise<string> => {
      const instances = services[name] ?? [];
      const one = instances[Math.floor(Math.random() * instances.length)];
      if (one === undefined) return "?";
      const reply = await fetch(new URL(new URL(request.url).pathname, instanceUrl(one)));
      return reply.text();
    };
    const [stock, price] = await Promise.all([ask("stock"), ask("prices")]);
    return new Response(`${stock} left, ${price} each\n`);
  },
};
