/** Commands with a stalled member among their endpoints. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type RequestListener, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { errStalled } from "../../../core/replica/cluster/leadership.ts";
import { QUORATE_SCRIPT } from "../../support/servers/start-quorate.ts";

const STATUS = "/v3/maintenance/status";
const UNAVAILABLE = 14;

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** It knows a leader, and has an old revision. */
const stalled: RequestListener = ({ url }, response) => {
  if (url === STATUS) response.end(JSON.stringify({ header: { revision: "2" }, leader: "1" }));
  else response.writeHead(503).end(JSON.stringify({ code: UNAVAILABLE, message: errStalled().message }));
};

/** It never responds to the probe, so that the stalled member is always tried first. */
const healthy: RequestListener = ({ url }, response) => {
  if (url !== STATUS) response.end(JSON.stringify({ header: { revision: "9" } }));
};

async function run(words: string, ...members: RequestListener[]): Promise<string> {
  const endpoints = (await Promise.all(members.map(serve))).join(",");
  const flags = [`--endpoints=${endpoints}`, "--command-timeout=1m", "--dial-timeout=1m"];
  return (await promisify(execFile)(process.execPath, [QUORATE_SCRIPT, ...words.split(" "), ...flags])).stdout;
}

test.each([
  ["put k v", "OK\n"],
  ["compact", "compacted revision 9\n"],
])("%s uses the next endpoint", async (words, output) => {
  expect(await run(words, stalled, healthy)).toBe(output);
});

test("without another endpoint, the error names the cause, and leaves no doubt about the outcome", async () => {
  await expect(run("put k v", stalled)).rejects.toMatchObject({ stderr: `Error: ${errStalled().message}\n` });
});
