import { describe, expect, test } from "vitest";
import { errDiskFull } from "../../errors.ts";
import { StateMachine } from "../../store/state-machine.ts";
import type { Consensus } from "./consensus-port.ts";
import { SnapshotTaker } from "./snapshot-taker.ts";

const ENTRIES_MAX = 100;
const BYTES_MAX = 10_000;

/** A taker whose last snapshot has just ended. @param tookMs how long that took */
async function afterSnapshot(tookMs: number, { size = 0, bytesMax = BYTES_MAX, entriesMax = ENTRIES_MAX, fits = true } = {}) {
  let now = 0;
  const snapshot = async () => {
    now += tookMs;
    if (!fits) throw errDiskFull("snapshot");
    return { size };
  };
  const taker = new SnapshotTaker({
    consensus: { snapshot } as unknown as Consensus,
    store: new StateMachine({ quotaBytes: 1e6 }),
    clock: { monotonicMs: () => now, wallMs: () => now },
    pause: () => Promise.resolve(),
    entriesMax,
    bytesMax,
    position: () => ({ clusterId: "1", index: 1, term: 1 }),
    throwIfStopped: () => {},
    onTaken: () => {},
  });
  await taker.take().catch(() => {}); // one that does not fit fails
  return {
    isDueAfter: ({ entries = 0, bytes = 1, ms = 0 }): boolean => {
      for (let n = 0; n < entries; n++) taker.count({ index: 1, term: 1, kind: "data", data: new Uint8Array(bytes) });
      now += ms;
      return taker.isDue;
    },
  };
}

describe("the next snapshot", () => {
  test("is due after the number of entries if the last one was quick", async () => {
    const { isDueAfter } = await afterSnapshot(200);
    expect([isDueAfter({ entries: ENTRIES_MAX - 1 }), isDueAfter({ entries: 1 })]).toEqual([false, true]);
  });

  test("waits five seconds after one that did not fit on the disk", async () => {
    const { isDueAfter } = await afterSnapshot(0, { fits: false });
    expect([isDueAfter({ entries: ENTRIES_MAX, ms: 4_999 }), isDueAfter({ ms: 1 })]).toEqual([false, true]);
  });

  test("waits four times as long as a slow one took", async () => {
    const { isDueAfter } = await afterSnapshot(1_000);
    expect([isDueAfter({ entries: ENTRIES_MAX, ms: 3_999 }), isDueAfter({ ms: 1 })]).toEqual([false, true]);
  });

  test("waits for four times the entries at most", async () => {
    const { isDueAfter } = await afterSnapshot(1_000);
    expect([isDueAfter({ entries: 4 * ENTRIES_MAX - 1 }), isDueAfter({ entries: 1 })]).toEqual([false, true]);
  });

  test.each([
    [1, 32],
    [20, 40],
  ])("of a state of %i MiB is due after %i MiB of log, so that a restart replays little", async (stateMib, logMib) => {
    const { isDueAfter } = await afterSnapshot(1_000, { size: stateMib * 2 ** 20, bytesMax: 2 ** 29 });
    expect([logMib - 1, 1].map((entries) => isDueAfter({ entries, bytes: 2 ** 20 }))).toEqual([false, true]);
  });

  test("is never due on a host without a log", async () => {
    const { isDueAfter } = await afterSnapshot(0, { entriesMax: Infinity });
    expect(isDueAfter({ entries: 1, bytes: BYTES_MAX })).toBe(false);
  });

  test("does not wait if the log has used up its memory", async () => {
    const { isDueAfter } = await afterSnapshot(1_000);
    expect(isDueAfter({ entries: 1, bytes: BYTES_MAX })).toBe(true);
  });
});
