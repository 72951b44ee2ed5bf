/** The ways to call a member: the SDK, HTTP and the command line. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { type FullClient, connect } from "../../client/all.ts";

/** Exports print some megabytes. */
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024;

export class Interfaces {
  readonly url: string;
  readonly q: FullClient;
  /** CPU time of all programs that `run` has run. */
  programsMs = 0;
  readonly #command: readonly string[];
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };

  /** @param script the `quorate` command @param home replaces the user's home, whose settings could name another store */
  constructor(url: string, script: string, home: string) {
    this.url = url;
    this.q = connect({ url, retry: { attemptMs: 60_000 } });
    this.#command = [script, "--endpoints", url];
    this.#options = { cwd: home, env: { PATH: process.env["PATH"], HOME: home } };
  }

  /** Sends text as it is, and an object as JSON. @returns the reply, parsed if it is JSON @throws Error unless the status is 2xx */
  readonly send = async <T = unknown>(method: string, path: string, body?: string | object): Promise<T> => {
    const response = await fetch(this.url + path, { method, body: typeof body === "object" ? JSON.stringify(body) : (body ?? null) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return (response.headers.get("content-type")?.startsWith("application/json") === true ? JSON.parse(text) : text) as T;
  };

  /** Runs `quorate` to its end. */
  readonly cli = (...args: string[]): Promise<void> => this.run(process.execPath, ...this.#command, ...args);

  /** Runs a program to its end. @throws Error with its output if it fails */
  readonly run = async (...command: string[]): Promise<void> => {
    // /proc has the time of a process that has ended only in hundredths of a second.
    const timed = ["-c", 'TIMEFORMAT="cpu %3U %3S"; time "$@"', "-", ...command];
    const { stderr } = await promisify(execFile)("bash", timed, { ...this.#options, maxBuffer: OUTPUT_BYTES_MAX });
    const [, user, system] = /cpu ([\d.]+) ([\d.]+)\n$/.exec(stderr)!;
    this.programsMs += (Number(user) + Number(system)) * 1_000;
  };

  /** Starts a command of `quorate` that keeps running. */
  start(...args: string[]): ChildProcess {
    return spawn(process.execPath, [...this.#command, ...args], { ...this.#options, stdio: ["ignore", "ignore", "inherit"] });
  }
}
