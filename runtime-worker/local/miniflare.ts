/** Runs a Worker locally in miniflare, with static assets, buckets and alarms. For `npm run dev:worker` and tests, on Node only. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { Miniflare, kCurrentWorker } from "miniflare";
import { buildConsole } from "../../scripts/build-console.ts";
import { bundleWorker } from "./bundle.ts";
import { OBJECTS, WORKER, compatibility } from "./workerd.ts";

export interface MiniflareOptions {
  /** Folder for the bundle, the console's files, and the data. Created if it does not exist. */
  readonly directory: string;
  /** Main module of the Worker. Default: that of this project. */
  readonly entry?: string;
  /** Text variables. */
  readonly vars?: Readonly<Record<string, string>>;
  /** Names of service bindings to the Worker itself. */
  readonly selfBindings?: readonly string[];
  /** Port on 127.0.0.1. Default: any that is free. */
  readonly port?: number;
  /** Whether objects and buckets are stored in the folder. Default: in memory. */
  readonly isDurable?: boolean;
  /** Whether the Worker has the files of the web console. */
  readonly hasConsole?: boolean;
  /** Whether `quorate/…` means the sources of this repository, and not an installed package. */
  readonly fromSource?: boolean;
  /** Packages to replace in the bundle, like `alias` in wrangler.toml. */
  readonly alias?: Readonly<Record<string, string>>;
  /** Called with what the Worker logs. Default: it is printed. */
  readonly onOutput?: (text: string) => void;
}

/** Bundles the Worker as Wrangler does, and starts it. */
export async function startMiniflare(options: MiniflareOptions): Promise<Miniflare> {
  const { directory, entry = WORKER, vars = {}, port = 0, isDurable = false, hasConsole = false, fromSource = false, onOutput } = options;
  const script = join(directory, "worker.js");
  await bundleWorker(entry, script, options.alias, fromSource ? ["quorate-source"] : []);
  const { date, flags } = compatibility();
  const started = new Miniflare({
    host: "127.0.0.1",
    port,
    modules: [{ type: "ESModule", path: script }],
    modulesRoot: directory,
    compatibilityDate: date,
    compatibilityFlags: [...flags],
    bindings: { ...vars },
    serviceBindings: Object.fromEntries((options.selfBindings ?? []).map((name) => [name, kCurrentWorker] as const)),
    // The same keys as for plain workerd, so that both find the same objects.
    durableObjects: Object.fromEntries(
      Object.entries(OBJECTS).map(([name, className]) => [name, { className, useSQLite: true, unsafeUniqueKey: className }]),
    ),
    durableObjectsPersist: isDurable && join(directory, "objects"),
    r2Buckets: ["BACKUPS"],
    r2Persist: isDurable && join(directory, "buckets"),
    ...(hasConsole && { assets: await consoleAssets(join(directory, "console")) }),
    ...(onOutput !== undefined && {
      handleRuntimeStdio: (...streams: Readable[]) =>
        streams.forEach((stream) => stream.on("data", (part: Buffer) => onOutput(part.toString()))),
    }),
    cf: false, // or it would fetch this machine's location from Cloudflare
  });
  await started.ready;
  return started;
}

/** Static files that only the Worker can read, as `run_worker_first` in wrangler.toml. */
async function consoleAssets(directory: string) {
  for (const [name, content] of await buildConsole()) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return { directory, binding: "CONSOLE", routerConfig: { invoke_user_worker_ahead_of_assets: true, has_user_worker: true } };
}
