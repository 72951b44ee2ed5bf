/** Checks values against a JSON Schema in a separate thread. There is one at a time, since each needs a core and 10 MB. */
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { type SchemaHost, TooSlow, type Validation, type Verdict } from "../../core/api/v1/operations/config/schema-checks.ts";

/** Mirrors `validate` in schema-checks.ts. The first message starts the timeout. */
const VALIDATE = `
const { parentPort, workerData: { library, schema, options, formats, entry, checks } } = require("node:worker_threads");
const { Validator } = require(library);
parentPort.postMessage({});
const tests = Object.fromEntries(formats.map(([name, pattern]) => [name, (text) => pattern.test(text)]));
const validator = new Validator(schema, { ...options, formats: tests });
const verdicts = [];
for (const { instance, properties } of checks) {
  const error = validator.validateAt(instance, Object.assign(entry, { properties })).errors.at(-1);
  const at = error?.absoluteKeywordLocation?.replace(/\\/\\$defs\\/quorate-entry|\\/[^/]*$/g, "");
  verdicts.push(error === undefined ? null : { ...error, rules: at && validator.resolve(at) });
  if (error !== undefined) break;
}
parentPort.postMessage({ verdicts });
`;

const threads = new Semaphore(1);

/** See `SchemaHost`. */
export const validateOffThread: SchemaHost["validateOffThread"] = (validation, msMax) => threads.run(() => inThread(validation, msMax));

function inThread(validation: Validation, msMax: number): ReturnType<SchemaHost["validateOffThread"]> {
  const library = createRequire(import.meta.url).resolve("@cfworker/json-schema");
  const thread = new Worker(VALIDATE, { eval: true, workerData: { library, ...validation } });
  let beganMs = 0;
  let overdue: NodeJS.Timeout | undefined;
  return new Promise<{ readonly verdicts: Verdict[]; readonly tookMs: number }>((resolve, reject) => {
    thread.on("error", reject).on("message", ({ verdicts }: { readonly verdicts?: Verdict[] }) => {
      if (verdicts !== undefined) return resolve({ verdicts, tookMs: performance.now() - beganMs });
      beganMs = performance.now();
      // If the main thread was blocked, the result may have arrived in time.
      overdue = setTimeout(() => setImmediate(reject, new TooSlow()), Math.max(1, msMax));
    });
  }).finally(() => {
    clearTimeout(overdue);
    void thread.terminate();
  });
}
