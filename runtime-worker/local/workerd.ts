/** Locates workerd, the runtime of Workers, and the settings for running this Worker locally. For Node only. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "..", "..");
/** Main module of this project's Worker. */
export const WORKER = join(ROOT, "runtime-worker", "worker.ts");
/** Class of each of its Durable Object bindings. */
export const OBJECTS = { NAMESPACES: "QuorateNamespace", DIRECTORY: "QuorateDirectory" };

/** Compatibility settings from wrangler.toml, so that tests run what is deployed. */
export interface Compatibility {
  readonly date: string;
  readonly flags: readonly string[];
}

export function compatibility(): Compatibility {
  const toml = readFileSync(join(ROOT, "wrangler.toml"), "utf8");
  const date = /^compatibility_date = "(.*)"$/m.exec(toml)?.[1];
  const flags = /^compatibility_flags = \[(.*)\]$/m.exec(toml)?.[1];
  if (date === undefined || flags === undefined) throw new Error("wrangler.toml must set compatibility_date and compatibility_flags");
  return { date, flags: JSON.parse(`[${flags}]`) as string[] };
}

/** Path of the workerd program. undefined: the package does not support this machine. */
export function workerdBinary(): string | undefined {
  try {
    return (createRequire(import.meta.url)("workerd") as { readonly default: string }).default;
  } catch {
    return undefined;
  }
}
