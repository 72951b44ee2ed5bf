/**
 * Bundles the `quorate` command into `dist/quorate`. Run by `npm run build`. It then loads a few tree-shaken files instead of hundreds: a
 * put takes a third of the CPU time, and a member a fifth less memory.
 *
 * Node's modules are loaded with `getBuiltinModule`, because an import evaluates every export and some of them load further modules. For
 * example, `node:http` loads `fetch`.
 */
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, join } from "node:path";
import { build, transform } from "esbuild";

const ROOT = join(import.meta.dirname, "..");
const FOLDER = join(ROOT, "dist", "quorate");
/** Loaded by few commands, and only when they need them. */
const SEPARATE = ["@peculiar/x509", "jsonc-parser", "reflect-metadata", "yaml"];
/** An import as esbuild prints it. */
const IMPORT = /^import (?:(?<whole>\w+)(?:, )?)?(?:\* as (?<space>\w+)|\{(?<names>[^}]*)\})? from "(?<from>[^"]+)";$/gm;
/** For libraries that `require` optional dependencies. */
const REQUIRE = `const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);\n`;

/** Replaces the imports of Node's modules. */
function withoutImports(code: string): string {
  return code.replaceAll(IMPORT, (statement, ...rest) => {
    const { whole, space, names, from } = rest.at(-1) as Partial<Record<string, string>>;
    if (!isBuiltin(from!)) return statement;
    const targets = [whole, space, names === undefined ? undefined : `{${names.replaceAll(" as ", ": ")}}`];
    return targets
      .filter((target) => target !== undefined)
      .map((target) => `const ${target} = globalThis.process.getBuiltinModule("${from}");`)
      .join("\n");
  });
}

/** The licences of the bundled libraries, which must accompany each copy. */
function licencesOf(inputs: readonly string[]): string {
  const folders = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
  return [...folders]
    .toSorted()
    .map((folder) => {
      const { name, version, license } = JSON.parse(readFileSync(join(ROOT, folder, "package.json"), "utf8")) as Record<string, string>;
      const files = readdirSync(join(ROOT, folder)).filter((file) => /^(licen[cs]e|notice)/i.test(file));
      const texts = files.map((file) => readFileSync(join(ROOT, folder, file), "utf8").trim());
      return [`${name} ${version} (${license})`, ...texts].join("\n\n");
    })
    .join(`\n\n${"-".repeat(80)}\n\n`);
}

const { outputFiles, metafile } = await build({
  absWorkingDir: ROOT,
  entryPoints: ["runtime-node/main.ts"],
  external: SEPARATE,
  outdir: FOLDER,
  bundle: true,
  splitting: true,
  format: "esm",
  platform: "node",
  target: "node22.18",
  minifyWhitespace: true, // drops the comments, which V8 would keep in memory
  metafile: true,
  write: false,
});
for (const { entryPoint = "", exports } of Object.values(metafile.outputs)) {
  // esbuild does not find the names that a CommonJS module exports, so an import() of one would get none.
  if (entryPoint.includes("node_modules") && exports.join() === "default") throw new Error(`${entryPoint} has to be separate`);
}
mkdirSync(FOLDER, { recursive: true });
for (const { path, text } of outputFiles) {
  const { code } = await transform(text, { format: "esm", target: "node22.18" });
  const ready = withoutImports(code);
  if (/^import[^"]*"node:/m.test(ready)) throw new Error(`${basename(path)} still imports a module of Node`);
  // V8 retains the source in memory, so whitespace is removed. Lines stay short to keep stack traces usable.
  const short = await transform(ready, { format: "esm", target: "node22.18", minifyWhitespace: true, lineLimit: 100 });
  writeFileSync(path, ready.includes("typeof require") ? REQUIRE + short.code : short.code);
}
writeFileSync(join(FOLDER, "licences.txt"), `${licencesOf(Object.keys(metafile.inputs))}\n`);
