/** Looks up programs as Windows does: in the working directory and on `PATH`, with the extensions of `PATHEXT`. */
import { extname } from "node:path";
import { whichCommandSync } from "which-command";

/** The variables of a process. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** The path of a program for a process with these variables, or undefined if it is not installed. */
export function findProgram(program: string, env: Environment, cwd: string): string | undefined {
  // Names ignore case. If `PATH` has been added to an inherited `Path`, Node passes on the first in sort order.
  const names = Object.keys(env).toSorted();
  const valueOf = (wanted: string): string | undefined => env[names.find((name) => name.toUpperCase() === wanted) ?? wanted];
  // The program's own extension counts too, because Execa runs a script with the interpreter in its first line.
  const pathExt = `${extname(program)};${valueOf("PATHEXT") || ".COM;.EXE;.BAT;.CMD"}`;
  return whichCommandSync(program, { cwd, path: valueOf("PATH") ?? "", pathExt });
}
