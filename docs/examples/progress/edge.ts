/** POST processes the events published since the last call; GET returns the progress of a task. */
import { fromEnv, isQuorateError, text } from "quorate-client/all";

export default {
  async fetch(request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const q = fromEnv(env);
    if (request.method !== "POST") return Response.json((await q.task("import", text).state()).workers);
    const { events, after } = await q.topic("orders").read({ consumer: "mail" });
    try {
      for (const event of events) {
        console.log("mailing", event.value); // can happen twice if the function dies before the next line
        await event.ack();
      }
    } catch (error) {
      if (isQuorateError(error) && error.reason === "conflict") return new Response("another call is at it\n", { status: 409 });
      throw error;
    }
    return Response.json({ handled: events.length, after: events.at(-1)?.revision ?? after });
  },
};
