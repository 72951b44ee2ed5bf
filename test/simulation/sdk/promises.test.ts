import { readFileSync, readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { PROMISES, promisesIn } from "./promises.ts";

const ROOT = new URL("../../../", import.meta.url);
const RECIPES = new URL("docs/recipes/", ROOT);

test("each promise in docs/recipes has a checker, and each entry of the table is still promised", () => {
  const pages = readdirSync(RECIPES, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"));
  const documented = pages.flatMap((page) => promisesIn(readFileSync(new URL(page, RECIPES), "utf8")).map((text) => `${page}: ${text}`));
  const checked = Object.entries(PROMISES).flatMap(([page, promises]) => Object.keys(promises).map((text) => `${page}: ${text}`));
  expect(checked.toSorted(), "add or adapt a check, and list it in test/simulation/sdk/promises.ts").toEqual(documented.toSorted());
});

test("each test that the table names exists", () => {
  const checkers = Object.values(PROMISES).flatMap((promises) => Object.values(promises).flat());
  const named = checkers.filter((checker) => typeof checker !== "string");
  expect(named.length).toBeGreaterThan(0);
  expect(named.filter(({ file, title }) => !readFileSync(new URL(file, ROOT), "utf8").includes(title))).toEqual([]);
});

test("promisesIn() finds each sentence of the section and its subsections", () => {
  const page = "# Title\nNo.\n## Guarantees\n\n- One. [Two](a.md#b) in 1.5 s.\n### More\nThree.\n## Failures\n- Four.";
  expect(promisesIn(page)).toEqual(["One.", "Two in 1.5 s.", "Three."]);
});
