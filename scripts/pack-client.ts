/**
 * Builds the package `quorate-client`: the client and what it needs of the core, without dependencies. Run by `npm pack`.
 *
 * The code is built twice, and never minified, so that stack traces are readable:
 * - `dist` has a file for each source module, so that every bundler can drop the modules that a program does not use. Bundlers select it
 *   with the export condition `module`, even if they build for Node.
 * - `dist/node` has a few large files, because loading many small ones takes a runtime several times as long. The entries share these
 *   files, so each class exists once.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type InputOptions, type OutputOptions, type Plugin, rolldown } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { withStructuralClasses } from "./declarations.ts";

const FOLDER = join(import.meta.dirname, "..", "client");
const ROOT = join(FOLDER, "..");

/** The source of each entry. */
const ENTRIES: Readonly<Record<string, string>> = {
  all: "client/all",
  tiny: "client/tiny",
  hono: "client/hono/hono",
  unstorage: "client/stores/unstorage",
};

/** For `await using`. The bundler drops this directive from core/recipes/client-port.ts, where it is explained. */
const DISPOSABLE = '/// <reference lib="esnext.disposable" preserve="true" />\n';

/** Paths of the entry points in a folder. */
function inputs(folder: string, ending: string): Record<string, string> {
  return Object.fromEntries(Object.entries(ENTRIES).map(([name, source]) => [name, join(folder, source + ending)]));
}

const compatibleTypes: Plugin = {
  name: "compatible-types",
  renderChunk: (code) => DISPOSABLE + withStructuralClasses(code),
};

async function build(input: InputOptions, output: OutputOptions): Promise<void> {
  const result = await rolldown({ ...input, cwd: ROOT, external: [/^hono($|\/)/] });
  await result.write({ dir: join(FOLDER, "dist"), format: "es", preserveModules: true, ...output });
  await result.close();
}

rmSync(join(FOLDER, "dist"), { recursive: true, force: true });
copyFileSync(join(ROOT, "LICENSE"), join(FOLDER, "LICENSE"));

const sources: InputOptions = { input: inputs(ROOT, ".ts"), platform: "neutral", treeshake: { moduleSideEffects: false } };
await build(
  sources,
  // Tools treat a folder named node_modules specially.
  { preserveModulesRoot: ROOT, entryFileNames: ({ name }) => `${name.replace(/^.*node_modules\//, "vendor/")}.js` },
);
await build(sources, {
  dir: join(FOLDER, "dist", "node"),
  preserveModules: false,
  comments: { jsdoc: false },
  minifyInternalExports: false,
});

// Declarations come from the compiler's output.
const DECLARATIONS = join(ROOT, ".tsbuild");
execFileSync(process.execPath, [join(ROOT, "node_modules", "typescript", "bin", "tsc"), "-b", FOLDER], { stdio: "inherit" });
await build(
  { input: inputs(DECLARATIONS, ".d.ts"), plugins: [dts({ dtsOnly: true, generator: "oxc", tsconfig: false }), compatibleTypes] },
  { preserveModulesRoot: DECLARATIONS },
);
