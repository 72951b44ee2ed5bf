/**
 * Runs a command while a lock or leadership is held. If that is lost, all of the command's processes get SIGTERM, and SIGKILL shortly
 * afterwards, before another client can acquire the lock.
 */
import { constants } from "node:os";
import { deadlineOf } from "../../../../client/operations/polls.ts";
import type { Duration } from "../../../../core/recipes/durations.ts";
import type { Hold } from "../../../../core/recipes/session/hold.ts";
import { whenAborted } from "../../../../core/recipes/when-aborted.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { throughOutages } from "../../../connection/through-outages.ts";
import { CommandError, RUNNER_EXIT } from "../../../exit-codes.ts";
import { untilStopped } from "../../run/program-end.ts";
import { startGuarded } from "../../run/guarded-program.ts";

/** A session counts as lost at least half a second before its lease expires. */
const KILL_AFTER_MS = 400;
const SHUTDOWN_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;
/** All signals that Node can handle and that would otherwise kill this process, leaving the command running without the lock. */
const FORWARDED_SIGNALS = (
  [
    ...SHUTDOWN_SIGNALS,
    ...["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGPROF", "SIGABRT", "SIGTRAP", "SIGSYS"],
    ...["SIGXCPU", "SIGXFSZ", "SIGIO", "SIGPWR", "SIGSTKFLT"],
  ] as readonly NodeJS.Signals[]
).filter((signal) => signal in constants.signals);

/** Forwards the signals that would otherwise kill this process but not the command. @returns a function that stops forwarding */
export function forwardSignals(send: (signal: NodeJS.Signals) => void): () => void {
  for (const signal of FORWARDED_SIGNALS) process.on(signal, send);
  return () => {
    for (const signal of FORWARDED_SIGNALS) process.off(signal, send);
  };
}

/** Ignores ctrl-Z while the command runs without the terminal: it would keep running while nothing renews the lease. */
const ignoreSuspend = (): void => {};

/**
 * Waits to acquire a hold. An outage longer than the TTL only loses the position in the wait queue, so the client rejoins until its wait
 * timeout expires. A store that is down at the start fails the command.
 * @param acquire joins the wait queue, and waits for at most the given time
 */
export async function acquireWithRetry<T>(
  cluster: Cluster,
  { wait, signal }: { readonly wait: Duration | undefined; readonly signal: AbortSignal },
  acquire: (wait: Duration | undefined) => Promise<T>,
): Promise<T> {
  printOutages(() => cluster.hasResponded);
  const context = cluster.client();
  const untilMs = deadlineOf(context, wait);
  const leftMs = (): number => Math.max(0, Math.ceil(untilMs - context.host.monotonicMs()));
  return throughOutages(cluster, { signal, givesUp: () => leftMs() === 0 }, () =>
    acquire(wait === undefined ? undefined : `${leftMs()}ms`),
  );
}

/**
 * Runs a command until it has stopped or the hold is lost. Signals are passed on to it.
 * @returns its exit code, or 128 plus the number of the signal that ended it
 * @throws CommandError if it cannot be started, or the hold was lost
 */
export async function runWhileHeld(hold: Hold, command: readonly string[], env: Readonly<Record<string, string>>): Promise<number> {
  if (hold.signal.aborted) throw lostError(hold, `${command[0]} was about to start`);
  const sent = new Set<NodeJS.Signals>();
  const send = (signal: NodeJS.Signals): void => {
    sent.add(signal);
    program.send(signal);
  };
  // Installed before the command starts, since a signal can arrive at any time.
  const stopPassing = forwardSignals(send);
  process.on("SIGTSTP", ignoreSuspend);
  // After ctrl-Z and fg, the hold is renewed first. If it was lost, the command is terminated before it resumes.
  const program = startGuarded(command, { ...process.env, ...env }, () => hold.renew().catch(() => {}));
  if (program.hasTerminal) process.off("SIGTSTP", ignoreSuspend);
  let timer: NodeJS.Timeout | undefined;
  const lost = (): void => {
    send("SIGTERM");
    timer = setTimeout(() => send("SIGKILL"), KILL_AFTER_MS);
  };
  // The hold may be lost already, if this process was suspended while the command started.
  const unlink = whenAborted(hold.signal, lost);
  try {
    const code = await untilStopped(program, sent);
    if (hold.signal.aborted) {
      send("SIGKILL"); // background processes that the command left
      throw lostError(hold, `${command[0]} was running, and the command was ended`);
    }
    return code;
  } finally {
    clearTimeout(timer);
    unlink();
    stopPassing();
    process.off("SIGTSTP", ignoreSuspend);
  }
}

function lostError({ signal }: Hold, what: string): CommandError {
  return new CommandError(`the lock or leadership was lost while ${what}: ${(signal.reason as Error).message}`, RUNNER_EXIT.lost);
}

/** An AbortSignal that fires on SIGINT, SIGTERM, SIGHUP or SIGQUIT, which then no longer terminate the process. */
export function shutdownSignal(signals: readonly NodeJS.Signals[] = SHUTDOWN_SIGNALS): AbortSignal {
  const shutdown = new AbortController();
  for (const signal of signals) process.once(signal, () => shutdown.abort(new CommandError("", 128 + constants.signals[signal])));
  return shutdown.signal;
}

/** Waits for a shutdown signal. @throws QuorateError sessionLost if the hold is lost */
export async function whileHeld(hold: Hold, shutdown: AbortSignal): Promise<void> {
  // A pending promise does not keep the process alive; a timer does.
  const alive = setInterval(() => {}, 60_000);
  try {
    await new Promise<void>((resolve, reject) => {
      const lost = (): void => reject(hold.signal.reason as Error);
      whenAborted(hold.signal, lost);
      whenAborted(shutdown, resolve);
    });
  } finally {
    clearInterval(alive);
  }
}
