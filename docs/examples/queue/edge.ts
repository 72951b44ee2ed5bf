/** Processes the messages that are available, ten at a time. One that fails is retried later, without affecting the others. */
import { fromEnv } from "quorate-client/all";

async function send(recipient: string): Promise<void> {
  if (recipient === "") throw new Error("the message has no recipient");
  console.log("mailing", recipient);
}

export default {
  async fetch(_request: Request, env: { readonly QUORATE_URL: string }): Promise<Response> {
    const mail = fromEnv(env).queue("mail", { visibility: "1m" });
    const done: string[] = [];
    let batch = await mail.take({ max: 10 });
    while (batch.length > 0) {
      const sent = [];
      for (const message of batch) {
        try {
          await send(message.value);
          sent.push(message);
        } catch (error) {
          await message.nack({ reason: String(error) });
        }
      }
      done.push(...sent.map(({ value }) => value));
      // One request acknowledges those that were sent and takes the next batch.
      batch = await mail.take({ ack: sent, max: 10 });
    }
    return Response.json(done);
  },
};
