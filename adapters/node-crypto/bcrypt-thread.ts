/**
 * Checks bcrypt hashes in a thread of its own, because one takes from 50 milliseconds up to many seconds, as its creator chose, and Node has no
 * bcrypt. Users from etcd have such hashes.
 */
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";

const CHECK = `
const { parentPort, workerData: { library, password, hash } } = require("node:worker_threads");
parentPort.postMessage(require(library).compareSync(password, hash));
`;

/** Whether a password has this bcrypt hash. */
export function matchesBcrypt(password: string, hash: string): Promise<boolean> {
  const library = createRequire(import.meta.url).resolve("bcryptjs");
  return new Promise((resolve, reject) => {
    const thread = new Worker(CHECK, { eval: true, workerData: { library, password, hash } });
    thread.once("message", resolve);
    thread.once("error", reject);
  });
}
