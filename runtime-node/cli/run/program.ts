/** A running program. New settings are applied by a restart, or by a signal if only files have changed. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Job, inBackground } from "../commands/recipes/job.ts";
import { replaceFile } from "../render/replace-file.ts";
import { type ProgramSettings, isSame } from "./program-settings.ts";

export interface ProgramOptions {
  readonly command: readonly string[];
  /** For the files of the settings; readable only by this user. */
  readonly directory: string;
  /** Time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** Signal to send if only files have changed. Undefined: restart. */
  readonly reload: NodeJS.Signals | undefined;
  /** Once aborted, the program is not restarted. */
  readonly signal: AbortSignal;
}

export class Program {
  readonly #options: ProgramOptions;
  #settings: ProgramSettings;
  #job: Job;
  #isRunning = true;

  /** Starts the program. */
  static async start(options: ProgramOptions, settings: ProgramSettings): Promise<Program> {
    return new Program(options, settings, await started(options, settings));
  }

  private constructor(options: ProgramOptions, settings: ProgramSettings, job: Job) {
    this.#options = options;
    this.#settings = settings;
    this.#job = this.#watched(job);
  }

  get settings(): ProgramSettings {
    return this.#settings;
  }

  /** The exit code. Each restart replaces the promise. */
  get ended(): Promise<number> {
    return this.#job.ended;
  }

  send(signal: NodeJS.Signals): void {
    this.#job.send(signal);
  }

  /** Applies new settings, with a restart if necessary. @throws the reason of the signal */
  async change(settings: ProgramSettings): Promise<void> {
    const { reload } = this.#options;
    if (this.#isRunning && reload !== undefined && isSame(settings.variables, this.#settings.variables)) {
      await writeFiles(this.#options, settings);
      this.send(reload);
    } else {
      await this.#end();
      this.#job = this.#watched(await started(this.#options, settings));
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

  #watched(job: Job): Job {
    this.#isRunning = true;
    const over = (): void => void (this.#isRunning = false);
    job.ended.then(over, over);
    return job;
  }

  async #end(): Promise<void> {
    this.send("SIGTERM");
    const timer = setTimeout(() => this.send("SIGKILL"), this.#options.graceMs);
    await this.ended;
    clearTimeout(timer);
    this.send("SIGKILL"); // background processes that it has left
  }
}

async function started(options: ProgramOptions, settings: ProgramSettings): Promise<Job> {
  await writeFiles(options, settings);
  const paths = Object.fromEntries(Object.keys(settings.files).map((name) => [name, join(options.directory, name)]));
  options.signal.throwIfAborted();
  return inBackground(options.command, { ...process.env, ...settings.variables, ...paths });
}

async function writeFiles({ directory }: ProgramOptions, { files }: ProgramSettings): Promise<void> {
  for (const [name, content] of Object.entries(files)) await replaceFile(join(directory, name), content, 0o600);
}
