/**
 * Runs a command so that all of its processes can be terminated, and never outlive this process. On a terminal, the command runs as the
 * foreground job: editors, password prompts, ctrl-C and ctrl-Z work as without Quorate.
 */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { startGuard } from "../process-guard.ts";
import { CommandError, RUNNER_EXIT } from "../../exit-codes.ts";
import type { Environment } from "../windows/installed.ts";
import type { StartFailure } from "../windows/start-program.ts";
import { startSupervised } from "../windows/supervised-program.ts";

export interface GuardedProgram {
  /** Whether the command is the foreground job of the terminal and gets ctrl-C and ctrl-Z directly. */
  readonly hasTerminal: boolean;
  /** The exit code, or 128 plus the number of the signal that ended it. Rejects with CommandError if it cannot be started. */
  readonly ended: Promise<number>;
  /** The ID of the command's first process and of its process group. Undefined unless it has started, and on Windows. */
  readonly pid: number | undefined;
  /** Once it has ended: whether its terminal has sent it ctrl-C or ctrl-\, which this process does not get. */
  readonly wasInterrupted?: () => Promise<boolean>;
  /** Sends a signal to all processes of the command, if there are any left. On Windows, all signals but SIGINT terminate them. */
  send(signal: NodeJS.Signals): void;
}

export interface BackgroundProgram extends GuardedProgram {
  /** Sends a signal to the first process only, if it still runs. */
  sendToMain(signal: NodeJS.Signals): void;
}

/** Starts a command. @param beforeResume is awaited before the command resumes after ctrl-Z, which stops this process too */
export function startGuarded(command: readonly string[], env: Environment, beforeResume: () => Promise<void>): GuardedProgram {
  const needsJobControl = process.platform !== "win32" && process.stdin.isTTY && hasTerminal();
  return needsJobControl ? atTerminal(command, env, beforeResume) : inBackground(command, env);
}

/** Whether this process belongs to the foreground job of the terminal. */
function hasTerminal(): boolean {
  let [group, foreground]: (string | undefined)[] = [];
  try {
    // pid (name) state parent group session terminal foreground
    [, , group, , , foreground] = readFileSync("/proc/self/stat", "latin1")
      .replace(/^.*\) /s, "")
      .split(" ");
  } catch {
    [group, foreground] = execFileSync("ps", ["-o", "pgid=", "-o", "tpgid=", "-p", String(process.pid)], { encoding: "utf8" })
      .trim()
      .split(/\s+/);
  }
  return group === foreground;
}

/** Starts a command that does not use the terminal. @param input what it reads from standard input. Default: that of this process */
export function inBackground(command: readonly string[], env: Environment, input?: Uint8Array): BackgroundProgram {
  // For example `quorate lock NAME -- "$JOB"` with the variable unset.
  if (command[0] === "") throw new CommandError("the name of the program to run is empty", RUNNER_EXIT.notFound);
  if (process.platform === "win32") return onWindows(command, env, input);
  const guard = startGuard();
  const stdin = input === undefined ? "inherit" : "pipe";
  const child = started(command[0]!, () =>
    spawn(command[0]!, command.slice(1), { stdio: [stdin, "inherit", "inherit"], detached: true, env }),
  );
  if (child.pid !== undefined) guard.watch(child.pid);
  child.stdin?.on("error", () => {}); // the command may end without reading everything
  child.stdin?.end(input);
  const ended = new Promise<number>((resolve, reject) => {
    child.once("error", (error) => reject(notStarted(command[0]!, error)));
    child.once("exit", (status, signal) => resolve(codeOf(status, signal)));
  }).finally(() => guard.close());
  return {
    hasTerminal: false,
    ended,
    pid: child.pid,
    send: (signal) => sendTo(child.pid, signal),
    sendToMain: (signal) => void child.kill(signal),
  };
}

/** The command shares the console of this process, if there is one. */
function onWindows(command: readonly string[], env: Environment, input: Uint8Array | undefined): BackgroundProgram {
  const supervised = startSupervised(command, env, input);
  const ended = supervised.ended.then(
    (outcome) => {
      if ("failure" in outcome) throw notStarted(command[0]!, outcome.failure);
      return "signal" in outcome ? codeOf(null, outcome.signal) : outcome.exitCode;
    },
    ({ message }: Error) => Promise.reject(new CommandError(`${command[0]} cannot be run: ${message}`, RUNNER_EXIT.failed)),
  );
  return { hasTerminal: false, ended, pid: undefined, send: supervised.send, sendToMain: supervised.send };
}

/**
 * Only a shell can make a process group the foreground job and detect that ctrl-Z has stopped it. This script writes the group ID to
 * descriptor 3, then a line each time the group stops, and resumes the group when it reads a line. The shell's own messages (`Killed`) are
 * hidden.
 *
 * A command can catch ctrl-C and exit normally. So a listener joins its group, and reports that signal on descriptor 5, until it reads a
 * line there. It gets into the background by killing its parent, because dash cannot trap ctrl-C in a process that was started with `&`.
 */
const SHELL = `
exec 4>&2 2>/dev/null
set -m
listen='(trap "echo interrupted >&5; exit" INT QUIT; kill -s KILL $$; read -r line <&5; echo ended >&5); :'
sh -c 'sh -c "$1" </dev/null >/dev/null 3>&- 4>&-; shift; echo $$ >&3; exec "$@" 2>&4 3>&- 4>&- 5>&-' sh "$listen" "$@"
code=$?
while kill -0 %%; do
  echo stopped >&3
  read -r line <&3
  fg >/dev/null
  code=$?
done
exit $code`;

function atTerminal(command: readonly string[], env: Environment, beforeResume: () => Promise<void>): GuardedProgram {
  const guard = startGuard();
  const shell = spawn("sh", ["-c", SHELL, "sh", ...command], { stdio: ["inherit", "inherit", "inherit", "pipe", "ignore", "pipe"], env });
  const [channel, reports] = [shell.stdio.at(3) as Duplex, shell.stdio.at(5) as Duplex];
  const interruption = new Promise<boolean>((resolve) => {
    reports.once("data", (line) => resolve(String(line).startsWith("interrupted")));
    for (const event of ["error", "close"]) reports.on(event, () => resolve(false));
  });
  shell.once("exit", () => reports.end("\n"));
  channel.on("error", () => {}); // the shell has ended; its exit code is handled below
  const group = new Promise<number>((resolve) => {
    createInterface({ input: channel }).on("line", (message) => {
      if (message !== "stopped") return resolve(Number(message));
      process.kill(0, "SIGTSTP"); // stops this process too, until the program is in the foreground again
      void beforeResume().finally(() => channel.write("\n"));
    });
  });
  const ended = new Promise<number>((resolve, reject) => {
    shell.once("error", (error) => reject(new CommandError(`cannot start a shell to run it: ${error.message}`)));
    shell.once("exit", (status, signal) => resolve(codeOf(status, signal)));
  }).finally(() => guard.close());
  let groupId: number | undefined;
  void group.then((pid) => guard.watch((groupId = pid)));
  void ended.then((code) => code === codeOf(null, "SIGINT") && process.once("exit", interrupted)).catch(() => {});
  return {
    hasTerminal: true,
    ended,
    get pid() {
      return groupId;
    },
    wasInterrupted: () => interruption,
    send: (signal) => void group.then((pid) => sendTo(pid, signal)),
  };
}

/** Ctrl-C reached only the command. Propagate it, so that an enclosing loop or script exits as well. */
function interrupted(): void {
  process.removeAllListeners("SIGINT");
  process.kill(0, "SIGINT");
}

function sendTo(group: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (group !== undefined) process.kill(-group, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // macOS reports EPERM for a group whose processes have all ended, until their parents have collected them.
    const hasEnded = code === "ESRCH" || (code === "EPERM" && process.platform === "darwin" && !hasRunningProcess(group!));
    if (!hasEnded) throw error;
  }
}

function hasRunningProcess(group: number): boolean {
  const table = execFileSync("ps", ["-A", "-o", "pgid=", "-o", "stat="], { encoding: "utf8" });
  // Z is a process that has ended, and the flag E one that is exiting.
  return [...table.matchAll(/^ *(\d+) +(\S+)/gm)].some(([, id, state]) => Number(id) === group && !/^Z|E/.test(state!));
}

/** The exit code that a shell would report. */
const codeOf = (status: number | null, signal: NodeJS.Signals | null): number =>
  signal === null ? status! : 128 + constants.signals[signal];

/**
 * Calls `spawn()`, which reports only some errors as an event, and throws the others. @param start calls it
 * @throws CommandError
 */
function started<Child>(program: string, start: () => Child): Child {
  try {
    return start();
  } catch (error) {
    throw notStarted(program, error as NodeJS.ErrnoException);
  }
}

/** The error for a program that cannot be started, with the exit code that a shell would report. */
function notStarted(program: string, { code, message }: StartFailure): CommandError {
  const isAbsent = code === "ENOENT";
  const denied = code === "EACCES" && process.platform !== "win32" ? "permission denied; chmod +x makes a file executable" : message;
  const why = isAbsent ? "program not found" : denied;
  return new CommandError(`${program} cannot be started: ${why}`, isAbsent ? RUNNER_EXIT.notFound : RUNNER_EXIT.notExecutable);
}
