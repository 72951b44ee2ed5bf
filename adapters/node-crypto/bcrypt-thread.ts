/**
 * Verifies the bcrypt hashes of users imported from etcd. Runs in a worker thread, because Node has no native bcrypt and a check takes from
 * 50 milliseconds to many seconds, depending on the hash's cost.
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
