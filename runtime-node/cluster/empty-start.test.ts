import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempDir } from "../../test/helpers/temp-dir.ts";
import { readSettings } from "../config/config.ts";
import { emptyStartLines } from "./empty-start.ts";

function logOf(environment: Record<string, string>): string[] {
  return emptyStartLines(readSettings({}, environment), environment).map(({ level, message }) => `${level}: ${message}`);
}

test("an empty start names a member's data in a subdirectory or in the default directory", () => {
  const parent = tempDir("empty-start");
  const [used, other] = [join(parent, "used"), join(parent, "other")];
  mkdirSync(used);
  writeFileSync(join(used, "identity"), "");
  const named = [expect.stringContaining(`but ${used} has a member's data`)];
  expect(logOf({ QUORATE_DATA_DIR: parent })).toEqual(named);
  expect(logOf({ QUORATE_DATA_DIR: other, QUORATE_DEFAULT_DATA_DIR: used })).toEqual(named);
  expect(logOf({ QUORATE_DEFAULT_DATA_DIR: used })).toEqual([]);
  expect(logOf({ QUORATE_DATA_DIR: other })).toEqual([expect.stringMatching(/^info: .* starts empty/)]);
});
