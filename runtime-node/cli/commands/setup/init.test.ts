import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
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

test("init worker does not make npm look for quorate in the registry", async () => {
  const init = async (directory: string) => (await runCommand(process.execPath, [QUORATE_SCRIPT, "init", "worker", directory])).stdout;
  const [empty, project, installed] = [tempDir("init"), tempDir("init"), tempDir("init")];
  for (const directory of [project, installed]) writeFileSync(join(directory, "package.json"), "{}");
  mkdirSync(join(installed, "node_modules", "quorate"), { recursive: true });

  expect(await init(empty)).toMatch(
    /cp \/path\/to\/(\S+) vendor\/\n  npm install \.\/vendor\/\1\n  npx wrangler dev --config wrangler.toml/,
  );
  expect(readFileSync(join(empty, "package.json"), "utf8")).not.toContain('"quorate":');
  expect(await init(project)).toMatch(/npm install \.\/vendor\/quorate-[\d.]+tgz hono\n/);
  expect(await init(installed)).toContain("npm install hono\n");
});

test.each([
  [undefined, ".dev.vars*\n.wrangler\nnode_modules\n"],
  ["/node_modules/\r\ndist", "/node_modules/\r\ndist\n.dev.vars*\n.wrangler\n"],
])("init worker keeps secrets out of Git, given the .gitignore %j", async (before, after) => {
  const directory = tempDir("init");
  if (before !== undefined) writeFileSync(join(directory, ".gitignore"), before);
  await runCommand(process.execPath, [QUORATE_SCRIPT, "init", "worker", directory]);
  expect(readFileSync(join(directory, ".gitignore"), "utf8")).toBe(after);
});
