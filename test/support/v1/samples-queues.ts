/** Queues. */
import type { Sample, SampleRequest, SampleServer } from "./sample.ts";

const QUEUE = "/v1/queues/{name}";
const queue = "/v1/queues/jobs";

const takeOne = async (server: SampleServer): Promise<string> => {
  await server.call("POST", queue, "work");
  const [message] = (await server.call("POST", `${queue}/take`)) as unknown as [{ receipt: string }];
  return message.receipt;
};
const withReceipt =
  (act: string, more: object = {}) =>
  async (server: SampleServer): Promise<SampleRequest> => ({ path: `${queue}/${act}`, body: { receipt: await takeOne(server), ...more } });

const withRetry =
  (rest: string) =>
  async (server: SampleServer): Promise<SampleRequest> => {
    const failing = "/v1/queues/failing";
    await server.call("DELETE", `${failing}/messages`);
    await server.call("POST", failing, "work");
    const [{ id, receipt }] = (await server.call("POST", `${failing}/take`)) as unknown as [{ id: string; receipt: string }];
    await server.call("POST", `${failing}/nack`, { receipt, delay: "1h" });
    return { path: `${failing}/${rest.replace("{id}", id)}` };
  };

export const QUEUE_SAMPLES: readonly Sample[] = [
  { method: "PUT", path: QUEUE, status: 200, request: () => ({ path: queue, body: { maxLength: 1000 } }) },
  {
    method: "POST",
    path: QUEUE,
    status: 201,
    request: () => ({ path: `${queue}?priority=2&delay=1h&group=g`, body: "later", headers: { "idempotency-key": "j1" } }),
  },
  {
    method: "DELETE",
    path: `${QUEUE}/delayed/{id}`,
    status: 204,
    request: async (server) => ({ path: `${queue}/delayed/${(await server.call("POST", `${queue}?delay=1h`, "never"))["id"] as string}` }),
  },
  { method: "POST", path: QUEUE, status: 400, request: () => ({ path: `${queue}?priority=11`, body: "x" }) },
  {
    method: "POST",
    path: `${QUEUE}/batch`,
    status: 201,
    request: () => ({ path: `${queue}/batch`, body: { messages: ["a", { json: 1 }] } }),
  },
  { method: "GET", path: `${QUEUE}/messages`, status: 200, request: () => ({ path: `${queue}/messages` }) },
  { method: "POST", path: `${QUEUE}/take`, status: 200, request: () => ({ path: `${queue}/take?max=10&ack=auto` }) },
  { method: "POST", path: `${QUEUE}/take`, status: 204, request: () => ({ path: `${queue}/take?wait=20ms` }) },
  {
    method: "POST",
    path: `${QUEUE}/take`,
    status: 204,
    request: async (server) => ({ path: `${queue}/take`, body: { acknowledge: [await takeOne(server)] } }),
  },
  {
    method: "POST",
    path: `${QUEUE}/take`,
    status: 409,
    request: async (server) => {
      const receipt = await takeOne(server);
      await server.call("POST", `${queue}/nack`, { receipt, dead: true });
      return { path: `${queue}/take`, body: { acknowledge: [receipt] } };
    },
  },
  {
    method: "GET",
    path: `${QUEUE}/flight`,
    status: 200,
    request: async (server) => {
      await takeOne(server);
      return { path: `${queue}/flight` };
    },
  },
  {
    method: "POST",
    path: `${QUEUE}/dead/{id}/redrive`,
    status: 204,
    request: async (server) => {
      await server.call("POST", `${queue}/nack`, { receipt: await takeOne(server), dead: true });
      const [{ id }] = (await server.call("GET", `${queue}/dead`)) as unknown as [{ id: string }];
      return { path: `${queue}/dead/${id}/redrive` };
    },
  },
  { method: "POST", path: `${QUEUE}/dead/{id}/redrive`, status: 404, request: () => ({ path: `${queue}/dead/7/redrive` }) },
  {
    method: "DELETE",
    path: `${QUEUE}/dead/{id}`,
    status: 204,
    request: async (server) => {
      await server.call("POST", `${queue}/nack`, { receipt: await takeOne(server), dead: true });
      const [{ id }] = (await server.call("GET", `${queue}/dead`)) as unknown as [{ id: string }];
      return { path: `${queue}/dead/${id}` };
    },
  },
  { method: "POST", path: `${QUEUE}/ack`, status: 204, request: withReceipt("ack") },
  { method: "POST", path: `${QUEUE}/extend`, status: 200, request: withReceipt("extend", { visibility: "2m" }) },
  { method: "POST", path: `${QUEUE}/nack`, status: 204, request: withReceipt("nack", { dead: true, reason: "no such order" }) },
  {
    method: "POST",
    path: `${QUEUE}/ack`,
    status: 409,
    request: async (server) => {
      const receipt = await takeOne(server);
      await server.call("POST", `${queue}/nack`, { receipt });
      return { path: `${queue}/ack`, body: { receipt } };
    },
  },
  { method: "GET", path: QUEUE, status: 200, request: () => ({ path: queue }) },
  { method: "GET", path: `${QUEUE}/dead`, status: 200, request: () => ({ path: `${queue}/dead` }) },
  { method: "POST", path: `${QUEUE}/dead/redrive`, status: 200, request: () => ({ path: `${queue}/dead/redrive` }) },
  { method: "DELETE", path: `${QUEUE}/dead`, status: 200, request: () => ({ path: `${queue}/dead` }) },
  { method: "GET", path: `${QUEUE}/delayed`, status: 200, request: () => ({ path: `${queue}/delayed` }) },
  { method: "GET", path: `${QUEUE}/retries`, status: 200, request: withRetry("retries") },
  { method: "GET", path: `${QUEUE}/messages/{id}`, status: 200, request: withRetry("messages/{id}") },
  { method: "GET", path: `${QUEUE}/retries/count`, status: 200, request: withRetry("retries/count") },
  { method: "POST", path: `${QUEUE}/retries/run`, status: 200, request: withRetry("retries/run") },
  { method: "POST", path: `${QUEUE}/retries/{id}/run`, status: 204, request: withRetry("retries/{id}/run") },
  { method: "DELETE", path: `${QUEUE}/messages`, status: 204, request: () => ({ path: `${queue}/messages` }) },
  {
    method: "PUT",
    path: `${QUEUE}/condition`,
    status: 200,
    request: () => ({ path: `${queue}/condition`, body: { kind: "size", size: 5 } }),
  },
  { method: "GET", path: `${QUEUE}/condition`, status: 200, request: () => ({ path: `${queue}/condition` }) },
  { method: "DELETE", path: `${QUEUE}/condition`, status: 204, request: () => ({ path: `${queue}/condition` }) },
  { method: "GET", path: `${QUEUE}/condition`, status: 404, request: () => ({ path: `${queue}/condition` }) },
];
