/** Runs the check or the reload command of `quorate render`. */
import { printError } from "../../visible-text.ts";
import { inBackground } from "../run/guarded-program.ts";
import { killAfterGrace } from "../run/process-group.ts";

export interface CommandLimits {
  /** Infinity for no limit. */
  readonly timeoutMs: number;
  /** Ends the command, when this process shuts down. */
  readonly signal: AbortSignal;
}

/** A command that runs this long gets a warning, because it blocks file updates. */
const LONG_MS = 30_000;
/** A timer for a longer time would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;

/** Sets a timer, unless the time is too long for one. */
export const after = (ms: number, action: () => void): NodeJS.Timeout | undefined =>
  ms <= TIMER_MS_MAX ? setTimeout(action, ms) : undefined;

/** Runs a program until it exits or times out, or this process shuts down. @param name for messages @returns its exit code */
export async function runCommand(name: string, program: readonly string[], { timeoutMs, signal }: CommandLimits): Promise<number> {
  const running = inBackground(program, process.env);
  const end = (): void => running.send("SIGTERM");
  let killed: Promise<void> | undefined;
  const timers = [
    after(timeoutMs, () => {
      printError(`${name} takes longer than --timeout and is ended`);
      end();
      killed = killAfterGrace(running, GRACE_MS);
    }),
    after(LONG_MS, () =>
      printError(`${name} still runs after ${LONG_MS / 1_000} s: changes are written when it has ended (see --timeout)`),
    ),
  ];
  signal.addEventListener("abort", end);
  try {
    return await running.ended;
  } finally {
    for (const timer of timers) clearTimeout(timer);
    signal.removeEventListener("abort", end);
    await killed;
  }
}
