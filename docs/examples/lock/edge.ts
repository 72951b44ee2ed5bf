/** POST increases a counter while it holds a lock; GET returns the count. */
import { type ConnectOptions, fromEnv, isQuorateError, isUnavailable } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }, context: ConnectOptions): Promise<Response> {
    const q = fromEnv(env, context);
    if (request.method !== "POST") return Response.json({ count: (await q.kv.get("count"))?.value ?? "0" });
    try {
      return await q.withLock("count", { read: ["count"], wait: "10s", signal: request.signal }, async (hold, { values }) => {
        const count = Number(values.count?.value ?? 0) + 1;
        await q.fence("printer", hold.fence); // for systems that cannot compare fencing tokens themselves
        await hold.txn().put("count", `${count}`).commitAndRelease(); // the store refuses this write if the lock is lost
        return Response.json({ fence: `${hold.fence}` });
      });
    } catch (error) {
      if (isUnavailable(error)) return new Response("the store is unavailable\n", { status: 503 });
      if (isQuorateError(error) && error.reason === "held") return new Response("another one has the lock\n", { status: 423 });
      throw error;
    }
  },
};
