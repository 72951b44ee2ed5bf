/**
 * A client that writes one small key repeatedly, and records its maximum latency. It runs in its own thread, so that the benchmark's load
 * preparation and garbage collection are not counted against the server. The thread also syncs writes to a separate file, to distinguish a
 * slow server from a stalled disk.
 */
import { once } from "node:events";
import { mkdtemp, open, rm } from "node:fs/promises";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type MessagePort, Worker, parentPort, workerData } from "node:worker_threads";
import { base64 } from "./requests.ts";

/** Time between two writes. */
const WRITE_EVERY_MS = 2;
/** Less than the timeout of a request in both servers. */
const GIVEN_UP_MS = 5_000;
/** Time between two writes to the file. It is short beside a stall that matters, and long enough to leave the disk to the server. */
const FILE_EVERY_MS = 10;

export interface LongestWaits {
  readonly serverMs: number;
  readonly diskMs: number;
}

/** Resolves when the first write is done. @returns a function that ends the writing */
export async function startLoneWriter(port: number): Promise<() => Promise<LongestWaits>> {
  const thread = new Worker(import.meta.filename, { workerData: { loneWriterPort: port } });
  await once(thread, "message");
  const ended = once(thread, "message") as Promise<[LongestWaits]>;
  ended.catch(() => undefined); // the caller that stops the writer gets the error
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
        // A put that timed out on the server is a valid latency sample.
        if (reply.statusCode !== 200 && performance.now() - began < GIVEN_UP_MS) reject(new Error(`a put got status ${reply.statusCode}`));
        reply.on("error", reject).on("end", resolve).resume();
      });
      request.on("error", reject).end(body);
    });
  const folder = await mkdtemp(join(tmpdir(), "quorate-bench-"));
  const file = await open(join(folder, "file"), "w");
  const sync = (): Promise<void> => file.write(body, 0).then(() => file.datasync());
  const over = new AbortController();
  parent.once("message", () => over.abort());
  try {
    await Promise.all([put(), sync()]); // they include loading the code of this thread
    parent.postMessage("ready", []);
    const [serverMs, diskMs] = await Promise.all([longest(put, WRITE_EVERY_MS, over.signal), longest(sync, FILE_EVERY_MS, over.signal)]);
    parent.postMessage({ serverMs, diskMs } satisfies LongestWaits, []);
  } finally {
    over.abort();
    agent.destroy();
    await file.close();
    await rm(folder, { recursive: true });
  }
}

/** Repeats something until the signal fires. @returns the longest time that it took, in milliseconds */
async function longest(act: () => Promise<void>, pauseMs: number, over: AbortSignal): Promise<number> {
  let longestMs = 0;
  while (!over.aborted) {
    const began = performance.now();
    await act();
    longestMs = Math.max(longestMs, performance.now() - began);
    await sleep(pauseMs);
  }
  return longestMs;
}

const { loneWriterPort } = (workerData ?? {}) as { readonly loneWriterPort?: number };
if (parentPort !== null && loneWriterPort !== undefined) await write(loneWriterPort, parentPort);
