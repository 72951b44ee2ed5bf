/** Keeps a program running with the newest settings that it works with, until it ends by itself or is told to. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Hold } from "../../../core/recipes/session/hold.ts";
import { REFUSED_MS } from "../../../core/recipes/repeat.ts";
import { passSignalsOn } from "../commands/recipes/hold-command.ts";
import type { LatestSettings } from "./latest-settings.ts";
import { type ProgramSettings, isSame } from "./program-settings.ts";
import { Program, type ProgramOptions } from "./program.ts";

export interface KeepRunningOptions extends ProgramOptions {
  /** Waits until this instance may restart. Undefined: it need not ask. */
  readonly turn: (signal: AbortSignal) => Promise<Hold | undefined>;
  /** A program that runs for this long has started well. */
  readonly steadyMs: number;
  readonly say: (text: string) => void;
}

/** The right to restart. */
interface Turn {
  /** Undefined if nobody else has to wait. */
  readonly hold: Hold | undefined;
}

/**
 * Runs the program. If it ends soon after a change, it gets its former settings back, and keeps the turn to restart until a later change works:
 * so the other instances stay as they are.
 * @returns its exit code
 */
export async function keepRunning(latest: LatestSettings, options: KeepRunningOptions): Promise<number> {
  const { command, steadyMs, say, signal } = options;
  let tried = await latest.otherThan(undefined);
  const program = await Program.start(options, tried);
  const stopPassing = passSignalsOn((one) => program.send(one));
  let turn: Turn | undefined;
  const done = async (): Promise<void> => {
    await turn?.hold?.release();
    turn = undefined;
  };
  try {
    while (await hasOther(latest, tried, program)) {
      if (turn === undefined || turn.hold?.signal.aborted === true) turn = await turnOf(program, latest, options);
      if (turn === undefined) break; // the program has ended
      tried = latest.current!;
      const former = program.settings;
      if (!isSame(tried, former)) {
        await program.change(tried);
        if (!(await program.runsFor(steadyMs, signal))) {
          if (signal.aborted) break;
          say(
            `${command[0]} ended with exit code ${await program.ended} after a change of its configuration, and gets the former one back`,
          );
          await program.change(former);
          continue;
        }
      }
      await done();
    }
    return await program.ended;
  } finally {
    stopPassing();
    await done();
  }
}

/** Waits until there are other settings, or the program has ended. */
function hasOther(latest: LatestSettings, tried: ProgramSettings, { ended }: Program): Promise<boolean> {
  const change = latest.otherThan(tried).then(
    () => true,
    () => false, // a signal, which the program gets too
  );
  return Promise.race([ended.then(() => false), change]);
}

/**
 * Waits for the turn. Whoever had it before may have given it back because of a correction that has not arrived here yet, so the settings are
 * read again.
 * @returns undefined if the program has ended in the meantime
 */
async function turnOf(program: Program, latest: LatestSettings, { turn, say, signal }: KeepRunningOptions): Promise<Turn | undefined> {
  const ended = new AbortController();
  const end = (): void => ended.abort();
  program.ended.then(end, end);
  const over = AbortSignal.any([signal, ended.signal]);
  while (!over.aborted) {
    let hold: Hold | undefined;
    try {
      hold = await turn(over);
      if (hold !== undefined) await latest.refresh(over);
      return { hold };
    } catch (error) {
      await hold?.release();
      if (over.aborted) break;
      say(`waiting to restart: ${(error as Error).message}`);
      await sleep(REFUSED_MS, undefined, { signal: over }).catch(() => {});
    }
  }
  return undefined;
}
