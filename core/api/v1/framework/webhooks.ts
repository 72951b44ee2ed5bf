/** The `webhooks` of the OpenAPI document: the request that the store sends to a push target (core/leader/push-attempt.ts). */

const schema = { type: "string" };
const header = (name: string, description: string, required = true): object => ({ name, in: "header", required, description, schema });
const retryAfter = { "Retry-After": { description: "Seconds or a date, at most one day ahead.", schema } };

export const WEBHOOKS: Readonly<Record<string, object>> = {
  message: {
    post: {
      operationId: "receiveMessage",
      // OpenAPI Generator writes one file for each tag, and that of a webhook would replace that of the operations.
      tags: ["webhooks"],
      summary: "A message that the store pushes to the target of its queue, signed as in Standard Webhooks.",
      security: [],
      parameters: [
        header("webhook-id", "The same for all attempts to push a message."),
        header("webhook-timestamp", "Time of the attempt, in seconds since 1970."),
        header("webhook-signature", "Signatures of the ID, the timestamp and the body, separated by spaces."),
        header("quorate-queue", "Name of the queue, percent-encoded."),
        header("quorate-message", "ID of the message in the queue."),
        header("quorate-deliveries", "Number of this delivery, starting at 1."),
        header("quorate-receipt", "Send it as `Quorate-Ack` to acknowledge the message with a write."),
        header("quorate-protocol", "`jobs` if the target has that protocol, and expects the outcome in the response.", false),
        header("quorate-early-response", "`optional` if a long job need not send its status at once.", false),
        header("quorate-group", "Group of the message, percent-encoded.", false),
        header("quorate-scheduled-at", "For the run of a schedule: its time, in milliseconds since 1970.", false),
        header("quorate-scheduled-signature", "Signs `<webhook-id>.scheduled.<time>` in the same way as `webhook-signature`.", false),
      ],
      requestBody: {
        description: "The message, unchanged. Its content type can differ.",
        content: { "application/octet-stream": { schema: {} } },
      },
      responses: {
        "2XX": {
          description:
            "Acknowledges the message, when the response has ended. With the protocol `jobs`, it needs `Quorate-Outcome`, or a JSON body with the `webhook-id` as `id` and the `outcome` `done`.",
          headers: { "Quorate-Outcome": { description: "The handler has succeeded.", schema: { ...schema, enum: ["done"] } } },
        },
        429: { description: "Pauses the target, and does not count as a delivery.", headers: retryAfter },
        503: { description: "With `Retry-After`, the same as 429. Otherwise the message is retried.", headers: retryAfter },
        default: {
          description: "The message is retried.",
          headers: { ...retryAfter, "Quorate-Retry": { description: "Makes it a dead letter.", schema: { ...schema, enum: ["never"] } } },
        },
      },
    },
  },
};
