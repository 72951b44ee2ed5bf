/** This build opens the data of the releases before the newest (fixtures/generate.ts), and its own. Needs no Git history. */
import { cpSync } from "node:fs";
import { beforeAll, describe } from "vitest";
import { OLDER_RELEASES } from "../helpers/release.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";
import { workerd } from "../helpers/start-quorate-worker.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { testFixture, unpackFixture } from "./fixtures/checks.ts";
import { writeFixture } from "./fixtures/write-fixture.ts";

describe.each(OLDER_RELEASES)("data of release %s", (commit) => {
  testFixture(() => unpackFixture(commit));
});

// Otherwise a new example in fixtures/content.ts would not run until the next release.
describe.skipIf(workerd === undefined)("data of this build (needs workerd)", () => {
  let written: string;
  beforeAll(async () => {
    written = await writeFixture(PROJECT_ROOT, () => true);
  });
  testFixture(() => {
    const directory = tempDir("fixture");
    cpSync(written, directory, { recursive: true });
    return directory;
  });
});
