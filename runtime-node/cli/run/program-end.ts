/**
 * Decides when a command is over, so that its lock or message may go to the next process. After a signal, a wrapper such as `npm start`
 * exits at once, while the server that it started still works. After a normal exit, what remains is a daemon, which is left alone.
 */
import { constants } from "node:os";
import { printError } from "../../visible-text.ts";
import { endsWithin, killAfterGrace } from "./process-group.ts";
import type { GuardedProgram } from "./guarded-program.ts";

/** The default of `quorate run --grace`. */
const GRACE_SECONDS = 10;
/** Without SIGHUP, after which many programs reload their files and continue. */
const STOP_REQUESTS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGQUIT"];
const STOP_SIGNALS: readonly NodeJS.Signals[] = [...STOP_REQUESTS, "SIGHUP", "SIGKILL"];
/** A terminal sends these to all processes of the command, without this process. */
const TERMINAL_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT", "SIGHUP"];

/**
 * Waits for the command's first process and, if a signal has stopped it, for all others.
 * @param sent the signals that have been sent to all processes; it may grow until the first one has ended
 * @returns the exit code of the first process @throws CommandError if it cannot be started
 */
export async function untilStopped(program: GuardedProgram, sent: ReadonlySet<NodeJS.Signals>): Promise<number> {
  const code = await program.ended;
  const wasSentStop = STOP_REQUESTS.some((signal) => sent.has(signal));
  const wasInterrupted = !wasSentStop && (await program.wasInterrupted?.()) === true;
  // The key may have ended only one step of a script. What remains is then a daemon, but it may also be a server that is stopping.
  if (wasInterrupted && code === 0) {
    if (program.pid !== undefined && !(await endsWithin(program.pid, GRACE_SECONDS * 1_000))) {
      printError(
        `Warning: processes of the program still run ${GRACE_SECONDS} s after it has exited with 0, and are left running as daemons. ` +
          "If they are a server that is stopping, it can overlap with the next holder: start it directly, or with exec.",
      );
    }
    return code;
  }
  if (!wasSentStop && !wasInterrupted) {
    const cause = STOP_SIGNALS.find((signal) => code === 128 + constants.signals[signal]);
    if (cause === undefined) return code;
    const hasReachedAll = sent.has(cause) || (program.hasTerminal && TERMINAL_SIGNALS.includes(cause));
    if (!hasReachedAll) program.send("SIGTERM");
  }
  await killAfterGrace(program, GRACE_SECONDS * 1_000, () =>
    printError(
      `Warning: processes of the program still run ${GRACE_SECONDS} s after its first one has ended, and are killed. ` +
        "To give a server more time, start it directly, or with exec.",
    ),
  );
  return code;
}
