/**
 * Builds the package `quorate-client`: the client and what it needs of the core, bundled, so that it has no dependencies. Run by `npm pack`.
 *
 * Each entry of package.json gets a file of its own. What several of them need is in that of `client`, because more files would consist largely of
 * lists of names.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type InputOptions, type OutputOptions, type Plugin, rolldown } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { pureClasses } from "./pure-classes.ts";
import { shortFunctions } from "./short-functions.ts";
import { shortenDocs } from "./short-docs.ts";
import { shortenTypes } from "./short-types.ts";

const FOLDER = import.meta.dirname;
const ROOT = join(FOLDER, "..");

/** The source of each entry. */
const ENTRIES: Readonly<Record<string, string>> = {
  client: "client/client",
  all: "client/all",
  etcd: "client/etcd",
  edge: "client/edge",
  idb: "client/idb-cache",
  hono: "quorate-client/hono/hono",
  "hono-rate-limiter": "quorate-client/stores/rate-limiter",
  keyv: "quorate-client/stores/keyv",
  unstorage: "quorate-client/stores/unstorage",
};

/** For `await using`. The bundler drops this line of core/recipes/client-port.ts, which says more. The other entries import `client`. */
const DISPOSABLE = '/// <reference lib="esnext.disposable" preserve="true" />\n';

/** Where the entries are in a folder. */
function inputs(folder: string, ending: string): Record<string, string> {
  return Object.fromEntries(Object.entries(ENTRIES).map(([name, source]) => [name, join(folder, source + ending)]));
}

/** Lets `all` refer to the file of `client`, so that one line exports what is there instead of a list. */
const allOfClient: Plugin = {
  name: "all-of-client",
  transform: { filter: { id: /\/client\/all(\.d)?\.ts$/ }, handler: (code) => code.replaceAll('"./client.ts"', '"./client.js"') },
};

/** What servers do faster with more code, by the file in core: from where, up to where, and what a client does instead. */
const PLAIN: Readonly<Record<string, readonly [string, string, string]>> = {
  "bytes/bytes.ts": [
    "  return bytesFrom(data, 0, data.length);",
    "\n",
    `let text = "";
    for (let at = 0; at < data.length; at += CHUNK) text += String.fromCharCode(...data.subarray(at, at + CHUNK));
    return text as Bytes;`,
  ],
  "json/dense-values.ts": ["  const known = notesOf(value);\n  if (known !==", "\n}\n", "return JSON.stringify(value);"],
  "recipes/schedule.ts": ["  const paged =", "\n}\n", "yield* await listSchedules(context, options);"],
  // Only members have lines.
  "recipes/queue-bound.ts": ["  const { maxLength } = await boundOf", "\n}\n", "return work();"],
  "recipes/rendezvous.ts": ["  return inLine(", "\n}\n", "return joinInTurn(context, round, session);"],
  // Programs want to know where an error comes from.
  "errors.ts": ["    const host = Error as", "    this.code = code;", "super(message, options as ErrorOptions);\n"],
};
const plain: Plugin = {
  name: "plain",
  transform: {
    filter: { id: /\/core\/(bytes\/bytes|errors|json\/dense-values|recipes\/(queue-bound|rendezvous|schedule))\.ts$/ },
    handler: (code, id) => {
      const [from, to, instead] = PLAIN[id.split("/core/").at(-1)!]!;
      const start = code.indexOf(from);
      const end = code.indexOf(to, start);
      if (start < 0 || end < 0) throw new Error(`${id} has no part from "${from}" to "${to}"`);
      return code.slice(0, start) + instead + code.slice(end);
    },
  },
};

/** The licence without its appendix, which says how to apply it to other works. */
function copyLicence(): void {
  const [terms = "", appendix] = readFileSync(join(ROOT, "LICENSE"), "utf8").split(/(?<=END OF TERMS AND CONDITIONS\n)/);
  if (appendix === undefined) throw new Error("LICENSE has no end of terms");
  writeFileSync(join(FOLDER, "LICENSE"), terms);
}

async function bundle({ plugins, ...input }: InputOptions, output: OutputOptions): Promise<void> {
  const build = await rolldown({
    ...input,
    plugins: [allOfClient, plugins],
    external: [/^hono($|\/)/, "./client.js"],
    makeAbsoluteExternalsRelative: false,
    // What the other entries share with `client` goes into that file.
    preserveEntrySignatures: "allow-extension",
  });
  const codeSplitting = { includeDependenciesRecursively: false, groups: [{ name: "client", minShareCount: 2 }] };
  await build.write({ dir: join(FOLDER, "dist"), format: "es", codeSplitting, ...output });
  await build.close();
}

rmSync(join(FOLDER, "dist"), { recursive: true, force: true });
copyLicence();

await bundle(
  {
    input: inputs(ROOT, ".ts"),
    platform: "neutral",
    resolve: { mainFields: ["module"] },
    treeshake: { moduleSideEffects: false },
    plugins: [
      {
        name: "no-recipes-file",
        load: { filter: { id: /recipes-file\.ts$/ }, handler: () => "export async function recipesFromFile() {}" },
      },
      plain,
      pureClasses,
      shortFunctions,
    ],
  },
  { minify: true, comments: { legal: false, annotation: true, jsdoc: false }, chunkFileNames: "[name].js" },
);

// The declarations are those of the compiler.
execFileSync(process.execPath, [join(ROOT, "node_modules", "typescript", "bin", "tsc"), "-b", FOLDER], { stdio: "inherit" });
await bundle(
  {
    input: inputs(join(ROOT, ".tsbuild"), ".d.ts"),
    plugins: [
      dts({ dtsOnly: true, generator: "oxc", tsconfig: false }),
      {
        name: "short-types",
        renderChunk: (code, { name }) => (name === "client" ? DISPOSABLE : "") + shortenTypes(shortenDocs(code)),
      },
    ],
  },
  { chunkFileNames: "[name].d.ts" },
);
