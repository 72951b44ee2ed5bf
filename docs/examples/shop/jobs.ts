/** What the shop does in the background. Each job writes to the journal with `txn()`, which takes effect once however often it runs. */
import { type Txn, defineJobs, job, json } from "quorate-client";
import { z } from "zod";

/** These jobs are short, so the store need not wait long before it retries one. */
export const timeout = "3s";

export const record = (txn: Txn, line: string): Promise<unknown> => txn.append("journal/", line).commit();

// A job gets the event "reset" if the store has compacted changes that it has not delivered yet.
export const jobs = defineJobs({
  packers: job({ on: { service: "packers" }, timeout }, ({ event, txn }) => {
    if (event.type === "reset") return record(txn(), "packers may have changed");
    return record(txn(), `packer ${event.instance.id} is ${event.type === "service.up" ? "up" : "down"}`);
  }),

  prices: job({ on: { config: "prices" }, timeout }, async ({ q, txn }) => {
    const { entries } = await q.config("prices", json<number>()).read();
    await record(txn(), `prices: ${[...entries].map(([article, { value }]) => `${article} ${value}`).join(", ")}`);
  }),

  parcels: job({ input: z.string(), timeout }, async ({ input, message, q, txn }) => {
    // This is not part of the transaction, so it needs a key that is the same for each delivery.
    await q.topic("shipped").publish(input, { idempotencyKey: message.webhookId });
    await record(txn(), `${input} shipped`);
  }),

  shipped: job({ on: { topic: "shipped" }, timeout }, ({ event, txn }) =>
    record(txn(), event.type === "reset" ? "notifications were lost" : `customer notified of ${event.value}`),
  ),

  buyer: job({ on: { election: "buyer" }, timeout }, ({ event, txn }) =>
    record(txn(), event.type === "reset" ? "the leader may have changed" : `${event.leader?.value ?? "nobody"} leads`),
  ),

  visitors: job({ on: { prefix: "visitors/" }, timeout }, async ({ q, txn }) => {
    const [first] = (await q.keys("visitors/").all({ limit: 1 })).entries;
    await record(txn(), `${first?.value ?? "nobody"} is first in line`);
  }),

  report: job({ cron: "0 18 * * *", timeout }, async ({ q, txn }) => {
    const { entries } = await q.keys("sold/").all();
    await record(txn(), `report: ${entries.reduce((sum, { value }) => sum + Number(value), 0)} sold`);
  }),
});
