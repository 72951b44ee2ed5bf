/** Checks values against a JSON Schema in a separate thread. There is one at a time, since each needs a core and 10 MB. */
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { Semaphore } from "../../core/flow/semaphore.ts";
import { type SchemaHost, TooSlow, type Validation, type Verdict } from "../../core/api/v1/operations/config/schema-checks.ts";

/** Mirrors `validate` in schema-checks.ts. The first message starts the timeout. */
const VALIDATE = `
const { parentPort, workerData: { library, schema, draft, instances } } = require("node:worker_threads");
const { dereference, validate } = require(library);
function narrowed(instance) {
  const { properties, $recursiveAnchor } = schema;
  if (!properties || $recursiveAnchor === true) return schema;
  const keys = Object.keys(instance).filter((key) => Object.hasOwn(properties, key));
  return Object.create(schema, { properties: { value: Object.fromEntries(keys.map((key) => [key, properties[key]])) } });
}
parentPort.postMessage({});
const lookup = dereference(schema);
const verdicts = [];
for (const instance of instances) {
  const { valid, errors } = validate(instance, narrowed(instance), draft, lookup);
  verdicts.push(valid ? null : errors.at(-1));
  if (!valid) break;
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
