/**
 * The two test suites: `npm test` runs the quick one, `npm run test:all` all that the quick one leaves out.
 *
 * Whoever names files or tests gets them from both: `npm test -- test/cluster/members`. `VITEST_JSON` names a file for a report that programs
 * can read, besides the one for people.
 */
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ViteUserConfig, defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification, parseCLI } from "vitest/node";
import { PATIENCE_MS } from "./test/helpers/patience.ts";
import { SUITES } from "./test/suites.ts";

/** Whether the command line names files or tests. */
function isSelective(): boolean {
  const { filter, options } = parseCLI(["vitest", ...process.argv.slice(2)], { allowUnknownOptions: true });
  return filter.length > 0 || options.testNamePattern !== undefined;
}

/** Files whose tests wait for processes, leases and disks go first: at the end there is work for every core. */
class WaitingFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const waits = ({ moduleId }: TestSpecification): boolean => /\/test\/(?!history|scenario|simulation)/.test(moduleId);
    return [...sorted.filter(waits), ...sorted.filter((file) => !waits(file))];
  }
}

/** The configuration of a suite. */
export function configOf(suite: "quick" | "long"): ViteUserConfig {
  const { sharing, alone } = SUITES[isSelective() ? "both" : suite];
  const report = process.env["VITEST_JSON"];
  return defineConfig({
    test: {
      projects: [
        // A process for each of these small files would cost more than many of the tests.
        {
          extends: true,
          test: {
            name: "shared process",
            include: [...sharing.include],
            exclude: [...sharing.exclude],
            isolate: false,
            restoreMocks: true,
          },
        },
        { extends: true, test: { name: "own process", include: [...alone.include], exclude: [...alone.exclude] } },
      ],
      // Most of these wait for servers, leases and disks: two cores are busy with four.
      maxWorkers: Math.max(4, availableParallelism()),
      sequence: { sequencer: WaitingFirst },
      // For the programs that tests start by the dozen.
      env: { NODE_COMPILE_CACHE: join(tmpdir(), "node-compile-cache") },
      setupFiles: [fileURLToPath(new URL("test/helpers/verify.ts", import.meta.url))],
      globalSetup: suite === "long" ? [fileURLToPath(new URL("test/helpers/packed-command.ts", import.meta.url))] : [],
      // A test may wait for several things; what never comes is named by whoever waits for it.
      testTimeout: 3 * PATIENCE_MS,
      hookTimeout: 3 * PATIENCE_MS,
      expect: { poll: { timeout: PATIENCE_MS } },
      reporters: report === undefined ? ["default"] : ["default", "json"],
      ...(report === undefined ? {} : { outputFile: { json: report } }),
    },
  });
}

export default configOf("quick");
