import { beforeEach, expect, test } from "vitest";
import type { SnapshotMeta } from "../../raft/types.ts";
import type { LogStorage } from "../log-storage-port.ts";
import { SnapshotTransfer } from "./snapshot-transfer.ts";
import type { Transport } from "../transport-port.ts";

const config = { voters: ["1", "2"], outgoing: [], learners: [], learnersNext: [], removed: [], meta: {} };
const meta: SnapshotMeta = { index: 9, term: 2, id: "s", size: 4, configIndex: 1, config };

/** What the transfer does, in order. */
let done: string[];
beforeEach(() => void (done = []));

/** @param sent the chunks that the peer sends */
function transferOf(sent: readonly Uint8Array[]): SnapshotTransfer {
  const writer = { write: async () => {}, commit: async () => (done.push("stored"), meta), abort: async () => void done.push("dropped") };
  async function* fetchSnapshot() {
    done.push("fetched");
    yield* sent;
  }
  return new SnapshotTransfer({
    storage: { createSnapshot: async () => writer, readSnapshot: fetchSnapshot } as unknown as LogStorage,
    transport: { fetchSnapshot } as unknown as Transport,
    isOver: () => false,
    restore: async () => void done.push("restored"),
    onNoSpace: () => {},
    onInstalled: (_, ok) => void done.push(ok ? "installed" : "given up"),
    onFailed: (error) => void done.push(String(error)),
    onNotice: (level) => void done.push(level),
  });
}

test("a snapshot that is offered again while it arrives is installed once", async () => {
  const transfer = transferOf([new Uint8Array(4)]);
  transfer.install({ meta, from: "2" });
  transfer.install({ meta, from: "2" });
  await transfer.idle();
  expect(done).toEqual(["info", "fetched", "stored", "restored", "installed"]);
});

test("a snapshot of which a part is missing is not installed", async () => {
  const transfer = transferOf([new Uint8Array(3)]);
  transfer.install({ meta, from: "2" });
  await transfer.idle();
  expect(done).toEqual(["info", "fetched", "dropped", "warn", "given up"]);
});
