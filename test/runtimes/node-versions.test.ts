/** Runs the tests of the code that depends on Node's internals on the oldest and the newest supported version. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { installOnce } from "../helpers/installed-once.ts";
import { onlyInMatrix } from "../helpers/matrix.ts";

const ROOT = join(import.meta.dirname, "..", "..");
const VERSIONS = join(import.meta.dirname, "node-versions");
/** The certificate guard's tests cover `trustPartialChains`, `beforeVerification` and `deferVerification`. */
const TESTS = ["adapters/node-internals", "adapters/node-tls/certificate-guard", "adapters/node-http/connection-upgrade"];
const hasBinaries = process.platform === "linux" && process.arch === "x64";

test("the oldest pinned Node is the one that package.json requires", () => {
  const { engines } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { engines: { node: string } };
  expect(readFileSync(join(VERSIONS, "package.json"), "utf8")).toContain(`@${/\d+\.\d+/.exec(engines.node)![0]}.0"`);
});

test.runIf(hasBinaries).each(["oldest", ...onlyInMatrix("newest")])(
  "socket patches and private properties work on the %s Node",
  async (name) => {
    installOnce(VERSIONS);
    const node = join(VERSIONS, "node_modules", name, "bin", "node");
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => !key.startsWith("VITEST")));
    const run = promisify(execFile)(node, ["node_modules/vitest/vitest.mjs", "run", "--maxWorkers=1", ...TESTS], { cwd: ROOT, env });
    expect((await run).stdout).toContain("passed");
  },
);
