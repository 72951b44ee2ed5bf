/** Supervises a program, running it with the newest working settings until it exits or is stopped. */
import type { Host } from "../../../core/recipes/client-port.ts";
import type { Hold } from "../../../core/recipes/session/hold.ts";
import { keepTrying } from "../../../core/recipes/background-work.ts";
import { forwardSignals } from "../commands/recipes/hold-command.ts";
import type { LatestSettings } from "./latest-settings.ts";
import { type ProgramSettings, isSame } from "./program-settings.ts";
import { Program, type ProgramOptions } from "./program.ts";

export interface KeepRunningOptions extends ProgramOptions {
  readonly host: Host;
  /** Waits for a restart permit. Resolves to undefined if restarts are not limited. */
  readonly acquirePermit: (signal: AbortSignal) => Promise<Hold | undefined>;
  /** A program that runs for this long has started successfully. */
  readonly steadyMs: number;
  readonly log: (text: string) => void;
}

interface RestartPermit {
  /** Undefined if restarts are not limited. */
  readonly hold: Hold | undefined;
}

/**
 * Runs the program. If it exits soon after a change, its settings are rolled back, and it holds the restart permit until a later change
 * works. This halts the rollout to other instances.
 * @returns its exit code
 */
export async function keepRunning(latest: LatestSettings, options: KeepRunningOptions): Promise<number> {
  const { command, steadyMs, log, signal } = options;
  let tried = await latest.otherThan(undefined);
  const program = await Program.start(options, tried);
  const stopPassing = forwardSignals((one) => program.send(one));
  let permit: RestartPermit | undefined;
  const done = async (): Promise<void> => {
    await permit?.hold?.release();
    permit = undefined;
  };
  try {
    while (await waitForChange(latest, tried, program)) {
      if (permit === undefined || permit.hold?.signal.aborted === true) permit = await waitForPermit(program, latest, options);
      if (permit === undefined) break; // the program has ended
      tried = latest.current!;
      const former = program.settings;
      if (!isSame(tried, former)) {
        await program.change(tried);
        if (!(await program.runsFor(steadyMs, signal))) {
          if (signal.aborted) break;
          log(
            `${command[0]} ended with exit code ${await program.ended} after a change of its configuration, and gets the former one back`,
          );
          await program.change(former);
          continue;
        }
      }
      await done();
    }
    const code = await program.ended;
    // In a container, the end of this process kills all others. It also removes the files of the settings.
    if (signal.aborted) await program.drain();
    return code;
  } finally {
    stopPassing();
    await done();
  }
}

/** Waits until the settings change or the program exits. */
function waitForChange(latest: LatestSettings, tried: ProgramSettings, { ended }: Program): Promise<boolean> {
  const change = latest.otherThan(tried).then(
    () => true,
    () => false, // a signal, which the program gets too
  );
  return Promise.race([ended.then(() => false), change]);
}

/**
 * Acquires the restart permit, then refreshes the settings: the previous holder may have released it after a fix that has not arrived here
 * yet.
 * @returns undefined if the program has exited in the meantime
 */
function waitForPermit(
  program: Program,
  latest: LatestSettings,
  { acquirePermit, host, signal }: KeepRunningOptions,
): Promise<RestartPermit | undefined> {
  const ended = new AbortController();
  const end = (): void => ended.abort();
  program.ended.then(end, end);
  const over = AbortSignal.any([signal, ended.signal]);
  return keepTrying(host, { signal: over, what: "the wait for a restart permit" }, async (onSuccess) => {
    const hold = await acquirePermit(over);
    try {
      if (hold !== undefined) await latest.refresh(over);
    } catch (error) {
      await hold?.release();
      throw error;
    }
    onSuccess();
    return { hold };
  });
}
