import { expect, test } from "vitest";
import { groupMemoryLimit } from "./control-group.ts";

const NONE_V1 = "9223372036854771712";
const V1 = "5:cpu,cpuacct:/other\n4:memory:/slice/unit\n0::/slice/unit\n";
const V2 = "0::/slice/unit\n";

test.each<[string, string, Record<string, string>, number | undefined]>([
  ["its own group", V2, { "slice/unit/memory.max": "500", "slice/memory.max": "900" }, 500],
  ["a parent", V2, { "slice/unit/memory.max": "max", "slice/memory.max": "500" }, 500],
  ["a group that throttles", V2, { "slice/unit/memory.max": "900", "slice/memory.high": "500" }, 500],
  ["a container", "0::/\n", { "memory.max": "500" }, 500],
  ["no group", V2, { "slice/unit/memory.max": "max", "slice/unit/memory.low": "100" }, Infinity],
  ["a group with a colon in its name", "0::/a:b\n", { "a:b/memory.max": "500" }, 500],
  [
    "a parent in v1",
    V1,
    { "memory/slice/unit/memory.limit_in_bytes": NONE_V1, "memory/slice/unit/memory.stat": "rss 1\nhierarchical_memory_limit 500" },
    500,
  ],
  ["a container with a reservation", V1, { "memory/memory.limit_in_bytes": "500", "memory/memory.soft_limit_in_bytes": "100" }, 500],
  [
    "a container with a hidden parent",
    V1,
    { "memory/memory.limit_in_bytes": NONE_V1, "memory/memory.stat": "hierarchical_memory_limit 500" },
    500,
  ],
  ["unreadable groups", V2, {}, undefined],
])("the memory limit of %s", (_, membership, files, limit) => {
  const read = (path: string): string | undefined => {
    const text = files[path.replace("/sys/fs/cgroup/", "")];
    return path === "/proc/self/cgroup" ? membership : text && `${text}\n`;
  };
  expect(groupMemoryLimit(read)).toBe(limit);
});
