/** The package `quorate-client` as a new user gets it: installed in an empty folder, and run on every platform that it is for. */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { workerdBinary } from "../../../runtime-worker/local/workerd.ts";
import { chromiumProgram, startChromium } from "../../support/programs/chromium.ts";
import { Program } from "../../support/programs/program.ts";
import { freePort } from "../../support/host/free-port.ts";
import { runCommand } from "../../support/host/run-command.ts";
import { type RuntimeName, runtime } from "../../support/programs/runtimes.ts";
import { PROJECT_ROOT, startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { startWorker } from "../../support/workers/start-worker.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import { INSTALL_MS, type Packed, entriesOf, expectCompiles, expectTypes, install, packedClient, toolsFolder } from "./install.ts";

const SOURCE = join(PROJECT_ROOT, "client");

/** For each entry, the bytes of a program that has only `connect`, minified and compressed, and text that it must not contain. */
const BUNDLES = [
  { name: "quorate-client/tiny", bytesMax: 30_600, unused: /\/quorate\/|locks|queues/ },
  {
    name: "quorate-client",
    bytesMax: 112_000,
    unused: /indexedDB|keyvStore|betterAuthStorage|rateLimitStore|edgeReplica|defineJobs|\/v3\/kv/,
  },
];

const folder = tempDir("client-package");
const installed = join(folder, "node_modules", "quorate-client");
let packed: Packed;
let server: ServerProcess;

/** Writes a key and counts with a lock, by the address of a store. */
const PROGRAM = `
import { connect, json } from "quorate-client";
export async function count(url) {
  const q = connect(url);
  const counts = q.keys("counts/", json());
  return q.withLock("count", () => counts.update("one", (n) => (n ?? 0) + 1).then(() => counts.get("one")));
}`;

beforeAll(async () => {
  packed = packedClient();
  install(folder, packed.tarball);
  writeFileSync(join(folder, "count.mjs"), PROGRAM);
  writeFileSync(join(folder, "main.mjs"), `import { count } from "./count.mjs";\nconsole.log((await count(process.argv[2])).value);\n`);
  server = await startQuorate();
}, INSTALL_MS);
afterAll(() => server.stop());

describe("the package quorate-client", () => {
  test("is one package without dependencies", () => {
    expect(readdirSync(join(folder, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["quorate-client"]);
  });

  test("has the whole documentation of its source", () => {
    const declarations = packed.files.filter(({ path }) => path.endsWith(".d.ts"));
    const text = declarations.map(({ path }) => readFileSync(join(installed, path), "utf8")).join("");
    expect(text).toContain("A read returns the output of the schema.");
  });

  test("takes at most 1.2 MB on a disk with blocks of 4 KiB", () => {
    const blocks = packed.files.reduce((sum, { path }) => sum + Math.ceil(statSync(join(installed, path)).size / 4_096), 0);
    expect(blocks * 4_096).toBeLessThanOrEqual(1_200_000);
  });

  test("throws errors with a stack trace", () => {
    const script = 'import("quorate-client").then((q) => q.connect("")).catch((error) => console.log(error.stack))';
    expect(execFileSync(process.execPath, ["-e", script], { cwd: folder, encoding: "utf8" })).toMatch(/at .*\bconnect \(.*quorate-client/);
  });

  test("loads few files on Node, and each class once for all entries", () => {
    const script = `let files = 0;
      (await import("node:module")).registerHooks({ load: (url, context, next) => (files++, next(url, context)) });
      const { Client } = await import("quorate-client/tiny");
      const { connect } = await import("quorate-client");
      console.log(JSON.stringify({ files, isShared: connect("${server.url}") instanceof Client }));`;
    const output = execFileSync(process.execPath, ["--input-type=module", "-e", script], { cwd: folder, encoding: "utf8" });
    const { files, isShared } = JSON.parse(output) as { files: number; isShared: boolean };
    expect(files).toBeLessThanOrEqual(15);
    expect(isShared).toBe(true);
  });

  describe.each(BUNDLES)("$name leaves nothing in a bundle that the program does not use", ({ name, bytesMax, unused }) => {
    const entry = join(folder, "connect.mjs");
    const expectSmall = (bundle: Uint8Array, by: string): void => {
      const bytes = gzipSync(bundle).length;
      console.log(`${name}: ${bytes} bytes for connect, minified by ${by} and compressed`);
      expect(bytes).toBeLessThanOrEqual(bytesMax);
      expect(new TextDecoder().decode(bundle)).not.toMatch(unused);
    };
    beforeAll(() => writeFileSync(entry, `export { connect } from "${name}";`));

    test.each(["browser", "node"] as const)("of esbuild for %s", async (platform) => {
      const { outputFiles } = await build({ entryPoints: [entry], bundle: true, minify: true, write: false, format: "esm", platform });
      expectSmall(outputFiles[0]!.contents, "esbuild");
    });

    test("of webpack", { timeout: INSTALL_MS }, () => {
      const tools = toolsFolder();
      const output = { path: tools, filename: "out.mjs", module: true, library: { type: "module" } };
      const options = { mode: "production", target: "es2022", entry, experiments: { outputModule: true }, output };
      const script = `require("webpack")(${JSON.stringify(options)}, (error, stats) => {
        if (error ?? stats.hasWarnings()) throw error ?? new Error(stats.toString());
      });`;
      execFileSync(process.execPath, ["-e", script], { cwd: tools });
      expectSmall(readFileSync(join(tools, "out.mjs")), "webpack");
    });
  });

  test("has no import whose path bundlers and Miniflare cannot read", () => {
    const scripts = packed.files.map(({ path }) => path).filter((path) => path.endsWith(".js"));
    for (const path of scripts) expect(readFileSync(join(installed, path), "utf8")).not.toMatch(/\bimport\((?!["'`])/);
  });

  test("contains its licence, its page, and every entry with types", () => {
    type Entries = Readonly<Record<string, string | Readonly<Record<string, string>>>>;
    const { exports } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as { exports: Entries };
    const entries = Object.values(exports).flatMap((entry) =>
      typeof entry === "string" ? [entry] : ["types", "default"].map((condition) => entry[condition]),
    );
    const paths = packed.files.map(({ path }) => `./${path}`);
    for (const path of ["./LICENSE", "./README.md", ...entries]) expect(paths).toContain(path);
    expect(paths.filter((path) => !/^\.\/(LICENSE|README\.md|package\.json|dist\/[\w/-]+\.(js|d\.ts))$/.test(path))).toEqual([]);
  });

  test("has the version of the server", () => {
    const versions = [PROJECT_ROOT, SOURCE].map((at) => (JSON.parse(readFileSync(join(at, "package.json"), "utf8")) as Version).version);
    expect(versions[0]).toBe(versions[1]);
  });

  test("has a main entry whose types need no other package", { timeout: INSTALL_MS }, () => {
    expect(existsSync(join(folder, "node_modules", "hono"))).toBe(false);
    writeFileSync(join(folder, "alone.mts"), 'export * from "quorate-client";');
    expectCompiles(
      folder,
      ["--noEmit", "--strict", "--target", "es2022", "--skipLibCheck", "false", "--module", "nodenext", "alone.mts"],
      PROJECT_ROOT,
    );
  });

  test("has types that compile without skipLibCheck, in every module mode", { timeout: INSTALL_MS }, () => {
    addHono();
    const wrong = 'import { acquireLock } from "quorate-client/tiny";\n// @ts-expect-error\nvoid acquireLock(1);';
    expectTypes(folder, "quorate-client", entriesOf(SOURCE), wrong);
  });
});

/** Adds the framework that `quorate-client/hono` is for, which its users have installed. */
function addHono(): void {
  for (const name of ["hono", "@hono", "zod"]) {
    const to = join(folder, "node_modules", name);
    if (!existsSync(to)) symlinkSync(join(PROJECT_ROOT, "node_modules", name), to);
  }
}

interface Version {
  readonly version: string;
}

describe("a program with quorate-client runs", () => {
  test.each(["node", "deno", "bun"] as const satisfies readonly RuntimeName[])("on %s", async (name) => {
    const found = runtime(name);
    if (found === undefined) return console.log(`${name} is not installed`);
    const { code, stdout, stderr } = await runCommand(found.command, [...found.args, join(folder, "main.mjs"), server.url]);
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(Number(stdout)).toBeGreaterThan(0);
  });

  // `fetch` accepts the option `cache` from the second date on.
  test.skipIf(workerdBinary() === undefined).each(["2024-11-10", "2024-11-11"])("in a Worker of %s", async (date) => {
    const entry = join(folder, "worker.mjs");
    const source = `import { count } from "./count.mjs";
      export default { fetch: async (_, env) => new Response((await count(env.STORE)).value) };`;
    // Bundled as its user would do it: startWorker prefers sources, which the package does not have.
    await build({ stdin: { contents: source, resolveDir: folder }, bundle: true, format: "esm", outfile: entry });
    const worker = await startWorker(entry, { STORE: server.url }, date);
    try {
      expect(Number(await (await fetch(worker.url)).text())).toBeGreaterThan(0);
    } finally {
      await worker.stop();
    }
  });

  test.skipIf(chromiumProgram === undefined)("in a browser, without a bundler", async () => {
    const { context } = await startChromium();
    try {
      // A page of the store's own origin, since it refuses those of others.
      await context.route(`${server.url}/page/**`, async (route) => {
        const name = new URL(route.request().url()).pathname.slice("/page/".length);
        if (name === "") return route.fulfill({ contentType: "text/html", body: "" });
        const body =
          name === "count.js" ? PROGRAM.replace("quorate-client", "./all.js") : readFileSync(join(installed, "dist", name), "utf8");
        return route.fulfill({ contentType: "text/javascript", body });
      });
      const page = await context.newPage();
      await page.goto(`${server.url}/page/`);
      // As text, because the test runner would replace the import of a function.
      const counted = await page.evaluate<number>(
        `import("${server.url}/page/count.js").then(({ count }) => count("${server.url}")).then(({ value }) => value)`,
      );
      expect(counted).toBeGreaterThan(0);
    } finally {
      await context.close();
    }
  });
});

describe("the example for Hono runs as its page says", () => {
  const SERVE =
    'import { serve } from "@hono/node-server";\nimport app from "./edge.ts";\nserve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT) });\n';

  test.each(["node", "deno"] as const)("on %s", async (name) => {
    const found = runtime(name);
    if (found === undefined) return console.log(`${name} is not installed`);
    addHono();
    copyFileSync(join(PROJECT_ROOT, "docs", "examples", "hono", "edge.ts"), join(folder, "edge.ts"));
    writeFileSync(join(folder, "serve.mjs"), SERVE);
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const args = name === "node" ? ["serve.mjs"] : ["serve", "-A", "--host", "127.0.0.1", "--port", `${port}`, "edge.ts"];
    const files = args.map((arg) => (/\.(mjs|ts)$/.test(arg) ? join(folder, arg) : arg));
    const app = new Program(found.command, files, { PORT: `${port}`, QUORATE_URL: server.url });
    const book = async (key: string, guest: string): Promise<string> => {
      const init = { method: "POST", body: guest, headers: { "idempotency-key": key } };
      return (await fetch(`${url}/seats/${name}`, init)).text();
    };
    const answers = (): Promise<boolean> =>
      fetch(url).then(
        () => true,
        () => false,
      );
    await untilTrue(answers, { what: () => `the app responds; its output: ${app.stdout}${app.stderr}` });
    expect([await book(`${name} a`, "ada"), await book(`${name} a`, "ada"), await book(`${name} b`, "bob")], app.stderr).toEqual([
      "booked for ada\n",
      "booked for ada\n",
      "taken by ada\n",
    ]);
    await app.kill("SIGKILL");
  });
});
