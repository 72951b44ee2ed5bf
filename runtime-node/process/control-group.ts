/**
 * Reads the memory limit that Linux enforces on this process. `process.constrainedMemory()` differs from it: it misses the limits of parent
 * groups, such as a systemd slice or an ECS task, and takes a reservation in cgroup v1 for a limit.
 *
 * Source: the kernel's Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst
 */
import { readFileSync } from "node:fs";

const MOUNT = "/sys/fs/cgroup";

/** Reads a file; undefined if that fails. */
type ReadFile = (path: string) => string | undefined;

/** @returns the lowest limit of the group and its ancestors in bytes; Infinity if they have none, and undefined if none can be read */
export function groupMemoryLimit(read: ReadFile = readIfPossible): number | undefined {
  const membership = read("/proc/self/cgroup") ?? "";
  // A host can have both versions, but the memory controller belongs to only one.
  const v1 = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(membership)?.[1];
  const limits =
    v1 === undefined
      ? // Above memory.high, the kernel throttles the group until its memory is reclaimed.
        withAncestors(/^0::(.*)$/m.exec(membership)?.[1]).flatMap((group) => [
          read(`${MOUNT}${group}/memory.max`),
          read(`${MOUNT}${group}/memory.high`),
        ])
      : withAncestors(v1).flatMap((group) => [
          read(`${MOUNT}/memory${group}/memory.limit_in_bytes`),
          // This includes the parents that a container cannot see.
          /^hierarchical_memory_limit (\d+)$/m.exec(read(`${MOUNT}/memory${group}/memory.stat`) ?? "")?.[1],
        ]);
  const found = limits.flatMap((text) => (text === undefined ? [] : Number(text) || Infinity)); // no limit is written as "max"
  return found.length === 0 ? undefined : Math.min(...found);
}

/** For `/a/b`: the root, `/a` and `/a/b`. A container often has its own group mounted as the root, and none of the others. */
function withAncestors(group = ""): string[] {
  const names = group.replace(/\/$/, "").split("/");
  return names.map((_, last) => names.slice(0, last + 1).join("/"));
}

function readIfPossible(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined; // not Linux, or no such group
  }
}
