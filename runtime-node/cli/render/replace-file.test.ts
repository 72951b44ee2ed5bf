import { execFileSync } from "node:child_process";
import { linkSync, lstatSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { canLinkFiles } from "../../../test/helpers/platform.ts";
import { tempDir } from "../../../test/helpers/temp-dir.ts";
import { replaceFile } from "./replace-file.ts";

const folder = tempDir("replace-file");

test.runIf(canLinkFiles())("a symbolic link is preserved, and its target gets the content", async () => {
  const [file, link] = [join(folder, "file"), join(folder, "link")];
  writeFileSync(file, "old");
  symlinkSync(file, link);
  await replaceFile(link, "new");
  expect([readFileSync(file, "utf8"), lstatSync(link).isSymbolicLink()]).toEqual(["new", true]);
});

test.skipIf(process.platform === "win32")("a pipe or a device gets the content, and is not replaced by a file", async () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const read = readFile(pipe, "utf8");
  await replaceFile(pipe, "content");
  expect([await read, lstatSync(pipe).isFIFO()]).toEqual(["content", true]);
});

test("in place, a file keeps its inode while it is created, grows and shrinks", async () => {
  const [file, link] = [join(folder, "in-place"), join(folder, "hard-link")];
  expect(await replaceFile(file, "first", { inPlace: true })).toBe(false);
  linkSync(file, link);
  for (const content of ["longer than before é", "short", ""]) {
    expect(await replaceFile(file, content, { inPlace: true })).toBe(true);
    expect(readFileSync(link, "utf8")).toBe(content);
  }
});
