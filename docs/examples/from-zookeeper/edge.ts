/** Three things that a program did with znodes: `/members` lists children, `/enter` waits at a barrier, and `/next` returns a new number. */
import { fromEnv } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const q = fromEnv(env);
    switch (new URL(request.url).pathname) {
      case "/members": // getChildren of ephemeral znodes
        return Response.json((await q.group("workers").view()).members.map(({ id }) => id));
      case "/enter": // the barrier recipe: exists() with a watch until the znode is deleted
        await q.barrier("migration").wait({ wait: "20s", signal: request.signal });
        return new Response("open\n");
      case "/next": // Curator's SharedCount
        return Response.json({ number: `${await q.counter("orders").add()}` });
      default:
        return new Response("members, enter or next\n", { status: 404 });
    }
  },
};
