/** Makes the client types in `dist` interchangeable with those of the package `quorate-client`. Run by `npm run build`. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withStructuralClasses } from "./declarations.ts";

const DIST = join(import.meta.dirname, "..", "dist");
for (const file of globSync(["client/**/*.d.ts", "core/recipes/**/*.d.ts"], { cwd: DIST })) {
  const path = join(DIST, file);
  writeFileSync(path, withStructuralClasses(readFileSync(path, "utf8")));
}
