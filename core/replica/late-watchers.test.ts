/** When a member notifies its watchers of a write. */
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../adapters/memory/log-storage.ts";
import { EMPTY, ascii } from "../bytes/bytes.ts";
import { putOp, txnOf } from "../recipes/requests.ts";
import { StateMachine } from "../store/state-machine.ts";
import { Replica } from "./replica.ts";
import { Solo } from "./consensus/solo.ts";

/** A member with a watcher, on which each command takes so long. */
async function watched(commandMs: number) {
  let nowMs = 1_000_000;
  const { apply } = StateMachine.prototype;
  const slow = vi.spyOn(StateMachine.prototype, "apply").mockImplementation(function (this: StateMachine, ...args) {
    nowMs += commandMs;
    return apply.apply(this, args);
  });
  onTestFinished(() => slow.mockRestore());
  const disk = new MemoryLogDisk();
  const pauses: (() => void)[] = [];
  const replica = new Replica({
    consensus: new Solo({
      storage: new MemoryLogStorage(disk),
      newIdentity: () => ({ clusterId: "7", memberId: "1", diskId: "5" }),
      meta: { name: "one", peerUrls: [], clientUrls: [] },
    }),
    clock: { wallMs: () => nowMs, monotonicMs: () => nowMs },
    randomBytes: (count) => new Uint8Array(count),
    pause: () => new Promise((resolve) => pauses.push(resolve)),
    tickMs: 100,
    snapshotEntries: 1_000_000,
    quotaBytes: 1_000_000,
    autoCompaction: { mode: "off", compactsForSpace: true },
    strictReconfigCheck: true,
    attributes: () => null,
    onFailed: (error) => expect.fail(error.message),
    onRemoved: () => {},
    onNotice: () => {},
    diskBytes: () => 0,
    logReserve: () => disk.reserve,
  });
  await replica.start();
  const key = ascii("k");
  const onReady = vi.fn<() => void>();
  replica.store.watch({ key, end: EMPTY, startRevision: 0, noPut: false, noDelete: false, prevKv: false, onReady });
  const write = () => replica.propose({ kind: "txn", ...txnOf([], [putOp(key, EMPTY)]) });
  const endPauses = async (): Promise<void> => pauses.splice(0).forEach((end) => end());
  return { write, onReady, endPauses };
}

test("at once after a quick one", async () => {
  const { write, onReady } = await watched(1);
  await write();
  expect(onReady).toHaveBeenCalledOnce();
});

test("after a pause if it took long, so that the writes which have waited come first", async () => {
  const { write, onReady, endPauses } = await watched(50);
  await write();
  expect(onReady).not.toHaveBeenCalled();
  await endPauses();
  expect(onReady).toHaveBeenCalledOnce();
});
