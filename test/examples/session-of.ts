/** Finds the shell sessions of the examples in docs/examples. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Block, blocksOf } from "../../docs/examples/session.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";

/** The commands that try an example, with their output. They are on its own page if it has one, and otherwise in sessions/. */
export function sessionOf(name: string): Block[] {
  const page = join(PROJECT_ROOT, "docs", "examples", name, "README.md");
  return blocksOf(readFileSync(existsSync(page) ? page : join(import.meta.dirname, "sessions", `${name}.md`), "utf8"));
}
