import { readFileSync, readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { PROMISES, promisesIn } from "./promises.ts";

const RECIPES = new URL("../../../docs/recipes/", import.meta.url);

test("each promise in docs/recipes has a checker, and each entry of the table is still promised", () => {
  const pages = readdirSync(RECIPES, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"));
  const documented = pages.flatMap((page) => promisesIn(readFileSync(new URL(page, RECIPES), "utf8")).map((text) => `${page}: ${text}`));
  const checked = Object.entries(PROMISES).flatMap(([page, promises]) => Object.keys(promises).map((text) => `${page}: ${text}`));
  expect(checked.toSorted(), "add or adapt a check, and list it in test/simulation/sdk/promises.ts").toEqual(documented.toSorted());
});

test("promisesIn() finds each sentence of the section and its subsections", () => {
  const page = "# Title\nNo.\n## Promised\n\n- One. [Two](a.md#b) in 1.5 s.\n### More\nThree.\n## Not promised\n- Four.";
  expect(promisesIn(page)).toEqual(["One.", "Two in 1.5 s.", "Three."]);
});
