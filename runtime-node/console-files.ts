/**
 * The files of the web console on Node. In a clone they are built on the first request; the package contains them. They are loaded and
 * cached on the first request, because most members never serve the console.
 */
import { readFile, readdir } from "node:fs/promises";
import { extname, join } from "node:path";
import { fromUint8Array } from "../core/bytes/bytes.ts";
import type { ConsoleFile, ConsoleFiles } from "../core/api/app/console.ts";

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** Returns a function that loads the files once. A failed load is retried with the next request. */
export function consoleFiles(): () => Promise<ConsoleFiles> {
  let loading: Promise<ConsoleFiles> | undefined;
  return () => {
    loading ??= load().catch((error: unknown) => {
      loading = undefined;
      throw error;
    });
    return loading;
  };
}

async function load(): Promise<ConsoleFiles> {
  const inRepository = import.meta.url.endsWith(".ts");
  const contents = inRepository ? await built() : await packed(join(import.meta.dirname, "..", "console"));
  return new Map([...contents].map(([name, content]) => [name, fileOf(name, content)]));
}

async function built(): Promise<ReadonlyMap<string, Uint8Array>> {
  const script = new URL("../scripts/build-console.ts", import.meta.url).href; // a variable, since the package does not have this file
  const { buildConsole } = (await import(script)) as { buildConsole(): Promise<ReadonlyMap<string, Uint8Array>> };
  return buildConsole();
}

async function packed(folder: string): Promise<ReadonlyMap<string, Uint8Array>> {
  const names = (await readdir(folder, { recursive: true })).filter((name) => extname(name) in TYPES);
  return new Map(await Promise.all(names.map(async (name) => [name.replaceAll("\\", "/"), await readFile(join(folder, name))] as const)));
}

function fileOf(name: string, content: Uint8Array): ConsoleFile {
  return { contentType: TYPES[extname(name)] ?? "application/octet-stream", body: fromUint8Array(content) };
}
