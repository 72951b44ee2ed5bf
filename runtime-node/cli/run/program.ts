/** A running program. New settings are applied by a restart, or by a signal if only files have changed. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type BackgroundProgram, inBackground } from "./guarded-program.ts";
import { replaceFile } from "../render/replace-file.ts";
import { killAfterGrace } from "./process-group.ts";
import { type ProgramSettings, isSame } from "./program-settings.ts";

/** Signals that ask for the end of a program. Excludes SIGHUP, which many programs use to reload their files. */
export const SHUTDOWN_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGQUIT"];

export interface ProgramOptions {
  readonly command: readonly string[];
  /** For the files of the settings; readable only by this user. */
  readonly directory: string;
  /** Time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** Signal to send if only files have changed. Undefined: restart. */
  readonly reload: NodeJS.Signals | undefined;
  /** Whether signals such as SIGHUP go to all processes of the program. Default: only to the first. */
  readonly signalsAll?: boolean;
  /** Once aborted, the program is not restarted. */
  readonly signal: AbortSignal;
}

export class Program {
  readonly #options: ProgramOptions;
  #settings: ProgramSettings;
  #running: BackgroundProgram;
  #isRunning = true;

  /** Starts the program. */
  static async start(options: ProgramOptions, settings: ProgramSettings): Promise<Program> {
    return new Program(options, settings, await started(options, settings));
  }

  private constructor(options: ProgramOptions, settings: ProgramSettings, running: BackgroundProgram) {
    this.#options = options;
    this.#settings = settings;
    this.#running = this.#watched(running);
  }

  get settings(): ProgramSettings {
    return this.#settings;
  }

  /** The exit code. Each restart replaces the promise. */
  get ended(): Promise<number> {
    return this.#running.ended;
  }

  /**
   * A request to end goes to all processes, because a start script does not pass it on. Other signals are for the main process: its
   * workers usually do not handle them, and would die.
   */
  send(signal: NodeJS.Signals): void {
    if (SHUTDOWN_SIGNALS.includes(signal) || this.#options.signalsAll === true) this.#running.send(signal);
    else this.#running.sendToMain(signal);
  }

  /** Waits for the processes that have been asked to end, and kills those that remain after the grace period. */
  drain(): Promise<void> {
    return killAfterGrace(this.#running, this.#options.graceMs);
  }

  /** Applies new settings, with a restart if necessary. @throws the reason of the signal */
  async change(settings: ProgramSettings): Promise<void> {
    const { reload } = this.#options;
    if (this.#isRunning && reload !== undefined && isSame(settings.variables, this.#settings.variables)) {
      await writeFiles(this.#options, settings);
      this.send(reload);
    } else {
      await this.#end();
      this.#running = this.#watched(await started(this.#options, settings));
    }
    this.#settings = settings;
  }

  /** Whether it still runs after this time. */
  async runsFor(ms: number, signal: AbortSignal): Promise<boolean> {
    const over = new AbortController();
    const waited = sleep(ms, true, { signal: AbortSignal.any([signal, over.signal]) }).catch(() => false);
    const isRunning = await Promise.race([this.ended.then(() => false), waited]);
    over.abort();
    return isRunning;
  }

  #watched(running: BackgroundProgram): BackgroundProgram {
    this.#isRunning = true;
    const over = (): void => void (this.#isRunning = false);
    running.ended.then(over, over);
    return running;
  }

  async #end(): Promise<void> {
    this.send("SIGTERM");
    await this.drain();
    await this.ended;
  }
}

async function started(options: ProgramOptions, settings: ProgramSettings): Promise<BackgroundProgram> {
  await writeFiles(options, settings);
  const paths = Object.fromEntries(Object.keys(settings.files).map((name) => [name, join(options.directory, name)]));
  options.signal.throwIfAborted();
  return inBackground(options.command, { ...process.env, ...settings.variables, ...paths });
}

async function writeFiles({ directory }: ProgramOptions, { files }: ProgramSettings): Promise<void> {
  for (const [name, content] of Object.entries(files)) await replaceFile(join(directory, name), content, { mode: 0o600 });
}
