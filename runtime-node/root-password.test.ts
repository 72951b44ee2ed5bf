/** The root password as editors and shells save it. test/auth/root-password.test.ts starts members with it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempDir } from "../test/helpers/temp-dir.ts";
import { rootPasswordIn } from "./root-password.ts";

function read(environment: Record<string, string>): { password: string | undefined; warnings: string[] } {
  const warnings: string[] = [];
  return { password: rootPasswordIn(environment, (warning) => warnings.push(warning)), warnings };
}

function readFromFile(content: string | Buffer): ReturnType<typeof read> {
  const path = join(tempDir("password"), "password");
  writeFileSync(path, content);
  return read({ ETCD_ROOT_PASSWORD_FILE: path });
}

test.each([
  ["UTF-8 with a byte order mark", Buffer.from("\ufeffsécret\r\n")],
  ["UTF-16LE", Buffer.from("\ufeffsécret\r\n", "utf16le")],
  ["UTF-16LE without a byte order mark", Buffer.from("sécret", "utf16le")],
  ["UTF-16BE", Buffer.from("\ufeffsécret\n", "utf16le").swap16()],
])("a file in %s is decoded", (_, content) => {
  expect(readFromFile(content)).toEqual({ password: "sécret", warnings: [] });
});

test("a file with only a byte order mark is empty", () => {
  expect(() => readFromFile("\ufeff\r\n")).toThrow("which is empty");
});

test.each([" hunter2", "hunter2 ", "hunter2\t", "hunter2\n# comment"])("%j is kept, with a warning that does not reveal it", (password) => {
  for (const result of [readFromFile(`${password}\n`), read({ ETCD_ROOT_PASSWORD: password })]) {
    expect(result).toEqual({ password, warnings: [expect.stringContaining("part of the password")] });
    expect(result.warnings[0]).not.toContain("hunter2");
  }
});

test("a file in another encoding gets a warning, and does not prevent the start", () => {
  expect(readFromFile(Buffer.from("sécret", "latin1"))).toEqual({
    password: "s\ufffdcret",
    warnings: [expect.stringContaining("save it as UTF-8")],
  });
});
