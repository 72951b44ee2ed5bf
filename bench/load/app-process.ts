/** Runs a Hono app that calls a store once for each request, in its own process. This file is also that process's program. */
import { fork } from "node:child_process";
import { once } from "node:events";
import tls from "node:tls";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import type { Defer } from "../cleanup.ts";
import { type Access, openClient } from "../secured-clients.ts";
import { KEYS, type Operations } from "./production-operations.ts";
import type { PlainRequest } from "./requests.ts";

/** How many keys are written at a time before the app listens. */
const FILLERS = 50;

interface Listening {
  readonly port: number;
  /** The operations that its store has. */
  readonly operations: readonly string[];
}

/** A running app. */
export interface AppProcess extends Listening {
  readonly pid: number;
  /** Waits for the calls that were in progress when the load ended. */
  idle(): Promise<void>;
}

/** The request for which the app performs an operation. */
export const appRequest = (name: keyof Operations): PlainRequest => ({ method: "GET", path: `/${encodeURIComponent(name)}` });

/** Resolves when the app has written all keys, and listens. */
export async function forkApp(access: Access, defer: Defer): Promise<AppProcess> {
  const child = fork(import.meta.filename, [JSON.stringify(access)], { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  const exited = once(child, "exit");
  defer(() => (child.kill("SIGKILL"), exited));
  const reply = async (): Promise<unknown> => {
    const [message] = await Promise.race([once(child, "message"), exited.then(() => [])]);
    if (message === undefined) throw new Error(`the app that calls ${access.url} has exited`);
    return message;
  };
  const idle = async (): Promise<void> => {
    child.send("idle");
    await reply();
  };
  return { ...((await reply()) as Listening), pid: child.pid!, idle };
}

async function runApp(access: Access): Promise<void> {
  tls.setDefaultCACertificates([access.ca]);
  const client = await openClient(access, () => {}); // it is closed with the process
  let count = 0;
  const fill = async (): Promise<void> => {
    while (count < KEYS) await client.put(count++);
  };
  await Promise.all(Array.from({ length: FILLERS }, fill));

  const pending = new Set<Promise<unknown>>();
  const app = new Hono().get("/:operation", async (c) => {
    const call = client[c.req.param("operation") as keyof Operations]!(count++);
    pending.add(call);
    await call.finally(() => pending.delete(call));
    return c.text("ok");
  });
  process.on("message", () => void Promise.allSettled(pending).then(() => process.send!("idle")));
  serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0 }, ({ port }) => {
    process.send!({ port, operations: Object.keys(client) } satisfies Listening);
  });
}

if (import.meta.main) {
  process.once("disconnect", () => process.exit());
  await runApp(JSON.parse(process.argv[2]!) as Access);
}
