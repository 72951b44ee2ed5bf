import { afterEach, expect, test, vi } from "vitest";
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import type { Compare } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { holds } from "./comparison.ts";
import { MemoryVersionStore } from "./memory-version-store.ts";
import { VersionBlocks } from "./version-blocks.ts";

afterEach(() => void vi.restoreAllMocks());

const LONG = "v".repeat(16);
const VALUES = ["", "v", "w", "v\xff", LONG.slice(1), LONG, `${LONG}a`, `${LONG}aa`, `${LONG}b`, `${LONG}\xff`] as Bytes[];
const LEASES = ["0", "7", "7", "10", "-3", "9223372036854775807"];
const OPERANDS = { version: [0, 1, 2], create: [0, 2, 5], mod: [0, 5, 20], value: VALUES, lease: [...LEASES, "007"] };

test("in-place comparisons match comparisons of decoded versions, and decode none", () => {
  const store = new MemoryVersionStore();
  for (const [at, value] of [...VALUES, ...VALUES.slice(0, 3)].entries()) {
    store.put(`k${at % VALUES.length}` as Bytes, value, LEASES[at % LEASES.length]!);
    store.commit(null, 0);
  }
  store.put("gone" as Bytes, "v" as Bytes, "0");
  store.commit(null, 0);
  store.delete("gone" as Bytes);
  store.commit(null, 0);
  const keys = [...VALUES.keys()].map((at) => `k${at}`).concat("gone", "l");
  const ranges = keys.flatMap((key) => [EMPTY, ...keys].map((end) => ({ key, end })));
  const compares = Object.entries(OPERANDS).flatMap(([target, values]) =>
    values.flatMap((value) =>
      ["equal", "notEqual", "greater", "less"].flatMap((operator) =>
        ranges.map((range) => ({ ...range, target, operator, value }) as Compare),
      ),
    ),
  );
  const reading = { get: store.get.bind(store), head: store.head.bind(store), scan: store.scan.bind(store) } as VersionStore;
  for (const keysMax of [1, Infinity]) {
    const expected = compares.filter((compare) => holds(compare, reading, keysMax));
    const reads = vi.spyOn(VersionBlocks.prototype, "read");
    expect(compares.filter((compare) => holds(compare, store, keysMax))).toEqual(expected);
    expect(reads).not.toHaveBeenCalled();
    reads.mockRestore();
  }
});
