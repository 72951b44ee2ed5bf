import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { isQuorateError } from "../client/all.ts";
import { QuorateError } from "./errors.ts";

const ROOT = join(import.meta.dirname, "..");
const FOLDERS = ["adapters", "client", "core", "diagnosis", "runtime-browser", "runtime-node", "runtime-worker", "testing"];

/** Matches the reason wherever an error is created: constructor calls, error pages and Worker refusals. */
const REASON_PATTERNS = [/\bnew QuorateError\(\s*[^,()]+,\s*"(\w+)"/g, /reason: "(\w+)", message/g, /\brefusal\(\d+, "(\w+)"/g];

test("every reason of an error is in its type", () => {
  const known = new Set<string>(readFileSync(join(ROOT, "core", "error-reasons.ts"), "utf8").match(/(?<=\| ")\w+/g));
  const files = FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts") && !file.endsWith(".test.ts") && !/node_modules|dist/.test(file))
      .map((file) => join(ROOT, folder, file)),
  );
  const made = files.flatMap((file) => {
    const source = readFileSync(file, "utf8");
    return REASON_PATTERNS.flatMap((pattern) => [...source.matchAll(pattern)].map(([, reason]) => reason!));
  });
  expect(made.length).toBeGreaterThan(50);
  const inCamelCase = made.map((reason) => reason.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()));
  expect(inCamelCase.filter((reason) => !known.has(reason))).toEqual([]);
});

test("the compiler rejects a misspelled reason, and accepts any string for a custom error", () => {
  const error: unknown = new QuorateError("aborted", "conflict", "x");
  expect(isQuorateError(error) && error.reason === "conflict").toBe(true);
  // @ts-expect-error there is no such reason
  expect(isQuorateError(error) && error.reason === "conflcit").toBe(false);
  const text: string = "ownReason";
  expect(new QuorateError("aborted", text, "x").reason).toBe(text);
});
