import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { tempDir } from "../../../test/helpers/temp-dir.ts";
import { readClientSettings } from "./client-settings.ts";

function fileWith(text: string): string {
  const path = join(tempDir("token"), "token");
  writeFileSync(path, text);
  return path;
}

test("a token file is read on each use, and its last token is kept while it is being replaced", () => {
  const path = fileWith("one\n");
  const token = readClientSettings({}, { QUORATE_TOKEN_FILE: path }).token as () => string;
  expect(token()).toBe("one");
  writeFileSync(path, "two");
  expect(token()).toBe("two");
  rmSync(path);
  expect(token()).toBe("two");
});

test("a token file that is missing or empty at the start is refused", () => {
  expect(() => readClientSettings({ tokenFile: `${fileWith("")}.missing` }, {})).toThrow(/^--token-file is .*cannot be read/);
  expect(() => readClientSettings({}, { QUORATE_TOKEN_FILE: fileWith("\n") })).toThrow(/^QUORATE_TOKEN_FILE is .*is empty/);
});

test("between a token and a token file, a flag wins over a variable, and a variable over the context", () => {
  const tokenFile = fileWith("file");
  expect(readClientSettings({ token: "flag" }, { QUORATE_TOKEN_FILE: tokenFile }).token).toBe("flag");
  expect(readClientSettings({ tokenFile }, { QUORATE_TOKEN: "variable" }).token).toBeTypeOf("function");
  expect(readClientSettings({}, { QUORATE_TOKEN: "variable" }, { tokenFile }).token).toBe("variable");
  expect(() => readClientSettings({ token: "flag", tokenFile }, {})).toThrow("--token and --token-file cannot be used together");
});
