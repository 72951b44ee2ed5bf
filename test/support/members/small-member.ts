/** A single member with a small quota, in memory, and a clock that the test controls. */
import { expect } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, MemoryTransport } from "./memory-transport.ts";
import { type Bytes, ascii } from "../../../core/bytes/bytes.ts";
import { putOp, txnOf } from "../../../core/recipes/requests.ts";
import type { Operation } from "../../../core/store/command.ts";
import type { AutoCompactionPolicy } from "../../../core/replica/space/auto-compaction.ts";
import type { MemberAttributes } from "../../../core/replica/cluster/membership.ts";
import { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { Replica } from "../../../core/replica/replica.ts";
import { Solo } from "../../../core/replica/consensus/solo.ts";

export const QUOTA_BYTES = 100_000;
export const TICK_MS = 100;
export const VALUE = ascii("x".repeat(1_000));
/** The policy without any configuration. */
export const DEFAULT: AutoCompactionPolicy = { mode: "off", compactsForSpace: true };

export const keyOf = (n: number): Bytes => ascii(`k${String(n).padStart(4, "0")}`);

export class Host {
  now = 1_000_000;
  readonly disk = new MemoryLogDisk();
  /** The log waits for it before each write. */
  gate: Promise<void> = Promise.resolve();
  readonly notices: string[] = [];
  attributes: MemberAttributes | null = null;
  replica!: Replica;

  async start(autoCompaction: AutoCompactionPolicy, consensus: "solo" | "raft" = "solo"): Promise<void> {
    const storage = new MemoryLogStorage(this.disk, () => this.gate);
    const identity = { clusterId: "7", memberId: "1", diskId: "5" };
    const meta = { name: "one", peerUrls: [], clientUrls: [] };
    this.replica = new Replica({
      consensus:
        consensus === "solo"
          ? new Solo({ storage, newIdentity: () => identity, meta })
          : new RaftConsensus({
              storage,
              transport: new MemoryTransport("1", new MemoryNetwork()),
              begin: async () => ({ identity, founding: [{ id: "1", meta }], joinIndex: 0, bootstrapPeers: [] }),
              seed: 1,
              onNotice: () => {},
            }),
      clock: { wallMs: () => this.now, monotonicMs: () => this.now },
      randomBytes: (count) => new Uint8Array(count),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: 1_000_000,
      quotaBytes: QUOTA_BYTES,
      autoCompaction,
      strictReconfigCheck: true,
      attributes: () => this.attributes,
      onFailed: (error) => {
        throw error;
      },
      onRemoved: () => {},
      onNotice: (_level, message) => this.notices.push(message),
      diskBytes: () => 0,
      logReserve: () => this.disk.reserve,
    });
    await this.replica.start();
  }

  /** Advances the clock, and lets everything finish that a tick has begun. */
  async run(ms: number): Promise<void> {
    for (let at = 0; at < ms; at += TICK_MS) {
      this.now += TICK_MS;
      this.replica.tick();
      for (let step = 0; step < 20; step++) await Promise.resolve();
    }
  }

  put(key: Bytes, value = VALUE) {
    return this.txn([putOp(key, value)]);
  }

  txn(success: readonly Operation[]) {
    return this.replica.propose({ kind: "txn", ...txnOf([], success) });
  }

  /** Writes new keys until one is refused. @returns their number */
  async fill(): Promise<number> {
    for (let n = 0; n < 1_000; n++) {
      try {
        await this.put(keyOf(n));
      } catch (error) {
        expect(error).toMatchObject({ reason: "noSpace" });
        return n;
      }
    }
    throw new Error("the store is never full");
  }

  get alarms(): number {
    return this.replica.store.alarms().length;
  }
}
