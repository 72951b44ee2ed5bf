/** Runs a Worker locally in miniflare, with static assets, buckets and alarms. For `npm run dev:worker` and tests, on Node only. */
import { lstatSync, mkdirSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Miniflare, convertV4MiniflareOptions, kCurrentWorker } from "miniflare";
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
  const converted = convertV4MiniflareOptions({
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
    r2Buckets: ["BACKUPS"],
    ...(isDurable && { resourcePersistencePath: linkDataFolders(directory) }),
    ...(hasConsole && { assets: await consoleAssets(join(directory, "console")) }),
    ...(onOutput !== undefined && { handleStructuredLogs: ({ message }) => onOutput(`${message}\n`) }),
    cf: false, // or it would fetch this machine's location from Cloudflare
  });
  const started = new Miniflare(converted);
  await started.ready;
  return started;
}

/**
 * Links miniflare's fixed folder names to the folders in which releases before 0.7 and plain workerd keep their data.
 * @returns the folder with the links
 */
function linkDataFolders(directory: string): string {
  const links = join(directory, "miniflare");
  mkdirSync(links, { recursive: true });
  for (const [name, folder] of Object.entries({ do: "objects", r2: "buckets" })) {
    const link = join(links, name);
    mkdirSync(join(directory, folder), { recursive: true });
    // A junction, which needs no privileges on Windows, stores an absolute path. It is outdated if the folder has moved.
    if (lstatSync(link, { throwIfNoEntry: false }) !== undefined) unlinkSync(link);
    symlinkSync(join("..", folder), link, "junction");
  }
  return links;
}

/** Static files that only the Worker can read, as `run_worker_first` in wrangler.toml. */
async function consoleAssets(directory: string) {
  for (const [name, content] of await buildConsole()) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return { directory, binding: "CONSOLE", routerConfig: { invoke_user_worker_ahead_of_assets: true, has_user_worker: true } };
}
