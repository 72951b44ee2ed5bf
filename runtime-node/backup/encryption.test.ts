import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, test } from "vitest";
import { tempDir } from "../../test/helpers/temp-dir.ts";
import { readIdentities } from "./encryption.ts";

test("an identity file may be in UTF-16, as PowerShell writes it", async () => {
  const identity = await generateIdentity();
  const path = join(tempDir("identity"), "backup.key");
  writeFileSync(path, `\ufeff# created today\r\n${identity}\r\n`, "utf16le");
  expect(await readIdentities(path)).toEqual([identity]);
});
