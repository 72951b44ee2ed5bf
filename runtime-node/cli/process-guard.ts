/**
 * Terminates a command if this process dies without cleanup (SIGKILL, out of memory, a crash). The command gets no signal in that case, but
 * the OS closes the pipe to a watchdog shell, which then kills it. For Windows, see windows/supervised-program.ts.
 */
import { spawn } from "node:child_process";
import type { Socket } from "node:net";

/** Reads the command's process group. A second line means that it exited normally. Some systems only sleep for whole seconds. */
const SHELL = `
read -r group && ! read -r over || exit
kill -s TERM -- "-$group"
sleep 0.4 || sleep 1
kill -s KILL -- "-$group"`;

export interface Guard {
  /** Sets the process group to kill when this process dies. */
  watch(group: number): void;
  /** The command has ended. */
  close(): void;
}

/** Starts the shell, before the command. Without a shell, as in a minimal container, the command is not guarded. */
export function startGuard(): Guard {
  // In a separate process group, so that signals to ours do not kill it.
  const shell = spawn("sh", ["-c", SHELL], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  shell.on("error", () => {});
  shell.stdin.on("error", () => {});
  shell.unref();
  (shell.stdin as Partial<Socket>).unref?.(); // on Bun, it is not a socket
  return { watch: (group) => void shell.stdin.write(`${group}\n`), close: () => void shell.stdin.end("over\n") };
}
