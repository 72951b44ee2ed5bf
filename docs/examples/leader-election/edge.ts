/** GET returns the leader and the live members. POST tries to become leader, and then does what only the leader may do. */
import { type ConnectOptions, campaign, electionState, fromEnv, isQuorateError, readGroup, text } from "quorate-client";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }, context: ConnectOptions): Promise<Response> {
    const q = fromEnv(env, context);
    if (request.method !== "POST") {
      const [{ leader }, { members }] = await Promise.all([electionState(q, "db"), readGroup(q, "db")]);
      return Response.json({ leader: leader === null ? null : text.decode(leader.value), alive: members.map(({ id }) => id) });
    }
    try {
      await using leadership = await campaign(q, "db", text.encode("edge"), { wait: "1s", signal: request.signal });
      await q.txn().ifHeld(leadership).put("compacted", `${leadership.term}`).commit();
      return Response.json({ term: `${leadership.term}` });
    } catch (error) {
      if (isQuorateError(error) && error.reason === "held") return new Response("another one leads\n", { status: 409 });
      throw error;
    }
  },
};
