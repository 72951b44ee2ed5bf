/** Exit codes of the client commands, and the error that sets them. */
import { isQuorateError } from "../core/errors.ts";

/** Exit codes of the client commands. They are those of etcdctl, so existing scripts keep working. */
export const EXIT = {
  done: 0,
  /** The store refused the request or could not be reached. */
  failed: 1,
  /** Authentication failed, or the lease to renew no longer exists. */
  connection: 2,
  /** Invalid data on standard input. */
  input: 3,
  /** An output format, order or consistency that does not exist. */
  unsupported: 4,
  /** The store canceled a watch, because the history that it needs has been compacted. */
  interrupted: 5,
  /** A wrong command line. */
  usage: 128,
} as const;

/**
 * Exit codes for failures of Quorate in commands that run a program and return its exit code, such as `quorate lock NAME -- PROGRAM`.
 * Programs rarely use these numbers, which follow `timeout`, `env` and shells (126, 127). The only other one is 128, `EXIT.usage`; higher
 * codes mean signals.
 */
export const RUNNER_EXIT = {
  /** The lock or leadership was lost while the program was running, so it was terminated. */
  lost: 123,
  /** The lock or leadership was not acquired in time. The program was not started. */
  unavailable: 124,
  /** Any other failure, such as an unreachable store. The program was not started, or has exited. */
  failed: 125,
  /** The program was found, but cannot be started. */
  notExecutable: 126,
  notFound: 127,
} as const;

/** The exit code for a failure of a command that runs a program. @param code the ordinary code from `EXIT` */
export function runnerExit(code: number, error: unknown): number {
  if (code >= RUNNER_EXIT.lost) return code;
  return isQuorateError(error) && error.reason === "held" ? RUNNER_EXIT.unavailable : RUNNER_EXIT.failed;
}

/** Ends the command with a message for the user and an exit code. */
export class CommandError extends Error {
  override readonly name = "CommandError";
  readonly exitCode: number;

  constructor(message: string, exitCode: number = EXIT.failed) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Ends a command because the store does not have what it names. */
export class NotFoundError extends CommandError {}
