/**
 * Builds the package `quorate-client`: the client and what it needs of the core, without dependencies. Run by `npm pack`.
 *
 * `dist` has a few large files, because loading many small ones takes a runtime several times as long. The entries share these files, so each
 * class exists once. Names and line breaks are kept, so that stack traces are readable. A bundler drops what a program does not use only if creating
 * it has no side effects, so calls at the top of a module need `@__PURE__`.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type InputOptions, type OutputOptions, type Plugin, rolldown } from "rolldown";
import { parseAst } from "rolldown/parseAst";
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

/** Inlines constants, which saves a program's bundle 1 kB after gzip. */
const SIMPLIFY: NonNullable<OutputOptions["minify"]> = {
  compress: { target: "es2022", keepNames: { function: true, class: true }, joinVars: false, sequences: false },
  mangle: false,
  codegen: { removeWhitespace: false },
};

/** Paths of the entry points in a folder. */
function inputs(folder: string, ending: string): Record<string, string> {
  return Object.fromEntries(Object.entries(ENTRIES).map(([name, source]) => [name, join(folder, source + ending)]));
}

const compatibleTypes: Plugin = {
  name: "compatible-types",
  renderChunk: (code) => DISPOSABLE + withStructuralClasses(code),
};

/** webpack keeps every class that has a superclass or a computed key, such as `[Symbol.asyncDispose]`, and all that the class uses. */
function withRemovableClasses(code: string): string {
  const declarations = parseAst(code).body.flatMap((one) => (one.type === "VariableDeclaration" ? one.declarations : []));
  // From the end, so that the positions stay valid.
  return declarations.reduceRight((text, { id, init }) => {
    if (init?.type !== "ClassExpression") return text;
    if (!init.superClass && !init.body.body.some((member) => "computed" in member && member.computed)) return text;
    // Inside a function, an anonymous class would not get the name of its variable.
    const named = code.slice(init.start, init.end).replace(/^class/, init.id ? "class" : `class ${code.slice(id.start, id.end)}`);
    return `${text.slice(0, init.start)}/* @__PURE__ */ (() => ${named})()${text.slice(init.end)}`;
  }, code);
}

const removableClasses: Plugin = {
  name: "removable-classes",
  // Not `renderChunk`, whose result `SIMPLIFY` would undo.
  generateBundle(_, files) {
    for (const file of Object.values(files)) if (file.type === "chunk") file.code = withRemovableClasses(file.code);
  },
};

async function build(input: InputOptions, output: OutputOptions = {}): Promise<void> {
  const result = await rolldown({ ...input, cwd: ROOT, external: [/^hono($|\/)/] });
  await result.write({ dir: join(FOLDER, "dist"), format: "es", minifyInternalExports: false, ...output });
  await result.close();
}

rmSync(join(FOLDER, "dist"), { recursive: true, force: true });
copyFileSync(join(ROOT, "LICENSE"), join(FOLDER, "LICENSE"));

await build(
  { input: inputs(ROOT, ".ts"), platform: "neutral", treeshake: { moduleSideEffects: false }, plugins: [removableClasses] },
  { comments: { jsdoc: false }, minify: SIMPLIFY },
);

// Declarations come from the compiler's output.
const DECLARATIONS = join(ROOT, ".tsbuild");
execFileSync(process.execPath, [join(ROOT, "node_modules", "typescript", "bin", "tsc"), "-b", FOLDER], { stdio: "inherit" });
await build({
  input: inputs(DECLARATIONS, ".d.ts"),
  plugins: [dts({ dtsOnly: true, generator: "oxc", tsconfig: false }), compatibleTypes],
});
