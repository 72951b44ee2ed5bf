/** How a member keeps within its quota. */
import { beforeEach, describe, expect, test } from "vitest";
import { EMPTY, ascii } from "../../../core/bytes/bytes.ts";
import { deleteOp, keysUnder, oneKey, putOp, readOf } from "../../../core/recipes/requests.ts";
import type { CommandBody, Operation } from "../../../core/store/command.ts";
import type { AutoCompactionPolicy } from "../../../core/replica/space/auto-compaction.ts";
import { DEFAULT, Host, QUOTA_BYTES, TICK_MS, VALUE, keyOf } from "../../support/members/small-member.ts";

let host: Host;
beforeEach(() => void (host = new Host()));

describe("history", () => {
  test("one key can be overwritten forever: the oldest history is compacted, and recent history remains", async () => {
    await host.start(DEFAULT);
    for (let n = 0; n < 1_000; n++) await host.put(keyOf(1));
    const { store, stats } = host.replica.defaultKeyspace;
    expect(store.revision - store.compactedRevision).toBeGreaterThan(50);
    expect(store.sizeBytes()).toBeLessThan(QUOTA_BYTES);
    expect(stats.compactionsForSpace).toBeGreaterThan(0);
    expect(stats.compactionsForSpace).toBeLessThan(1_000 / 4);
    expect(host.alarms).toBe(0);
    expect(host.notices.filter((notice) => notice.includes("history"))).toHaveLength(1);
  });

  test("concurrent writes free space for each other", async () => {
    await host.start(DEFAULT);
    for (let round = 0; round < 20; round++) await Promise.all(Array.from({ length: 30 }, (_, n) => host.put(keyOf(n))));
    expect(host.alarms).toBe(0);
  });

  /** Overwrites one key, and lets time pass while a write waits. @returns the longest wait */
  async function overwrite(onWait: (ms: number) => void = () => {}): Promise<number> {
    let longestMs = 0;
    for (let n = 0; n < 400; n++) {
      let isDone = false;
      const written = host.put(keyOf(1)).finally(() => (isDone = true));
      written.catch(() => {});
      for (let step = 0; step < 50; step++) await Promise.resolve();
      for (let ms = 0; !isDone; ms += TICK_MS) {
        onWait(ms);
        await host.run(TICK_MS);
        longestMs = Math.max(longestMs, ms);
      }
      await written;
      expect(host.replica.store.sizeBytes()).toBeLessThan(1.6 * QUOTA_BYTES);
    }
    return longestMs;
  }

  const freeze = () =>
    host.replica.defaultKeyspace.store.freeze({ clusterId: "7", index: host.replica.defaultKeyspace.store.appliedIndex, term: 1 });

  test("writes wait while a snapshot keeps too much compacted history", async () => {
    await host.start(DEFAULT, "raft");
    await host.put(keyOf(1));
    const frozen = freeze();
    expect(await overwrite((ms) => ms === 1_000 && frozen.release())).toBeGreaterThanOrEqual(1_000);
    expect(host.alarms).toBe(0);
  });

  test("a stalled export is cancelled for writes", async () => {
    await host.start(DEFAULT, "raft");
    await host.put(keyOf(1));
    const chunks = host.replica.snapshot()[Symbol.asyncIterator]();
    await chunks.next();
    expect(await overwrite()).toBeLessThan(4_000);
    await expect(chunks.next()).rejects.toThrow("the snapshot was cancelled");
  });

  test("a snapshot that hangs raises no alarm, and writes continue as soon as it ends", async () => {
    await host.start(DEFAULT, "raft");
    await host.put(keyOf(1));
    const frozen = freeze();
    await expect(overwrite()).rejects.toMatchObject({ reason: "tooManyRequests" });
    frozen.release();
    await host.put(keyOf(1));
  });

  test("deleting keys frees space immediately", async () => {
    await host.start(DEFAULT);
    const count = await host.fill();
    await host.txn([deleteOp(keysUnder(ascii("k")))]);
    await host.replica.propose({ kind: "alarm", action: "deactivate", alarm: { memberId: "1", alarm: "nospace" } });
    expect(await host.fill()).toBe(count);
  });

  test.each<[string, AutoCompactionPolicy, number]>([
    ["everything", { mode: "off" }, 95],
    ["the last hour", { mode: "periodic", retentionMs: 3_600_000 }, 95],
    ["more revisions than fit", { mode: "revision", retentionRevisions: 200 }, 95],
  ])("configured retention is respected: %s", async (_, policy, writes) => {
    await host.start(policy);
    let done = 0;
    const refused = (async () => {
      for (; done < 1_000; done++) await host.put(keyOf(1));
    })();
    await expect(refused).rejects.toMatchObject({ reason: "noSpace" });
    expect(done).toBeLessThan(writes);
    expect(host.replica.store.range(readOf(oneKey(keyOf(1)), { revision: 2 })).count).toBe(1);
  });

  test("history beyond the retention is deleted without waiting for the next compaction", async () => {
    await host.start({ mode: "revision", retentionRevisions: 20 });
    for (let n = 0; n < 500; n++) {
      await host.put(keyOf(1));
      const { revision, compactedRevision } = host.replica.store;
      expect(revision - compactedRevision).toBeGreaterThanOrEqual(Math.min(20, revision));
    }
  });
});

describe("a full store", () => {
  const taken = (n: number): Operation[] => [deleteOp(oneKey(keyOf(n))), putOp(ascii(`taken/${n}`), VALUE)];

  test.each<[string, AutoCompactionPolicy]>([
    ["by default", DEFAULT],
    ["also if all history is kept", { mode: "off" }],
  ])("can be drained by moving and deleting, %s", async (_, policy) => {
    await host.start(policy);
    const count = await host.fill();
    for (let n = 0; n < count; n++) {
      await host.txn(taken(n)); // also while the alarm is being raised
      if (n > 0) expect(host.alarms).toBe(1); // clients of etcd still see it
      await expect(host.put(ascii("more"))).rejects.toMatchObject({ reason: "noSpace" });
      await host.txn([deleteOp(oneKey(ascii(`taken/${n}`)))]);
    }
    expect(host.replica.store.range(readOf(keysUnder(EMPTY))).count).toBe(0);
  });

  test("a move takes one log entry, and the alarm stays", async () => {
    await host.start(DEFAULT);
    await host.fill();
    await host.run(100);
    const before = host.replica.status().appliedIndex;
    await host.txn(taken(0));
    await host.run(100);
    expect([host.replica.status().appliedIndex - before, host.alarms]).toEqual([1, 1]);
  });

  test("the alarm is disarmed once space has been free for a while, and writes continue", async () => {
    await host.start(DEFAULT);
    await host.fill();
    await host.run(60_000);
    expect(host.alarms).toBe(1);
    await host.txn([deleteOp(keysUnder(ascii("k")))]);
    await host.run(5_000);
    expect(host.alarms).toBe(1);
    await host.run(10_000);
    expect(host.alarms).toBe(0);
    await host.put(ascii("more"));
  });

  test("an alarm that a client has raised stays until it is disarmed", async () => {
    await host.start(DEFAULT);
    await host.run(1_000);
    const alarm = { memberId: "1", alarm: "nospace" } as const;
    await host.replica.propose({ kind: "alarm", action: "activate", alarm });
    await host.run(60_000);
    await expect(host.put(ascii("more"))).rejects.toMatchObject({ reason: "noSpace" });
    await host.replica.propose({ kind: "alarm", action: "deactivate", alarm });
    await host.put(ascii("more"));
  });

  test("after a restart, it can be drained as well, and the alarm is disarmed", async () => {
    await host.start({ mode: "off" });
    await host.fill();
    await host.run(100);
    await host.replica.stop();
    await host.start(DEFAULT);
    await host.txn(taken(0));
    await host.run(100);
    expect(host.alarms).toBe(1);
    await host.txn([deleteOp(keysUnder(ascii("k")))]);
    await host.run(15_000);
    expect(host.alarms).toBe(0);
  });

  test.each(["solo", "raft"] as const)("after a crash and a start with a larger quota, the alarm is disarmed (%s)", async (consensus) => {
    await host.start({ mode: "off" }, consensus);
    await host.run(1_000);
    await host.fill();
    await host.run(100);
    host.disk.crash();
    host.disk.hard = { ...host.disk.hard, commit: 0 }; // a hint that may be lost
    let open = (): void => {};
    if (consensus === "raft") host.gate = new Promise((resolve) => (open = resolve));
    await host.start({ mode: "off" }, consensus);
    host.replica.quotaBytes = 2 * QUOTA_BYTES;
    host.replica.tick(); // with Raft, the log is applied only after an election, which needs the disk
    open();
    await host.run(15_000);
    expect(host.alarms).toBe(0);
  });

  test("on a full disk, only small moves are allowed, because they use the reserve of the log", async () => {
    await host.start(DEFAULT);
    await host.put(keyOf(0));
    await host.put(ascii("large"), ascii("x".repeat(20_000)));
    host.disk.reserve = "low";
    await host.txn(taken(0));
    const move = [deleteOp(oneKey(ascii("large"))), putOp(ascii("moved"), ascii("x".repeat(20_000)))];
    await expect(host.txn(move)).rejects.toMatchObject({ reason: "noSpace" });
    await host.txn([deleteOp(oneKey(ascii("large")))]);
    host.disk.reserve = "ok";
    await host.run(15_000);
    expect(host.alarms).toBe(0);
  });

  test("a command that only frees space is never refused", async () => {
    await host.start({ mode: "off" });
    await host.replica.propose({ kind: "leaseGrant", id: "9", ttlSeconds: 60 });
    await host.fill();
    const freeing: CommandBody[] = [
      { kind: "delete", ...oneKey(keyOf(1)), prevKv: false },
      { kind: "leaseRevoke", id: "9", term: 0 },
      { kind: "compact", revision: 5 },
      { kind: "alarm", action: "deactivate", alarm: { memberId: "1", alarm: "nospace" } },
    ];
    for (const body of freeing) await host.replica.propose(body);
  });
});
