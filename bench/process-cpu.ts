/** Reads the CPU time of a process from /proc. Only on Linux. */
import { readFileSync, readdirSync } from "node:fs";

/** Linux reports times in hundredths of a second, whatever the kernel's own tick is. */
const TICK_MICROSECONDS = 10_000;

/** Time of the threads that still exist. It is exact enough for a single request, unlike `cpuMicroseconds`. */
export function threadsCpuMs(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      nanoseconds += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const hasExited = code === "ENOENT" || code === "ESRCH";
      if (!hasExited) throw error;
    }
  }
  return nanoseconds / 1e6;
}

/** User and system time of all threads and descendants. PostgreSQL has a child process for each connection. */
export function cpuMicroseconds(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  // Fields 14 to 17 of proc_pid_stat(5), which include children that have exited. The second field is a name, which may contain spaces.
  const ticks = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 15);
  let total = ticks.reduce((sum, field) => sum + Number(field), 0) * TICK_MICROSECONDS;
  for (const child of readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []) {
    try {
      total += cpuMicroseconds(Number(child));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // The child has just exited, and its time has moved to the parent.
      if (code === "ENOENT" || code === "ESRCH") return cpuMicroseconds(pid);
      throw error;
    }
  }
  return total;
}
