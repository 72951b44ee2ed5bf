/**
 * Builds the console's static files, with hashes in their names, and the page that loads them: a style sheet, a script, chunks that the script
 * loads on demand, and the worker that all tabs share.
 */
import { basename, join } from "node:path";
import { type BuildOptions, type Plugin, build } from "esbuild";

/** A browser always uses `fetch`, so the client's transport over `node:http` would only make the first view larger. */
const WITHOUT_NODE_TRANSPORT: Plugin = {
  name: "without-node-transport",
  setup: (bundler) =>
    bundler.onLoad({ filter: /transport.node.store-fetch\.ts$/ }, () => ({
      contents: "export const storeFetch = (url, init) => fetch(url, init);",
    })),
};

/** The first view only formats JSON. Through the package's entry, it would also load the parser that the configuration page uses. */
const FORMATTER_ALONE: Plugin = {
  name: "formatter-alone",
  setup: (bundler) =>
    bundler.onResolve({ filter: /^jsonc-parser$/ }, ({ importer, kind, resolveDir }) =>
      basename(importer) === "format.ts" ? bundler.resolve("jsonc-parser/lib/esm/impl/format.js", { kind, resolveDir }) : undefined,
    ),
};

/** @returns the files by name, served as `/console/NAME`. The page names the others relative to `/console/` */
export async function buildConsole(): Promise<ReadonlyMap<string, Uint8Array>> {
  const worker = await built(["shared-worker.ts"], { format: "iife" });
  const [script] = worker.keys();
  const page = await built(["main.tsx", "console.css", "icon.svg"], {
    loader: { ".svg": "copy" },
    format: "esm",
    jsx: "automatic",
    jsxImportSource: "preact",
    splitting: true,
    chunkNames: "assets/part-[hash]",
    define: { WORKER_SCRIPT: JSON.stringify(basename(script!)) },
  });
  const files = new Map([...worker, ...page]);
  const nameOf = (pattern: RegExp): string => [...files.keys()].find((name) => pattern.test(name))!;
  const parts = [...page.keys()].filter((name) => name.startsWith("assets/part-"));
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Quorate</title>
<link rel="icon" href="${nameOf(/icon-\w+\.svg$/)}">
<link rel="stylesheet" href="${nameOf(/console-\w+\.css$/)}">
<script type="module" src="${nameOf(/main-\w+\.js$/)}"></script>
${parts.map((name) => `<link rel="quorate-part" href="${name}">`).join("\n")}
<body><div id="app"></div><noscript>The console needs JavaScript.</noscript>
`;
  return files.set("index.html", new TextEncoder().encode(html));
}

async function built(names: readonly string[], options: BuildOptions): Promise<ReadonlyMap<string, Uint8Array>> {
  const { outputFiles } = await build({
    ...options,
    entryPoints: names.map((name) => join(import.meta.dirname, "..", "console", name)),
    bundle: true,
    minify: true,
    target: "es2022",
    platform: "browser",
    plugins: [WITHOUT_NODE_TRANSPORT, FORMATTER_ALONE],
    legalComments: "none",
    entryNames: "assets/[name]-[hash]",
    outdir: "/",
    write: false,
  });
  // The names are parts of URLs, whereas esbuild returns absolute paths, with a drive and backslashes on Windows.
  return new Map(outputFiles.map(({ path, contents }) => [`assets/${basename(path)}`, contents]));
}
