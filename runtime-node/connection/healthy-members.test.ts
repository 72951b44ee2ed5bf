import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { errNoLeader, errNotForLearner } from "../../core/errors.ts";
import { fetchFromHealthy } from "./healthy-members.ts";
import { nodeFetch } from "./node-fetch.ts";

/** Writes at a member that reports a leader, and refuses everything else with this error. */
async function writeAt({ message }: Error): Promise<Response> {
  const server = createServer(({ url }, response) => {
    const isStatus = url!.endsWith("/status");
    response.writeHead(isStatus ? 200 : 503).end(JSON.stringify(isStatus ? { leader: "1" } : { message }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const net = nodeFetch({});
  onTestFinished(() => {
    net.close();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return fetchFromHealthy(net.fetch, [url], 60_000)(`${url}/v3/kv/put`, { method: "POST", body: "{}" });
}

test("a learner's refusal counts as a request that was never sent, so that a write goes to another member", async () => {
  await expect(writeAt(errNotForLearner())).rejects.toMatchObject({ code: "ECONNREFUSED", message: "it is a learner" });
});

test("any other refusal keeps its body", async () => {
  expect(await (await writeAt(errNoLeader())).text()).toContain("no leader");
});
