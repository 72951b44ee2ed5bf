/**
 * Bundles the `quorate` command into `dist/quorate`. Run by `npm run build`. It then loads a few tree-shaken files instead of hundreds: a
 * put takes a third of the CPU time, and a member a fifth less memory.
 *
 * Code that many commands share is split into dozens of files, and keeps what any of them needs. So `get`, `put` and `del` also get a
 * bundle of their own, and `main.js` chooses one.
 *
 * Node's modules are loaded with `getBuiltinModule`, because an import evaluates every export and some of them load further modules. For
 * example, `node:http` loads `fetch`.
 */
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, join } from "node:path";
import { type BuildOptions, type Plugin, build, transform } from "esbuild";
import { SHORT_COMMANDS } from "../runtime-node/bundle-for.ts";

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

/** Imports the short commands statically, which saves their files, and leaves out the others: `bundleFor` never chooses it for them. */
const onlyShortCommands: Plugin = {
  name: "only-short-commands",
  setup({ onLoad, onResolve }) {
    onLoad({ filter: /cli[\\/]catalogue\.ts$/ }, ({ path }) => {
      let contents = readFileSync(path, "utf8");
      for (const name of SHORT_COMMANDS) {
        const file = `"./commands/keys/${name}.ts"`;
        if (!contents.includes(`import(${file})`)) throw new Error(`the catalogue does not load ${file}`);
        contents = `import * as ${name} from ${file};\n${contents.replace(`import(${file})`, `Promise.resolve(${name})`)}`;
      }
      return { contents, loader: "ts" };
    });
    onResolve({ filter: /^\./ }, ({ kind, importer }) =>
      kind === "dynamic-import" && ["main.ts", "catalogue.ts"].includes(basename(importer)) ? { external: true } : undefined,
    );
  },
};

const bundle = (options: Pick<BuildOptions, "entryPoints" | "entryNames" | "stdin" | "plugins">) =>
  build({
    ...options,
    absWorkingDir: ROOT,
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

const MAIN = `import { bundleFor } from "./runtime-node/bundle-for.ts";
export async function main(args) {
  const file = "./" + bundleFor(args) + ".js";
  await (await import(file)).main(args);
}`;

const { outputFiles, metafile } = await bundle({ entryPoints: { all: "runtime-node/main.ts" } });
const short = await bundle({ entryPoints: { short: "runtime-node/main.ts" }, plugins: [onlyShortCommands] });
const main = await bundle({ stdin: { contents: MAIN, resolveDir: ROOT }, entryNames: "main" });
for (const { entryPoint = "", exports } of Object.values(metafile.outputs)) {
  // esbuild does not find the names that a CommonJS module exports, so an import() of one would get none.
  if (entryPoint.includes("node_modules") && exports.join() === "default") throw new Error(`${entryPoint} has to be separate`);
}
mkdirSync(FOLDER, { recursive: true });
for (const { path, text } of [...outputFiles, ...short.outputFiles, ...main.outputFiles]) {
  const { code } = await transform(text, { format: "esm", target: "node22.18" });
  const ready = withoutImports(code);
  if (/^import[^"]*"node:/m.test(ready)) throw new Error(`${basename(path)} still imports a module of Node`);
  // V8 retains the source in memory, so whitespace is removed. Lines stay short to keep stack traces usable.
  const small = await transform(ready, { format: "esm", target: "node22.18", minifyWhitespace: true, lineLimit: 100 });
  writeFileSync(path, ready.includes("typeof require") ? REQUIRE + small.code : small.code);
}
writeFileSync(join(FOLDER, "licences.txt"), `${licencesOf(Object.keys(metafile.inputs))}\n`);
