/** The CPU time of a request through a gateway, compared with a proxy to a fixed address in the same process. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { freePort } from "../../test/helpers/free-port.ts";
import type { Defer } from "../cleanup.ts";
import { startListener } from "../gateway/listener.ts";
import { generate } from "../load/generate.ts";
import { threadsCpuMs } from "../process-cpu.ts";
import type { QuorateAccess } from "./quorate.ts";

const REQUESTS = 1_000;
const CONNECTIONS = 8;

/** Starts the server that stands for all instances. @returns its port */
export async function startInstance(defer: Defer): Promise<number> {
  const port = await freePort();
  const server = createServer((_, response) => response.end("ok")).listen(port, "127.0.0.1");
  defer(() => server.close());
  await once(server, "listening");
  return port;
}

/** Starts the gateway. @returns a function that measures the ratio for a service once */
export async function startMeteredGateway(
  { url, token }: QuorateAccess,
  instancePort: number,
  defer: Defer,
): Promise<(service: string) => Promise<number>> {
  const port = await freePort();
  const args = [join(import.meta.dirname, "gateway-app.ts"), `${port}`, `${instancePort}`];
  const env = { QUORATE_URL: url, QUORATE_TOKEN: token };
  const gateway = await startListener({ name: "the gateway", command: process.execPath, args, env, port }, defer);
  const cpuMsOf = async (path: string): Promise<number> => {
    const before = threadsCpuMs(gateway.pid);
    const requests = Array.from({ length: REQUESTS }, () => ({ method: "GET", path }) as const);
    const { errors } = await generate({ port, connections: CONNECTIONS, requests, once: true });
    if (errors > 0) throw new Error(`${errors} requests for ${path} have failed: ${gateway.output()}`);
    return threadsCpuMs(gateway.pid) - before;
  };
  return async (service) => (await cpuMsOf(`/${service}`)) / (await cpuMsOf("/plain"));
}
