/** GET returns the leader and the live members. POST tries to become leader, and then does what only the leader may do. */
import { type ConnectOptions, fromEnv, isQuorateError, isUnavailable, text } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }, context: ConnectOptions): Promise<Response> {
    const q = fromEnv(env, context);
    const election = q.election("db", text);
    if (request.method !== "POST") {
      const [leader, { members }] = await Promise.all([election.leader(), q.group("db").view()]);
      return Response.json({ leader: leader?.value ?? null, alive: members.map(({ id }) => id) });
    }
    try {
      const leadership = await election.campaign("edge", { wait: "1s", signal: request.signal });
      try {
        await q.txn().ifHeld(leadership).put("compacted", `${leadership.term}`).commit();
        return Response.json({ term: `${leadership.term}` });
      } finally {
        await leadership.resign();
      }
    } catch (error) {
      if (isUnavailable(error)) return new Response("the store is unavailable\n", { status: 503 });
      if (isQuorateError(error) && error.reason === "held") return new Response("another one leads\n", { status: 409 });
      throw error;
    }
  },
};
