/** Returns the stock of each article. The store calls `/health` to check that this deployment still works. */
const STOCK: Readonly<Record<string, number>> = { "/tea": 7 };

export default {
  fetch(request: Request): Response {
    const { pathname } = new URL(request.url);
    return new Response(pathname === "/health" ? "ok" : String(STOCK[pathname] ?? 0));
  },
};
