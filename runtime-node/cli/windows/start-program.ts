/**
 * Starts a program on Windows, where `npx` and most installed commands are batch files, which `spawn()` neither finds nor runs. Execa does,
 * and escapes their arguments so that cmd.exe does not interpret them. Load this module on demand: other systems do not need Execa.
 */
import { execa } from "execa";
import { type Environment, findProgram } from "./installed.ts";
import { referencedVariable } from "./variable-references.ts";

/** Why a program could not be started. */
export interface StartFailure {
  /** The system's error code, if there is one. */
  readonly code?: string | undefined;
  readonly message: string;
}

/** The exit code of a program, or why it has none. */
export type Outcome = { readonly exitCode: number } | { readonly failure: StartFailure };

export interface StartedProgram {
  /** Undefined if it could not be started. */
  readonly pid: number | undefined;
  /** Never rejects. */
  readonly ended: Promise<Outcome>;
}

/** Starts a program with the standard streams of this process. @param env all of its variables */
export function startProgram([program = "", ...args]: readonly string[], env: Environment, cwd: string): StartedProgram {
  const failed = (failure: StartFailure): StartedProgram => ({ pid: undefined, ended: Promise.resolve({ failure }) });
  const path = findProgram(program, env, cwd);
  // Execa would leave this to cmd.exe, whose exit code does not differ from that of a program that has failed.
  if (path === undefined) return failed({ code: "ENOENT", message: "program not found" });
  const variable = /\.(exe|com)$/i.test(path) ? undefined : referencedVariable(args, env);
  if (variable !== undefined) return failed({ message: `cmd.exe would replace %${variable}% in its arguments with that variable` });
  try {
    const child = execa(program, args, { stdio: "inherit", env, extendEnv: false, cwd, reject: false, cleanup: false, windowsHide: false });
    const ended = child.then(({ exitCode, isTerminated, code, originalMessage = "" }): Outcome => {
      if (isTerminated) return { exitCode: 1 }; // as Windows reports it
      return exitCode === undefined ? { failure: { code, message: originalMessage } } : { exitCode };
    });
    return { pid: child.pid, ended };
  } catch (error) {
    return failed({ message: (error as Error).message }); // such as a line break in an argument of a batch file, which cannot be escaped
  }
}
