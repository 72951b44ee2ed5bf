/**
 * Ends all processes of a command. The end of the first one says nothing about the others: a start script exits at SIGTERM, while the
 * server that it started still finishes its requests.
 */
import { readFileSync, readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { GuardedProgram } from "./guarded-program.ts";
import { startGuard } from "../process-guard.ts";

/** No event reports the end of a process that is not our child. */
const POLL_MS = 50;

/**
 * Waits until all processes of a command have ended, and kills those that remain after `graceMs`. The caller has asked them to end.
 * @param onKill called before any are killed
 */
export async function killAfterGrace(program: GuardedProgram, graceMs: number, onKill?: () => void): Promise<void> {
  const { pid } = program;
  // Without a process group, the command has not started, or it runs on Windows, where the request to end terminates all processes.
  if (pid === undefined) return void (await program.ended.catch(() => {}));
  if (!hasProcesses(pid)) return;
  // The program's own guard ends with its first process.
  const guard = startGuard();
  guard.watch(pid);
  try {
    if (await endsWithin(pid, graceMs)) return;
    onKill?.();
    program.send("SIGKILL");
    await endsWithin(pid, KILLED_MS);
  } finally {
    guard.close();
  }
}

/** A killed process keeps its ports until the system has removed it. One that is blocked in the kernel is not awaited for longer. */
const KILLED_MS = 5_000;

/** Waits until all processes of a group have ended. @returns false if some remain after `ms` */
export async function endsWithin(group: number, ms: number): Promise<boolean> {
  for (const until = performance.now() + ms; hasProcesses(group); await sleep(POLL_MS)) if (performance.now() >= until) return false;
  return true;
}

function hasProcesses(group: number): boolean {
  try {
    process.kill(-group, 0);
  } catch {
    return false; // none is left, or none that we may signal
  }
  // In a container without an init process, nothing collects orphans that have ended, and they still accept signals.
  const members = linuxProcesses().filter((one) => one.group === group);
  return members.length === 0 || members.some(({ hasEnded }) => !hasEnded);
}

/** Empty on other systems. */
function linuxProcesses(): readonly { readonly group: number; readonly hasEnded: boolean }[] {
  return unlessGone(() => readdirSync("/proc"))
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      // The fields after "pid (name)", as in proc(5): state, parent, group, … and the number of threads as the 18th.
      const fields = unlessGone(() =>
        readFileSync(`/proc/${pid}/stat`, "latin1")
          .replace(/^.*\) /s, "")
          .split(" "),
      );
      return { group: Number(fields[2]), hasEnded: fields[0] === "Z" && Number(fields[17]) <= 1 };
    });
}

function unlessGone(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
