/** Calls a store until a call succeeds, and prints how each has ended. Arguments: the URL, and the timeout in milliseconds. */
import process from "node:process";
import { openStore } from "../../../client/connect.ts";
import type { QuorateError } from "../../../core/errors.ts";

const [url = "", attemptMs] = process.argv.slice(2);
const { store } = openStore({ url, retry: { attempts: 1, attemptMs: Number(attemptMs) } });
let outcome: string;
do {
  outcome = await store
    .call({ method: "GET", path: "/", repeatable: true, decode: () => "ok" })
    .catch((error: QuorateError) => error.reason);
  process.stdout.write(`${outcome}\n`);
} while (outcome === "timeout");
process.exit(0);
