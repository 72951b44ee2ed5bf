/**
 * Runs the Worker on this machine in miniflare, with its web console and a bucket for backups, until Ctrl-C: `npm run dev:worker`. Options
 * are `--port N`, `--data DIR`, and variables as `NAME=VALUE`:
 *
 *     npm run dev:worker -- --port 8787 ADMIN_TOKEN=secret
 */
import { resolve } from "node:path";
import { scriptArguments } from "../../scripts/script-arguments.ts";
import { startMiniflare } from "./miniflare.ts";
import { workerdBinary } from "./workerd.ts";

const { values, positionals } = scriptArguments(import.meta.filename, {
  allowPositionals: true,
  options: { port: { type: "string", default: "8787" }, data: { type: "string", default: "quorate.dev/worker" } },
});
const port = Number(values.port);
const invalid = positionals.find((one) => !/^[A-Z][A-Z0-9_]*=/.test(one));
if (invalid !== undefined) stop(`${JSON.stringify(invalid)} is not a variable; expected NAME=VALUE`);
if (!Number.isInteger(port) || port < 1 || port > 65_535) stop(`--port is ${JSON.stringify(values.port)}; expected 1 to 65535`);
if (workerdBinary() === undefined) stop(`the package workerd does not support ${process.platform} on ${process.arch}`);
const vars = Object.fromEntries(positionals.map((one) => [one.slice(0, one.indexOf("=")), one.slice(one.indexOf("=") + 1)]));
// Before miniflare, which would end this process with an error. All acknowledged writes are on disk.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(0));
await startMiniflare({
  directory: resolve(values.data),
  port,
  vars: { OPEN: "true", ...vars },
  isDurable: true,
  hasConsole: true,
});
console.log(
  `http://127.0.0.1:${port} serves the namespace "default", http://127.0.0.1:${port}/ns/NAME any other. Data is in ${values.data}`,
);

function stop(message: string): void {
  console.error(message);
  process.exit(2);
}
