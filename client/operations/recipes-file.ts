/**
 * Loads the recipes from their own file. Bundlers do not follow this import, so a program that does not need them does not carry them.
 *
 * `quorate-client` is bundled, and has no such file: its build replaces this module, because some bundlers and Miniflare refuse an import
 * whose path they cannot read.
 */
import type * as recipes from "../recipes-here.ts";

/** @returns undefined if the file is not there */
export async function recipesFromFile(): Promise<typeof recipes | undefined> {
  for (const ending of ["js", "ts"]) {
    const path = `../recipes-here.${ending}`;
    try {
      return (await import(/* @vite-ignore */ /* webpackIgnore: true */ path)) as typeof recipes;
    } catch {
      // Try the next path.
    }
  }
  return undefined;
}
