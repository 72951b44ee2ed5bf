/**
 * Ends a command together with this process, if that ends without being able to do it itself: by SIGKILL, for lack of memory, or because of
 * a bug. No signal tells of that, but the system then closes the pipe to a small shell, which ends the command.
 */
import { spawn } from "node:child_process";
import type { Socket } from "node:net";

/** Reads the process group of the command, and then a line if there is nothing left to do. Some systems only sleep for whole seconds. */
const SHELL = `
read -r group && ! read -r over || exit
kill -s TERM -- "-$group"
sleep 0.4 || sleep 1
kill -s KILL -- "-$group"`;

export interface Guard {
  /** Sets the process group that ends with this process. */
  watch(group: number): void;
  /** The command has ended. */
  close(): void;
}

/** Starts the shell, before the command. Without a shell, as on Windows, the command is not guarded. */
export function startGuard(): Guard {
  // In a process group of its own, so that signals to this one do not end it.
  const shell = spawn("sh", ["-c", SHELL], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  shell.on("error", () => {});
  shell.stdin.on("error", () => {});
  shell.unref();
  (shell.stdin as Socket).unref();
  return { watch: (group) => void shell.stdin.write(`${group}\n`), close: () => void shell.stdin.end("over\n") };
}
