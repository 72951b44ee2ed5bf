/**
 * Programs written against the first or the newest release still compile, and the names of the first one are still there. names.test.ts
 * compares the names of the newest one.
 */
import { execFile } from "node:child_process";
import { cpSync, existsSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, test } from "vitest";
import { FIRST_RELEASE, NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../helpers/release.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { findMissingNames, listNames } from "./names.ts";
import { onlyInMatrix } from "../helpers/matrix.ts";

const run = promisify(execFile);
/** Those of a careful program. The declarations themselves are not checked. */
const OPTIONS = {
  strict: true,
  target: "es2023",
  lib: ["ES2023", "ESNext.Disposable", "DOM", "DOM.Iterable"],
  types: ["node"],
  module: "nodenext",
  skipLibCheck: true,
  noEmit: true,
};
const TSC = join(PROJECT_ROOT, "node_modules", ".bin", "tsc");

const OLDER = onlyInMatrix(FIRST_RELEASE, "16e4028e", "e37e182e", "4f778c2a", "05ebb5c5");
const RELEASES = [...OLDER, NEWEST_RELEASE];

describe.skipIf(!RELEASES.every(hasRelease))(`an earlier release (${NEEDS_HISTORY})`, () => {
  let declarations: string;
  beforeAll(async () => {
    declarations = tempDir("declarations");
    await declare(PROJECT_ROOT, declarations);
  });

  // names.test.ts compares with the newest release.
  test.each(OLDER)("%s has no function, command, setting, route or metric that this build lacks", async (release) => {
    const [then, now] = await Promise.all([listNames(unpackRelease(release)), listNames(PROJECT_ROOT)]);
    for (const [kind, names] of Object.entries(then)) expect(names.length, kind).toBeGreaterThan(30);
    expect(findMissingNames(then, now)).toEqual([]);
  });

  test.each(RELEASES)("%s has types that stay compatible with programs written against it", async (release) => {
    const [sources, directory] = [unpackRelease(release), tempDir("types")];
    await declare(sources, join(directory, "then"));
    cpSync(declarations, join(directory, "now"), { recursive: true });
    const entries = entriesOf(sources);
    expect(entries.length).toBeGreaterThan(5);
    writePrograms(directory, entries);
    symlinkSync(join(PROJECT_ROOT, "node_modules"), join(directory, "node_modules"));
    writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions: OPTIONS, include: ["*.ts"] }));
    const found = await run(TSC, ["-p", directory]).catch((error: { stdout: string }) => error);
    expect(found.stdout).toBe("");
  });
});

/** The sources of the entries of both packages, without their extension. The first release has only one package. */
function entriesOf(sources: string): string[] {
  return ["", "quorate-client"].flatMap((folder) => {
    const manifest = join(sources, folder, "package.json");
    if (!existsSync(manifest)) return [];
    const { exports } = JSON.parse(readFileSync(manifest, "utf8")) as { exports: Record<string, string | Record<string, string>> };
    return Object.values(exports).flatMap((entry) => {
      const source = typeof entry === "object" ? entry["quorate-source"] : undefined;
      // The client package repeats entries of the main one in its top folder.
      const isOwn = source !== undefined && (folder === "" || posix.dirname(source) !== ".");
      return isOwn ? [posix.join(folder, source).replace(/\.ts$/, "")] : [];
    });
  });
}

/** Writes the declarations of a build, without what is internal, and without private fields, which tell the classes of two builds apart. */
async function declare(source: string, into: string): Promise<void> {
  const options = ["--outDir", into, "--declaration", "--emitDeclarationOnly", "--stripInternal"];
  const project = join(tempDir("project"), "tsconfig.json");
  const include = entriesOf(source).map((entry) => join(source, `${entry}.ts`));
  const compilerOptions = { typeRoots: [join(PROJECT_ROOT, "node_modules", "@types")] };
  writeFileSync(project, JSON.stringify({ extends: join(source, "tsconfig.build.json"), compilerOptions, include }));
  await run(TSC, ["-p", project, ...options]);
  for (const name of readdirSync(into, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".d.ts")) continue;
    const path = join(into, name);
    writeFileSync(path, readFileSync(path, "utf8").replaceAll(/^\s*(#private;|(private|protected) .*;)$/gm, ""));
  }
}

/** A name that a module exports. */
interface Named {
  readonly isType: boolean;
  /** The file that declares it. */
  readonly path: string;
}

const DECLARED = /^export (?:declare )?(?:abstract )?(interface|type|class|const|function) (\w+)/gm;
const importOf = (path: string): string => path.replace(/\.d\.ts$/, ".js");

/** What a module exports, also from others. */
function namesIn(path: string): Map<string, Named> {
  const text = readFileSync(path, "utf8");
  const names = new Map<string, Named>();
  const from = (module: string): Map<string, Named> => namesIn(join(path, "..", module.replace(/\.[jt]s$/, ".d.ts")));
  for (const [, module] of text.matchAll(/^export \* from "(.+)";/gm)) for (const [name, is] of from(module!)) names.set(name, is);
  for (const [, onlyTypes, list, module] of text.matchAll(/^export (type )?\{([^}]*)\} from "(.+)";/gm)) {
    const there = from(module!);
    for (const item of list!.split(",").flatMap((one) => (one.trim() === "" ? [] : [one.trim()]))) {
      const [name, as] = item.replace(/^type /, "").split(" as ");
      const isType = onlyTypes !== undefined || item.startsWith("type ");
      names.set(as ?? name!, { isType, path: there.get(name!)?.path ?? path });
    }
  }
  for (const [, kind, name] of text.matchAll(DECLARED)) names.set(name!, { isType: kind === "interface" || kind === "type", path });
  return names;
}

/** Input-only types, whose fields may be widened because only the package reads them: the faults of a test network. */
const INPUT_ONLY = new Set(["TestNetwork"]);

/**
 * Checks that replace the comparison of a generic signature. TypeScript relates two unresolved conditional types only if their conditions
 * are identical, so that any new option of a job would count as a change of `Jobs<Definitions>`. With type arguments, it compares the results.
 */
const INSTANTIATED: Readonly<Record<string, string>> = {
  defineJobs: `(
    definitions: { input: now.JobDefinition<{ id: string }>; cron: now.JobDefinition<void>; on: now.JobDefinition },
    options?: then.JobsOptions,
  ) => then.Jobs<{ input: then.JobDefinition<{ id: string }>; cron: then.JobDefinition<void>; on: then.JobDefinition }>`,
};

/**
 * Lets the earlier release use the public classes of this one, and keeps its own under other names. A program gets its objects from the package
 * and gives them back to it, so functions of both releases take the same objects.
 * @returns a function for each class, which returns an object of this release as one of the earlier one
 */
function shareClasses(then: ReadonlyMap<string, Named>, now: ReadonlyMap<string, Named>): Map<string, string> {
  const checks = [...then].flatMap(([name, { isType, path }]): [string, string][] => {
    const text = readFileSync(path, "utf8");
    const declared = new RegExp(`^(export declare (?:abstract )?class )(${name})(<.*?>)?(?= extends| implements| \\{)`, "m");
    const found = declared.exec(text);
    const place = now.get(name)?.path;
    if (isType || found === null || place === undefined) return [];
    const parameters = found[3];
    const own = text.replace(declared, (_, before: string) => `${before}Earlier${name}${parameters ?? ""}`);
    writeFileSync(path, `import { ${name} } from "${importOf(place)}";\nexport { ${name} };\n${own}`);
    if (INPUT_ONLY.has(name)) return [];
    const any =
      parameters === undefined ? "" : `<${Array.from(parameters.matchAll(/(?:<|, )\w+(?= extends| =|,|>)/g), () => "any").join(", ")}>`;
    const [here, there] = [`import("${importOf(place)}").${name}${any}`, `import("${importOf(path)}").Earlier${name}${any}`];
    return [[name, `export const ${name} = (one: ${here}): ${there} => one;`]];
  });
  return new Map(checks);
}

/** Writes programs that use all names of the earlier release, with the values of this build where those of the release are wanted. */
function writePrograms(directory: string, entries: readonly string[]): void {
  const of = (build: string, entry: string): Map<string, Named> => namesIn(join(directory, build, `${entry}.d.ts`));
  const all = (build: string): Map<string, Named> => new Map(entries.flatMap((entry) => [...of(build, entry)]));
  const named = new Map(entries.map((entry) => [entry, of("then", entry)]));
  const classes = shareClasses(all("then"), all("now"));
  writeFileSync(join(directory, "classes.ts"), [...classes.values()].join("\n"));
  for (const [entry, names] of named) {
    const types = [...names].flatMap(([name, { isType }]) => (isType ? [name] : []));
    const values = [...names].flatMap(([name, { isType }]) => (isType || INPUT_ONLY.has(name) || classes.has(name) ? [] : [name]));
    const lines = [
      `import * as now from "./now/${entry}.js";`,
      `import type * as then from "./then/${entry}.js";`,
      `export type { ${types.join(", ")} } from "./now/${entry}.js";`,
      ...values.map((name) => `export const ${name}: ${INSTANTIATED[name] ?? `typeof then.${name}`} = now.${name};`),
    ];
    writeFileSync(join(directory, `${entry.replaceAll("/", "-")}.ts`), lines.join("\n"));
  }
}
