/** Measures the memory that a program takes from its start to its end. Only on Linux. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";

/** The statistics of a process disappear when it exits, so they are polled while it runs. */
const POLL_MS = 10;

export interface ProgramCost {
  /** Peak memory. */
  readonly megabytes: number;
}

/** Runs a program. @throws Error with the end of its error output if it fails */
export function costOf(command: string, args: readonly string[]): Promise<ProgramCost> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ["ignore", "ignore", "pipe"] });
    let complaint = "";
    let last: ProgramCost = { megabytes: 0 };
    const timer = setInterval(() => (last = costSoFar(child.pid!) ?? last), POLL_MS);
    child.stderr.setEncoding("utf8").on("data", (text: string) => (complaint = (complaint + text).slice(-1_000)));
    child.once("error", reject);
    child.once("close", (code) => {
      clearInterval(timer);
      if (code === 0) resolve(last);
      else reject(new Error(`${command} ${args.join(" ")} has failed: ${complaint}`));
    });
  });
}

/** @returns undefined if it has ended */
function costSoFar(pid: number): ProgramCost | undefined {
  try {
    const most = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return most === undefined ? undefined : { megabytes: Number(most) / 1024 };
  } catch {
    return undefined;
  }
}
