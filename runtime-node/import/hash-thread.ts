/** Computes the SHA-256 of a large file in a thread of its own, while the main thread reads the same file. */
import { Worker } from "node:worker_threads";

const HASH = `
const { parentPort, workerData: { descriptor, end } } = require("node:worker_threads");
const hash = require("node:crypto").createHash("sha256");
const chunk = Buffer.allocUnsafeSlow(256 * 1024);
for (let at = 0, read = 1; at < end && read > 0; at += read) {
  read = require("node:fs").readSync(descriptor, chunk, 0, Math.min(chunk.length, end - at), at);
  hash.update(chunk.subarray(0, read));
}
parentPort.postMessage(hash.digest("hex"));
`;

/**
 * The hash of the first bytes of a file.
 * @param descriptor must stay open until the promise is settled
 * @returns undefined if the thread fails, as on runtimes that forbid threads or do not share file descriptors with them
 */
export function hashInThread(descriptor: number, end: number): Promise<Buffer | undefined> {
  return new Promise<Buffer | undefined>((resolve) => {
    const thread = new Worker(HASH, { eval: true, workerData: { descriptor, end } });
    thread.once("message", (hex: string) => resolve(Buffer.from(hex, "hex")));
    thread.once("error", () => resolve(undefined));
    thread.once("exit", () => resolve(undefined));
  }).catch(() => undefined);
}
