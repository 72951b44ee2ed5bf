/**
 * Prints what programs can be written against in a build, except types: `node test/upgrade/surface.ts DIRECTORY`. Each kind of thing is a list
 * of texts, so that whatever a later build lacks can be named. Internal methods are included, and end with `(internal)`.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, posix, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Command } from "commander";
import type { RouteTable } from "../../core/api/http/route-table.ts";
import type * as routeTableModule from "../../core/api/http/route-table.ts";
import type * as catalogueModule from "../../runtime-node/cli/catalogue.ts";
import type * as configModule from "../../runtime-node/config/config.ts";
import type * as loggerModule from "../../runtime-node/observability/logger.ts";
import type * as serverModule from "../../runtime-node/server.ts";
import type * as settingsModule from "../../runtime-node/config/settings.ts";
import { freePort } from "../helpers/free-port.ts";
import { tempDir } from "../helpers/temp-dir.ts";

export type Surface = Readonly<Record<"exports" | "commands" | "settings" | "routes" | "metrics", readonly string[]>>;

const METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];
/** Entries that only a browser can load. The types of all entries are compared elsewhere. */
const IN_BROWSER = /browser/;
/** The folder and name of the second package, which the first release lacks. */
const CLIENT_PACKAGE = "quorate-client";
/** A documentation comment that marks a method or an accessor as internal, and its name. */
const INTERNAL_MEMBER = /@internal\b(?:(?!\*\/).)*\*\/\s*(?:(?:async|get|set)\s+)?(\w+)\s*\(/gs;
/** Where the released builds have the internal modules that are loaded here. */
const RELEASED_PATHS: Readonly<Record<string, string>> = {
  "core/api/http/route-table.ts": "core/api/route-table.ts",
  "runtime-node/cli/catalogue.ts": "runtime-node/commands/catalogue.ts",
  "runtime-node/config/config.ts": "runtime-node/config.ts",
  "runtime-node/config/settings.ts": "runtime-node/settings.ts",
  "runtime-node/observability/logger.ts": "runtime-node/logger.ts",
};

export async function surfaceOf(directory: string): Promise<Surface> {
  const locate = (path: string): string => join(directory, existsSync(join(directory, path)) ? path : (RELEASED_PATHS[path] ?? path));
  // Modules of another build have the types of this one, as far as they are used here.
  const load = <T>(path: string): Promise<T> => import(pathToFileURL(locate(path)).href) as Promise<T>;
  const settings = await load<typeof settingsModule>("runtime-node/config/settings.ts");
  const { CATALOGUE } = await load<typeof catalogueModule>("runtime-node/cli/catalogue.ts");
  const commands = await Promise.all(Object.values(CATALOGUE).map(async (entry) => namesIn((await entry.load()).command(), [])));
  return {
    exports: [...(await exportsOf(directory, "", load)), ...(await exportsOf(directory, CLIENT_PACKAGE, load))],
    commands: commands.flat(),
    settings: settings.SETTING_NAMES.flatMap((name) => [`--${name}`, settings.variableOf(name)]),
    ...(await servedBy(load)),
  };
}

/** The values of all entries of the package in a folder. Of an entry that cannot be loaded here, only the name. */
async function exportsOf(directory: string, folder: string, load: <T>(path: string) => Promise<T>): Promise<string[]> {
  const manifest = join(directory, folder, "package.json");
  if (!existsSync(manifest)) return [];
  const { exports } = JSON.parse(readFileSync(manifest, "utf8")) as { exports: Record<string, string | Record<string, string>> };
  const found = Object.entries(exports).map(async ([path, entry]) => {
    const name = folder === "" ? path : posix.join(folder, path);
    const source = typeof entry === "object" ? entry["quorate-source"] : undefined;
    if (source === undefined || IN_BROWSER.test(name)) return [name];
    const values = await load<Record<string, unknown>>(join(folder, source));
    return Object.entries(values).flatMap(([value, is]) => [
      `${name} ${value}`,
      ...membersOf(is).map((member) => `${name} ${value}.${member}`),
    ]);
  });
  return (await Promise.all(found)).flat();
}

/** The methods of a class. Node keeps the comments when it strips types, so the text of the class shows which are internal. */
function membersOf(value: unknown): string[] {
  const prototype = typeof value === "function" ? (value.prototype as object | undefined) : undefined;
  if (prototype === undefined) return [];
  const internal = new Set(Array.from(String(value).matchAll(INTERNAL_MEMBER), (match) => match[1]));
  return Object.getOwnPropertyNames(prototype)
    .filter((name) => name !== "constructor")
    .map((name) => (internal.has(name) ? `${name} (internal)` : name));
}

/** A command with its arguments and flags, and those of its parts. */
function namesIn(command: Command, above: readonly string[]): string[] {
  const path = [...above, command.name()].join(" ");
  const args = command.registeredArguments.map((arg) => `${path} <${arg.name()}>`);
  const flags = command.options.flatMap(({ long, short }) =>
    [long, short].flatMap((flag) => (typeof flag === "string" ? [`${path} ${flag}`] : [])),
  );
  return [path, ...args, ...flags, ...command.commands.flatMap((part) => namesIn(part, [...above, command.name()]))];
}

/** What a server with the usual settings answers and measures. */
async function servedBy(load: <T>(path: string) => Promise<T>): Promise<Pick<Surface, "routes" | "metrics">> {
  const { readSettings } = await load<typeof configModule>("runtime-node/config/config.ts");
  const { createLogger } = await load<typeof loggerModule>("runtime-node/observability/logger.ts");
  const { startServer } = await load<typeof serverModule>("runtime-node/server.ts");
  const { RouteTable: Table } = await load<typeof routeTableModule>("core/api/http/route-table.ts");
  let table: RouteTable | undefined;
  const { find } = Table.prototype;
  Table.prototype.find = function (...request) {
    table ??= this as RouteTable;
    return find.apply(this, request);
  };
  const url = `http://127.0.0.1:${await freePort()}`;
  const flags = { "data-dir": tempDir("surface"), "listen-client-urls": url, "advertise-client-urls": url };
  const server = await startServer(readSettings(flags, {}), createLogger("fatal", false));
  await server.serving;
  await fetch(`${url}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' });
  const page = await (await fetch(`${url}/metrics`)).text();
  await server.close();
  const routes = table!.all().flatMap(({ path }) => {
    const sample = path.replace(/\*$/, "x");
    return METHODS.filter((method) => find.call(table, method, sample) !== undefined).map((method) => `${method} ${path}`);
  });
  return { routes, metrics: [...page.matchAll(/^# TYPE (\S+ \S+)$/gm)].map((match) => match[1]!) };
}

if (import.meta.main) {
  const surface = await surfaceOf(resolve(process.argv[2] ?? "."));
  process.stdout.write(`${JSON.stringify(surface)}\n`, () => process.exit(0));
}
