/** Starts an app of this directory on a runtime. */
import { join } from "node:path";
import { freePort } from "../../helpers/free-port.ts";
import { type RuntimeName, runtime } from "../../helpers/runtimes.ts";
import { startServer } from "../../helpers/start-server.ts";
import { type WorkerProcess, startWorker } from "../../helpers/start-worker.ts";
import { tempDir } from "../../helpers/temp-dir.ts";
import { untilTrue } from "../../helpers/until-ready.ts";

/** Resolves when the gateway responds. */
export async function startGateway(name: RuntimeName | "workerd", storeUrl: string, file: string): Promise<WorkerProcess> {
  if (name === "workerd") return startWorker(join(import.meta.dirname, file), { STORE: storeUrl });
  const { command, args: flags } = runtime(name)!;
  const port = await freePort();
  const args = [...flags, join(import.meta.dirname, "serve.ts"), storeUrl, String(port), file];
  const server = await startServer({ name, command, args, port, dataDir: tempDir("gateway"), waitReady: false });
  await untilTrue(() => fetch(server.url).then(Boolean, () => false), { what: () => `the gateway responds: ${server.output()}` });
  return server;
}
