import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runCommand } from "../../../../test/helpers/run-command.ts";
import { QUORATE_SCRIPT } from "../../../../test/helpers/start-quorate.ts";
import { tempDir } from "../../../../test/helpers/temp-dir.ts";

test("init worker writes nothing where Wrangler would not read it", async () => {
  const directory = tempDir("init");
  writeFileSync(join(directory, "wrangler.jsonc"), "{}");
  const done = await runCommand(process.execPath, [QUORATE_SCRIPT, "init", "worker", directory]);
  expect(done).toMatchObject({ code: 128, stderr: expect.stringContaining("wrangler.jsonc exists already") });
  expect(readdirSync(directory)).toEqual(["wrangler.jsonc"]);
});
