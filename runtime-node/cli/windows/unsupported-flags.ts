/** Refuses flags that cannot work on Windows, before a command has done anything. */
import { CommandError, EXIT } from "../../exit-codes.ts";
import { findProgram } from "./installed.ts";

/** For a flag that depends on a signal which the program can handle. @throws CommandError on Windows */
export function requireSignals(flag: string): void {
  if (process.platform !== "win32") return;
  throw new CommandError(`${flag} is not available on Windows, where a program cannot get signals and is terminated at once`, EXIT.usage);
}

/** For a flag whose value is a script for `sh`. @throws CommandError on Windows, unless it is installed */
export function requireShell(flag: string): void {
  if (process.platform !== "win32" || findProgram("sh", process.env, process.cwd()) !== undefined) return;
  throw new CommandError(`${flag} needs sh, which is not on the PATH. Git for Windows includes it`, EXIT.usage);
}
