/**
 * Runs workerd on this machine, the program that runs Workers on Cloudflare, with Durable Objects stored in a directory. For `npm run
 * dev:worker` and for tests. For Node only.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { bundleWorker } from "./bundle.ts";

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
    const { resolve } = createRequire(createRequire(import.meta.url).resolve("workerd/package.json"));
    return resolve(`@cloudflare/workerd-${process.platform}-${process.arch === "x64" ? "64" : process.arch}/bin/workerd`);
  } catch {
    return undefined;
  }
}

/** Version of the package `workerd`. */
export function workerdVersion(): string {
  const path = createRequire(import.meta.url).resolve("workerd/package.json");
  return (JSON.parse(readFileSync(path, "utf8")) as { version: string }).version;
}

export interface WorkerdOptions {
  /** Directory for the bundle, its configuration and the data of the objects. Created if it does not exist. */
  readonly directory: string;
  readonly port: number;
  /** Environment variables of the Worker. `OPEN` defaults to `true`, since it listens on loopback. */
  readonly vars: Readonly<Record<string, string>>;
  /** Default: the Worker of this project. */
  readonly entry?: string;
  /** Class of each Durable Object binding. Default: those of this project. */
  readonly objects?: Readonly<Record<string, string>>;
  /** Modules to replace in the bundle. */
  readonly alias?: Readonly<Record<string, string>>;
}

/** Bundles the Worker and writes the configuration. @returns the arguments for workerd */
export async function prepareWorkerd({ directory, port, vars, entry, alias, objects = OBJECTS }: WorkerdOptions): Promise<string[]> {
  mkdirSync(join(directory, "objects"), { recursive: true });
  await bundleWorker(entry ?? WORKER, join(directory, "worker.js"), alias);
  const { date, flags } = compatibility();
  const text = (value: string) => JSON.stringify(value);
  const bindings = [
    ...Object.entries({ OPEN: "true", ...vars }).map(([name, value]) => `(name = ${text(name)}, text = ${text(value)})`),
    ...Object.entries(objects).map(([name, className]) => `(name = ${text(name)}, durableObjectNamespace = ${text(className)})`),
  ];
  const classes = Object.values(objects).map((name) => `(className = ${text(name)}, uniqueKey = ${text(name)}, enableSql = true)`);
  const config = join(directory, "config.capnp");
  writeFileSync(
    config,
    `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = .worker),
    (name = "disk", disk = (path = ${text(join(directory, "objects"))}, writable = true)),
  ],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
);
const worker :Workerd.Worker = (
  modules = [(name = "worker.js", esModule = embed "worker.js")],
  compatibilityDate = ${text(date)},
  compatibilityFlags = [${flags.map(text).join(", ")}],
  durableObjectNamespaces = [${classes.join(", ")}],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [${bindings.join(", ")}],
);
`,
  );
  return ["serve", config];
}
