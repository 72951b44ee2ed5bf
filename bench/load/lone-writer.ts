/**
 * A client that writes one small key again and again, and notes its longest wait. It has a thread of its own, so that the time which the
 * benchmark takes to prepare a load or to collect its garbage is not counted against the server.
 */
import { once } from "node:events";
import http from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { type MessagePort, Worker, parentPort, workerData } from "node:worker_threads";
import { base64 } from "./requests.ts";

/** Time between two writes. */
const WRITE_EVERY_MS = 2;
/** Less than the timeout of a request in both servers. */
const GIVEN_UP_MS = 5_000;

/** Resolves when the first write is done. @returns a function that ends the writing, and returns the longest wait in milliseconds */
export async function startLoneWriter(port: number): Promise<() => Promise<number>> {
  const thread = new Worker(import.meta.filename, { workerData: { loneWriterPort: port } });
  await once(thread, "message");
  const ended = once(thread, "message") as Promise<[number]>;
  ended.catch(() => undefined); // whoever ends the writing gets the error
  return async () => {
    thread.postMessage("stop", []);
    return (await ended)[0];
  };
}

async function write(port: number, parent: MessagePort): Promise<void> {
  const agent = new http.Agent({ keepAlive: true });
  const body = JSON.stringify({ key: base64("bystander"), value: base64("v") });
  const put = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const began = performance.now();
      const request = http.request({ host: "127.0.0.1", port, path: "/v3/kv/put", method: "POST", agent }, (reply) => {
        // A server that has let a put wait until it gave up has shown how long others wait.
        if (reply.statusCode !== 200 && performance.now() - began < GIVEN_UP_MS) reject(new Error(`a put got status ${reply.statusCode}`));
        reply.on("error", reject).on("end", resolve).resume();
      });
      request.on("error", reject).end(body);
    });
  const state = { longest: 0, isOver: false };
  parent.once("message", () => (state.isOver = true));
  await put(); // it includes loading the code of this thread
  parent.postMessage("ready", []);
  while (!state.isOver) {
    const began = performance.now();
    await put();
    state.longest = Math.max(state.longest, performance.now() - began);
    await sleep(WRITE_EVERY_MS);
  }
  agent.destroy();
  parent.postMessage(state.longest, []);
}

const { loneWriterPort } = (workerData ?? {}) as { readonly loneWriterPort?: number };
if (parentPort !== null && loneWriterPort !== undefined) await write(loneWriterPort, parentPort);
