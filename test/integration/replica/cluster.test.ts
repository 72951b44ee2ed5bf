/** Three members in one process, with storage and network in memory, and a clock that the test controls. */
import { hexId } from "../../../core/bytes/hex-id.ts";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, type MemoryTransport } from "../../support/members/memory-transport.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import { deleteOp, oneKey, putOp, txnOf } from "../../../core/recipes/requests.ts";
import type { RangeRequest } from "../../../core/store/command.ts";
import { HEAVY_BATCH_KEYS } from "../../../core/replica/heavy-writes.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import type { StateMachine } from "../../../core/store/state-machine.ts";
import { ALWAYS, formatMemberMeta } from "../../../core/replica/consensus/consensus-port.ts";
import { FORWARD_MS_MAX } from "../../../core/replica/limits.ts";
import type { LogStorage } from "../../../core/replica/log-storage-port.ts";
import { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { errDiskFull } from "../../../core/errors.ts";
import { InvariantError } from "../../../core/invariant.ts";
import { Replica } from "../../../core/replica/replica.ts";

const TICK_MS = 100;
const IDS = ["1", "2", "3"];

/** Runs everything that is ready: promises, and the deliveries of the network, which are microtasks here. */
async function settle(): Promise<void> {
  for (let step = 0; step < 400; step++) await Promise.resolve();
}

/** Storage whose writes a test can stop. */
class FaultyStorage extends MemoryLogStorage {
  #fault: "full" | "hanging" | null = null;
  #writable = Promise.resolve();
  #open = (): void => {};
  fitsSnapshots = true;
  snapshotAttempts = 0;

  constructor(disk: MemoryLogDisk) {
    super(disk, () => this.#writable);
  }

  stopWrites(fault: "full" | "hanging"): void {
    this.#fault = fault;
    this.#writable = new Promise((resolve) => (this.#open = resolve));
  }

  resumeWrites(): void {
    this.#fault = null;
    this.#open();
  }

  shortage(): string | null {
    return this.#fault === "full" ? "the disk is full" : null;
  }

  override createSnapshot(...meta: Parameters<LogStorage["createSnapshot"]>): ReturnType<LogStorage["createSnapshot"]> {
    this.snapshotAttempts++;
    return this.fitsSnapshots ? super.createSnapshot(...meta) : Promise.reject(errDiskFull("snapshot"));
  }
}

class Cluster {
  readonly storages = new Map<string, FaultyStorage>();
  readonly network = new MemoryNetwork();
  readonly clock = { now: 1_000_000 };
  readonly disks = new Map<string, MemoryLogDisk>();
  readonly members = new Map<string, { replica: Replica; consensus: RaftConsensus; transport: MemoryTransport }>();
  readonly failures: string[] = [];
  /** The log messages of each member, oldest first. */
  readonly notices: { readonly id: string; readonly level: string; readonly message: string }[] = [];
  snapshotEntries = 1_000_000;
  /** The next results of `randomBytes`, given as the value of all their bytes; 7 after that. */
  readonly random: number[] = [];
  /** Members publish their names, disks and boot numbers, as in production. */
  publish = false;
  servesNamespaces = false;
  hasBudget = false;
  /** By member. */
  readonly quotas = new Map<string, number>();

  /** @param founding the founders of the cluster; empty if the member joins at `joinIndex` */
  async start(id: string, founding: readonly string[] = IDS, joinIndex = 0): Promise<void> {
    const disk = this.disks.get(id) ?? new MemoryLogDisk();
    this.disks.set(id, disk);
    const transport = this.network.transport(id);
    const meta = (one: string) => ({ name: `m${one}`, peerUrls: [`http://${one}:2380`], clientUrls: [`http://${one}:2379`] });
    const storage = new FaultyStorage(disk);
    this.storages.set(id, storage);
    const consensus = new RaftConsensus({
      storage,
      transport,
      begin: async () => ({
        identity: { clusterId: "77", memberId: id, diskId: `9${id}` },
        founding: founding.map((one) => ({ id: one, meta: meta(one) })),
        joinIndex,
        bootstrapPeers: founding.length > 0 ? [] : IDS.map((one) => ({ id: one, urls: meta(one).peerUrls })),
      }),
      seed: Number(id),
      onNotice: () => {},
    });
    const replica = new Replica({
      consensus,
      peers: consensus,
      clock: { wallMs: () => this.clock.now, monotonicMs: () => this.clock.now },
      randomBytes: (count) => new Uint8Array(count).fill(this.random.shift() ?? 7),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: this.snapshotEntries,
      quotaBytes: this.quotas.get(id) ?? 1e9,
      autoCompaction: { mode: "off", ...(this.hasBudget && { budget: "always" }) },
      strictReconfigCheck: true,
      ...(this.servesNamespaces ? { namespaces: { quotaBytes: 1e6 } } : {}),
      attributes: () => (this.publish ? { ...meta(id), rules: LATEST_STATE_VERSION } : null),
      onRemoved: () => {},
      onFailed: (error) => this.failures.push(`${id}: ${error.message}`),
      onNotice: (level, message) => this.notices.push({ id, level, message }),
      diskBytes: () => 0,
      logReserve: () => disk.reserve,
    });
    await replica.start();
    this.members.set(id, { replica, consensus, transport });
  }

  replica(id: string): Replica {
    return this.members.get(id)!.replica;
  }

  /** Like kill -9: no other member is notified, and durable data remains. */
  async kill(id: string): Promise<void> {
    for (const other of IDS) this.isolate(id, other);
    this.members.delete(id);
    this.disks.get(id)!.crash();
  }

  isolate(a: string, b: string): void {
    this.network.cut(a, b);
    this.network.cut(b, a);
  }

  async run(ms: number): Promise<void> {
    for (let at = 0; at < ms; at += TICK_MS) {
      this.clock.now += TICK_MS;
      for (const { replica } of this.members.values()) replica.tick();
      await settle();
    }
  }

  leaders(): string[] {
    return [...this.members].filter(([, { consensus }]) => consensus.status().leading).map(([id]) => id);
  }

  /** Runs until exactly one running member leads and the others know it. */
  async untilLeader(): Promise<string> {
    for (let at = 0; at < 20_000; at += TICK_MS) {
      const [leader, ...more] = this.leaders();
      const agreed = [...this.members.values()].every(({ consensus }) => consensus.status().leader === leader);
      if (leader !== undefined && more.length === 0 && agreed) return leader;
      await this.run(TICK_MS);
    }
    throw new Error("no leader within 20 s");
  }

  /** Runs the clock until the promise has settled. */
  async during<T>(promise: Promise<T>): Promise<T> {
    let done = false;
    const mark = () => void (done = true);
    promise.then(mark, mark);
    await settle();
    for (let at = 0; !done && at < 60_000; at += TICK_MS) await this.run(TICK_MS);
    return promise;
  }

  put(id: string, key: string, value = "v") {
    return this.during(
      this.replica(id).propose({
        kind: "put",
        key: ascii(key),
        value: ascii(value),
        lease: "0",
        prevKv: false,
        ignoreValue: false,
        ignoreLease: false,
      }),
    );
  }

  async get(id: string, key: string): Promise<string | undefined> {
    await this.during(Promise.resolve(this.replica(id).readBarrier()));
    return this.replica(id).store.range({ ...RANGE, key: ascii(key) }).kvs[0]?.value;
  }
}

const RANGE: RangeRequest = {
  key: ascii(""),
  end: ascii(""),
  revision: 0,
  limit: 0,
  sortTarget: "key",
  sortOrder: "none",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

describe("Replica on RaftConsensus", () => {
  let cluster: Cluster;
  afterEach(() => expect(cluster.failures).toEqual([]));

  async function three(): Promise<string> {
    cluster = new Cluster();
    for (const id of IDS) await cluster.start(id);
    return cluster.untilLeader();
  }

  const others = (id: string) => IDS.filter((one) => one !== id);

  test("transactions that scan many keys are proposed one at a time, through any member", async () => {
    const leader = await three();
    const puts = Array.from({ length: HEAVY_BATCH_KEYS / 100 }, (_, n) => putOp(ascii(`k${n}`), ascii("")));
    await cluster.during(cluster.replica(leader).propose({ kind: "txn", ...txnOf([], puts) }));
    const all = { key: ascii("k"), end: ascii("l"), target: "version", operator: "greater", value: 0 } as const;
    const heavy = { kind: "txn", ...txnOf(Array(100).fill(all), [putOp(ascii("a"), ascii(""))]) } as const;
    const { consensus } = cluster.members.get(leader)!;
    const propose = consensus.propose.bind(consensus);
    const pending: number[] = [];
    consensus.propose = (data) => (pending.push(cluster.replica(leader).pendingProposals), propose(data));
    const done = await cluster.during(Promise.all([...IDS, ...IDS].map((id) => cluster.replica(id).propose(heavy))));
    expect(done.map(({ result }) => result.succeeded)).toEqual(Array(6).fill(true));
    expect(pending).toEqual(Array(6).fill(0));

    // Without a leader, they do not wait one after the other.
    const [follower, third] = others(leader) as [string, string];
    for (const id of [leader, third]) await cluster.kill(id);
    const began = cluster.clock.now;
    await cluster.during(Promise.allSettled([1, 2, 3].map(() => cluster.replica(follower).propose(heavy))));
    expect(cluster.clock.now - began).toBeLessThan(2 * FORWARD_MS_MAX);
  });

  test("a write through any member can be read from all others at once", async () => {
    await three();
    for (const writer of IDS) {
      await cluster.put(writer, "k", `from ${writer}`);
      for (const reader of IDS) expect(await cluster.get(reader, "k")).toBe(`from ${writer}`);
    }
    await cluster.run(500);
    const hashes = IDS.map((id) => cluster.replica(id).store.hash());
    expect(new Set(hashes).size).toBe(1);
    expect(
      cluster
        .replica("1")
        .members()
        .map((member) => member.name),
    ).toEqual(["m1", "m2", "m3"]);
  });

  test("a client that writes through a follower can read its write there, without a request to the leader", async () => {
    const leader = await three();
    const [follower] = others(leader);
    const body = {
      kind: "put",
      key: ascii("mine"),
      value: ascii("v"),
      lease: "0",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    } as const;
    const { store } = cluster.replica(follower!);
    const seen = cluster
      .replica(follower!)
      .propose(body)
      .then(() => store.range({ ...RANGE, key: ascii("mine") }).count);
    expect(await cluster.during(seen)).toBe(1);
  });

  test("a long result of a forwarded command does not travel between the members", async () => {
    const leader = await three();
    const [follower] = others(leader) as [string, string];
    const keys = Array.from({ length: 1_500 }, (_, at) => ascii(`k${at + 5_000}`));
    await cluster.during(
      cluster.replica(leader).propose({
        kind: "txn",
        ...txnOf(
          [],
          keys.map((key) => putOp(key, ascii("v"), "0")),
        ),
      }),
    );
    const answers: unknown[] = [];
    const host = cluster.members.get(leader)!.transport.hostOf()!;
    const call = host.call.bind(host);
    vi.spyOn(host, "call").mockImplementation(async (from, request) => {
      const answer = await call(from, request);
      answers.push(answer);
      return answer;
    });
    const remove = { kind: "delete", key: ascii("k"), end: ascii("l"), prevKv: true } as const;
    const { revision, result } = await cluster.during(cluster.replica(follower).propose(remove));
    expect([revision, result.deleted]).toEqual([3, keys.length]);
    expect(result.prev.map(({ key }) => key)).toEqual(keys);
    expect(answers).toEqual([{ applied: null, index: expect.any(Number) as number }]);
  });

  test("T33: a command with a session takes effect once, even if it is repeated through several members", async () => {
    const leader = await three();
    const body = {
      kind: "put",
      key: ascii("k"),
      value: ascii("v"),
      lease: "0",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    } as const;
    const session = { client: "somebody", sequence: 1 };
    const outcomes = await cluster.during(Promise.all(IDS.map((id) => cluster.replica(id).propose(body, { session }))));
    expect(outcomes.map(({ revision }) => revision)).toEqual([2, 2, 2]);
    await cluster.kill(leader);
    const again = cluster.replica(others(leader)[0]!).propose(body, { session });
    expect((await cluster.during(again)).revision).toBe(2);
    await expect(cluster.replica(others(leader)[0]!).propose(body, { session: { client: "", sequence: 1 } })).rejects.toMatchObject({
      reason: "badField",
    });
  });

  test("a client of a follower gets the same errors as a client of the leader", async () => {
    const leader = await three();
    const put = cluster
      .replica(others(leader)[0]!)
      .propose({ kind: "put", key: ascii("k"), value: ascii("v"), lease: "5", prevKv: false, ignoreValue: false, ignoreLease: false });
    await expect(cluster.during(put)).rejects.toMatchObject({ code: "notFound", reason: "leaseNotFound" });
  });

  test("the cluster continues after the leader was killed, and loses no acknowledged writes", async () => {
    const leader = await three();
    const [a, b] = others(leader);
    await cluster.put(leader, "before", "1");
    await cluster.kill(leader);
    await cluster.put(a!, "after", "2");
    expect(await cluster.get(b!, "before")).toBe("1");
    expect(await cluster.get(b!, "after")).toBe("2");
    cluster.network.heal();
    await cluster.start(leader);
    await cluster.run(2_000);
    expect(await cluster.get(leader, "after")).toBe("2");
    const hashes = IDS.map((id) => cluster.replica(id).store.hash());
    expect(new Set(hashes).size).toBe(1);
  });

  test("a partitioned leader answers neither reads nor writes, and becomes a follower when it returns", async () => {
    const leader = await three();
    const [a, b] = others(leader);
    await cluster.put(leader, "k", "old");
    cluster.isolate(leader, a!);
    cluster.isolate(leader, b!);
    const late = cluster.replica(leader).propose({
      kind: "put",
      key: ascii("lost"),
      value: ascii("x"),
      lease: "0",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    });
    const read = Promise.resolve(cluster.replica(leader).readBarrier());
    read.catch(() => {});
    await expect(cluster.during(late)).rejects.toMatchObject({ code: "unavailable" });
    await cluster.put(a!, "k", "new");
    await expect(cluster.during(read)).rejects.toMatchObject({ code: "unavailable" });
    cluster.network.heal();
    await cluster.run(3_000);
    expect(await cluster.get(leader, "k")).toBe("new");
    expect(await cluster.get(leader, "lost")).toBeUndefined();
  });

  test("a member that needs entries before the retained log gets a snapshot", async () => {
    cluster = new Cluster();
    cluster.snapshotEntries = 50;
    for (const id of IDS) await cluster.start(id);
    const leader = await cluster.untilLeader();
    const [late] = others(leader);
    await cluster.kill(late!);
    cluster.disks.delete(late!); // returns with an empty disk, like a new member
    for (let n = 0; n < 120; n++) await cluster.put(leader, `k${n}`, String(n));
    await cluster.run(1_000);
    cluster.network.heal();
    const disk = new MemoryLogDisk();
    disk.boot = 1;
    cluster.disks.set(late!, disk);
    await cluster.start(late!);
    await cluster.run(5_000);
    expect(await cluster.get(late!, "k119")).toBe("119");
    expect(cluster.replica(late!).store.hash()).toBe(cluster.replica(leader).store.hash());
  });

  test("a lease granted through a follower is renewed and expires by the leader's clock, on every member", async () => {
    const leader = await three();
    const [follower] = others(leader);
    const grant = cluster.replica(follower!).propose({ kind: "leaseGrant", id: "5", ttlSeconds: 5 });
    await cluster.during(grant);
    const put = {
      kind: "put",
      key: ascii("l"),
      value: ascii("v"),
      lease: "5",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    } as const;
    await cluster.during(cluster.replica(follower!).propose(put));
    await cluster.run(4_000);
    expect(await cluster.during(cluster.replica(follower!).keepAlive("5"))).toBe(5);
    await cluster.run(4_000);
    expect(await cluster.get(follower!, "l")).toBe("v");
    expect(await cluster.during(cluster.replica(follower!).leaseRemainingSeconds("5"))).toBeLessThanOrEqual(1);
    await cluster.run(2_000);
    for (const id of IDS) expect(await cluster.get(id, "l")).toBeUndefined();
  });

  test("T30: a change of leader extends a lease; a paused leader neither revokes nor renews leases when it resumes", async () => {
    const leader = await three();
    await cluster.during(cluster.replica(leader).propose({ kind: "leaseGrant", id: "9", ttlSeconds: 10 }));
    await cluster.run(8_000);
    const paused = cluster.members.get(leader)!;
    cluster.members.delete(leader); // paused: it gets no ticks
    for (const other of others(leader)) cluster.isolate(leader, other);
    const next = await cluster.untilLeader();
    expect(await cluster.during(cluster.replica(next).keepAlive("9"))).toBe(10);
    await cluster.run(5_000);
    cluster.members.set(leader, paused);
    const late = paused.replica.keepAlive("9").then(
      () => "renewed",
      () => "not renewed",
    );
    paused.replica.tick(); // the lease has expired by its clock
    await settle();
    cluster.network.heal();
    await cluster.run(2_000);
    expect(cluster.replica(next).store.lease("9")).toBeDefined();
    // The renewal either failed here, or was forwarded to the new leader.
    if ((await cluster.during(late)) === "renewed")
      expect(await cluster.during(cluster.replica(next).leaseRemainingSeconds("9"))).toBeGreaterThan(5);
    expect(await cluster.during(cluster.replica(next).leaseRemainingSeconds("9"))).toBeGreaterThanOrEqual(1);
  });

  test("a deposed leader that has not noticed yet does not report leases as missing", async () => {
    const leader = await three();
    await cluster.during(cluster.replica(leader).propose({ kind: "leaseGrant", id: "9", ttlSeconds: 10 }));
    const paused = cluster.members.get(leader)!;
    cluster.members.delete(leader); // paused: it gets no ticks
    for (const other of others(leader)) cluster.isolate(leader, other);
    const next = await cluster.untilLeader();
    await cluster.during(cluster.replica(next).propose({ kind: "leaseGrant", id: "11", ttlSeconds: 20 }));
    cluster.members.set(leader, paused);
    expect(paused.consensus.status().leading).toBe(true);
    const known = paused.replica.keepAlive("9");
    const unheardOf = paused.replica.keepAlive("11");
    const left = paused.replica.leaseRemainingSeconds("9");
    for (const answer of [known, unheardOf, left]) answer.catch(() => {}); // checked below
    await settle();
    cluster.network.heal();
    expect(await cluster.during(known)).toBe(10);
    expect(await cluster.during(unheardOf)).toBe(20);
    expect(await cluster.during(left)).toBeGreaterThan(0);
    await expect(cluster.during(paused.replica.keepAlive("12"))).rejects.toMatchObject({ reason: "leaseNotFound" });
  });

  test("T31: frequent changes of leader do not keep a lease alive, because its remaining time is in the log", async () => {
    const leader = await three();
    const ttlSeconds = 1_800;
    await cluster.during(cluster.replica(leader).propose({ kind: "leaseGrant", id: "9", ttlSeconds }));
    const granted = cluster.clock.now;
    while (cluster.replica(leader).store.lease("9") !== undefined && cluster.clock.now - granted < 4 * ttlSeconds * 1_000) {
      await cluster.run(360_000);
      const [holder] = cluster.leaders();
      cluster.members.get(holder!)!.consensus.transferLeadership(others(holder!)[0]!);
      await cluster.untilLeader();
    }
    const lived = (cluster.clock.now - granted) / 1_000;
    expect(lived).toBeGreaterThanOrEqual(ttlSeconds);
    // Each change, six minutes apart, returns at most the time used since the last checkpoint.
    expect(lived).toBeLessThan(2 * ttlSeconds);
  });

  test("a member with a different state is detected within two minutes, and the alarm CORRUPT stops all writes", async () => {
    const leader = await three();
    const [bad] = others(leader);
    await cluster.put(leader, "k", "v");
    await cluster.run(120_000);
    expect(cluster.replica(leader).store.alarms()).toEqual([]);
    const put = {
      kind: "put",
      key: ascii("x"),
      value: ascii("1"),
      lease: "0",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    } as const;
    const store = cluster.replica(bad!).store as StateMachine;
    store.apply({ ...put, time: 0 }, { index: store.appliedIndex, term: 1 });
    await cluster.run(120_000);
    expect(cluster.replica(leader).store.alarms()).toEqual([{ memberId: bad, alarm: "corrupt" }]);
    await expect(cluster.put(leader, "k", "w")).rejects.toMatchObject({ reason: "corrupt" });
  });

  test("a broken invariant stops the member, also in background work", async () => {
    cluster = new Cluster();
    cluster.snapshotEntries = 3;
    await cluster.start("1", ["1"]);
    await cluster.untilLeader();
    cluster.members.get("1")!.consensus.snapshot = () => Promise.reject(new InvariantError("broken"));
    for (let n = 0; n < 3; n++) await cluster.put("1", "k", String(n));
    await cluster.run(500);
    expect(cluster.failures.splice(0)).toEqual(["1: broken"]);
  });

  test("T24: a member that restarts at any point applies every entry exactly once", async () => {
    cluster = new Cluster();
    cluster.snapshotEntries = 7;
    await cluster.start("1", ["1"]);
    await cluster.run(200);
    for (let n = 1; n <= 40; n++) {
      await cluster.put("1", "counter", String(n));
      await cluster.run(100);
      const { store } = cluster.replica("1");
      const before = [store.hash(), store.revision];
      cluster.members.delete("1");
      cluster.disks.get("1")!.crash();
      await cluster.start("1", ["1"]);
      await cluster.run(200);
      const after = cluster.replica("1").store;
      expect([after.hash(), after.revision]).toEqual(before);
      expect(after.revision).toBe(n + 1);
    }
  });

  test("if a majority has no space for its log, new data is refused with an alarm, but reads and deletes work", async () => {
    const leader = await three();
    await cluster.put(leader, "k", "v");
    for (const id of [leader, others(leader)[0]!]) cluster.disks.get(id)!.reserve = "low";
    await cluster.run(500);
    await expect(cluster.put(leader, "more")).rejects.toMatchObject({ reason: "noSpace" });
    await cluster.run(500);
    expect(cluster.replica(leader).store.alarms()).toEqual([{ memberId: leader, alarm: "nospace" }]);
    expect(await cluster.get(leader, "k")).toBe("v");
    const gone = cluster.replica(leader).propose({ kind: "delete", key: ascii("k"), end: ascii(""), prevKv: false });
    expect((await cluster.during(gone)).result.deleted).toBe(1);
    cluster.disks.get(leader)!.reserve = "ok";
    const disarm = { kind: "alarm", action: "deactivate", alarm: { memberId: leader, alarm: "nospace" } } as const;
    await cluster.during(cluster.replica(leader).propose(disarm));
    await cluster.put(leader, "more");
  });

  test("space-freeing transactions work in a full cluster, through any member, and all members end up with the same state", async () => {
    cluster = new Cluster();
    for (const id of IDS) cluster.quotas.set(id, 50_000);
    for (const id of IDS) await cluster.start(id);
    const leader = await cluster.untilLeader();
    const value = "x".repeat(10_000);
    const full = (async () => {
      for (let n = 0; n < 10; n++) await cluster.put(others(leader)[0]!, `k${n}`, value);
    })();
    await expect(full).rejects.toMatchObject({ reason: "noSpace" });
    for (const [n, id] of IDS.entries()) {
      const move = txnOf([], [deleteOp(oneKey(ascii(`k${n}`))), putOp(ascii(`moved${n}`), ascii(value))]);
      await cluster.during(cluster.replica(id).propose({ kind: "txn", ...move }));
    }
    await cluster.run(500);
    for (const id of IDS) expect(cluster.replica(id).store.alarms()).toEqual([{ memberId: leader, alarm: "nospace" }]);
    await expect(cluster.put(leader, "more", value)).rejects.toMatchObject({ reason: "noSpace" });
    expect(new Set(IDS.map((id) => cluster.replica(id).store.hash())).size).toBe(1);
  });

  test("the smallest quota applies under any leader: its member raises the alarm, and disarms it when space is free", async () => {
    cluster = new Cluster();
    for (const id of ["2", "3"]) cluster.quotas.set(id, 50_000);
    for (const id of IDS) await cluster.start(id);
    const first = await cluster.untilLeader();
    if (first !== "1") await cluster.during(cluster.replica(first).reconfigure({ op: "moveLeader", id: "1" }));
    const value = "x".repeat(10_000);
    for (let n = 0; n < 6; n++) await cluster.put("1", `k${n}`, value);
    await cluster.run(3_000);
    const alarms = () => cluster.replica("1").store.alarms();
    expect(alarms().length).toBeGreaterThan(0); // both may notice it at the same time
    expect(alarms().map(({ memberId }) => memberId)).not.toContain("1");
    await expect(cluster.put("1", "more", value)).rejects.toMatchObject({ reason: "noSpace" });
    const gone = cluster.replica("1").propose({ kind: "delete", key: ascii("k"), end: ascii("l"), prevKv: false });
    await cluster.during(gone);
    await cluster.during(cluster.replica("1").propose({ kind: "compact", revision: cluster.replica("1").store.revision }));
    await cluster.run(15_000);
    expect(alarms()).toEqual([]);
    await cluster.put("1", "more", value);
  });

  test("each member logs once who leads, and when there is no leader", async () => {
    const leader = await three();
    const [a, b] = others(leader);
    const of = (id: string) => cluster.notices.filter((notice) => notice.id === id).map(({ level, message }) => `${level}: ${message}`);
    const { term } = cluster.replica(leader).status();
    expect(of(leader).at(-1)).toBe(`info: leader election finished: leader is this member in term ${term}`);
    expect(of(a!).at(-1)).toBe(`info: leader election finished: leader is member ${hexId(leader)} in term ${term}`);
    for (const other of [leader, b!]) cluster.isolate(a!, other);
    const before = of(a!).length;
    await cluster.run(20_000); // many elections without a winner
    expect(of(a!).slice(before)).toEqual([
      "warn: no leader: writes and linearizable reads wait for a leader election",
      expect.stringMatching(/^warn: quorum lost: no leader election has succeeded for 3 s; .* network partition /),
    ]);
    cluster.network.heal();
    await cluster.run(10_000);
    expect(of(a!).filter((line) => line.includes("quorum restored"))).toHaveLength(1);
  });

  test("a forged boot number stops no member, and is not stored for unknown members", async () => {
    cluster = new Cluster();
    cluster.publish = true;
    for (const id of IDS) await cluster.start(id);
    const leader = await cluster.untilLeader();
    await cluster.run(1_000);
    const [other] = others(leader);
    const host = cluster.members.get(leader)!.transport.hostOf()!;
    const { boot, starts } = cluster.members.get(other!)!.consensus;
    const claim = { id: other!, diskId: `9${other}`, starts, rules: LATEST_STATE_VERSION };
    expect(host.admit({ ...claim, boot })).toBeNull();
    // If the claim is forged, the real member is only refused for now, and continues to run.
    expect(host.admit({ ...claim, boot: 1_000_000 })).toBeNull();
    expect(host.admit({ ...claim, boot })?.kind).toBe("stranger");
    // Values that are committed are final: a member with an old copy of its disk has to stop.
    expect(host.admit({ ...claim, boot: boot - 1 })?.kind).toBe("stale");
    // Nothing is stored for ids that are not members.
    expect(host.admit({ ...claim, id: "99", diskId: "1", boot: 1_000_000 })).toBeNull();
    expect(host.admit({ ...claim, id: "99", diskId: "1", boot: 1 })).toBeNull();
  });

  test("a member that does not support the state-machine version is refused by name, whether it returns or is new", async () => {
    const leader = await three();
    const [a, b] = others(leader);
    const host = cluster.members.get(a!)!.transport.hostOf()!;
    const claims = [
      { id: b!, diskId: `9${b}`, boot: cluster.members.get(b!)!.consensus.boot },
      { id: "99", diskId: "1", boot: 1 },
    ];
    await cluster.during(cluster.replica(leader).propose({ kind: "rules", rules: LATEST_STATE_VERSION }));
    await cluster.run(1_000);
    for (const claim of claims) {
      expect(host.admit({ ...claim, rules: LATEST_STATE_VERSION - 1 })).toMatchObject({
        kind: "replaced",
        message: expect.stringContaining("a release that is too old"),
      });
      expect(host.admit({ ...claim, rules: LATEST_STATE_VERSION })).toBeNull();
    }
  });

  test("a disk in an uncommitted configuration neither stops a member nor admits an earlier disk", async () => {
    cluster = new Cluster();
    cluster.publish = true;
    for (const id of IDS) await cluster.start(id);
    const leader = await cluster.untilLeader();
    await cluster.run(1_000);
    const [a, b] = others(leader);
    const { consensus, transport } = cluster.members.get(leader)!;
    const { meta } = consensus.members().find(({ id }) => id === a)!;
    cluster.isolate(leader, a!);
    cluster.isolate(leader, b!);
    const word = { ...meta, boot: meta.boot! + 1 };
    consensus.changeMembership({ add: [{ id: a!, meta: formatMemberMeta(word), as: "voter" }] }).catch(() => {}); // never committed
    await cluster.run(10);
    const claim = {
      id: a!,
      diskId: meta.diskId!,
      boot: word.boot,
      rules: LATEST_STATE_VERSION,
      starts: [{ boot: meta.boot!, id: meta.start! }],
    };
    expect(transport.hostOf()!.admit({ ...claim, boot: meta.boot! })?.kind).toBe("stranger");
    expect(transport.hostOf()!.admit({ ...claim, diskId: "1" })?.kind).toBe("replaced");
    expect(transport.hostOf()!.admit(claim)).toBeNull();
  });

  test("a member whose committed entries are contradicted keeps them, stops, and names the cause", async () => {
    const leader = await three();
    const [reset, kept] = others(leader);
    await cluster.put(leader, "k", "before");
    const image = ({ entries, ...disk }: MemoryLogDisk) =>
      Object.assign(new MemoryLogDisk(), { ...disk, entries: [...entries], opened: false });
    const images = [leader, reset!].map((id) => [id, image(cluster.disks.get(id)!)] as const);
    for (let n = 0; n < 20; n++) await cluster.put(leader, "k", `acknowledged ${n}`);
    await cluster.run(500);
    const { entries, hard } = image(cluster.disks.get(kept!)!);
    for (const id of IDS) await cluster.kill(id);
    // Two machines are reset to older images, which leaves no trace. Together they are a majority.
    for (const [id, disk] of images) cluster.disks.set(id, disk);
    cluster.network.heal();
    for (const id of others(kept!)) cluster.isolate(kept!, id);
    for (const [id] of images) await cluster.start(id);
    const next = await cluster.untilLeader();
    await cluster.put(next, "k", "instead");
    await cluster.start(kept!);
    cluster.network.heal();
    await cluster.run(3_000);
    expect(cluster.failures.splice(0)).toEqual([
      expect.stringMatching(/^\d: member \w+ leads with another entry \d+ .* reset to an older state/),
    ]);
    expect(cluster.disks.get(kept!)!.entries.slice(0, hard.commit)).toEqual(entries.slice(0, hard.commit));
    expect(await cluster.get(next, "k")).toBe("instead");
  });

  test("the members of a new cluster count as having always supported the state-machine version", async () => {
    await three();
    cluster.publish = true;
    await cluster.run(5_000);
    const since = () =>
      cluster.members
        .get(IDS[0]!)!
        .consensus.members()
        .map(({ meta }) => meta.rulesSince);
    expect(since()).toEqual([ALWAYS, ALWAYS, ALWAYS]);
  });

  test.each([
    ["every member of a new cluster stores when it was founded", undefined],
    ["a member that first starts after one of a release before 0.4 does not make the cluster a new one", { boot: 1 }],
    ["a cluster that was recovered from one without a history budget does not count as newly founded", { predatesBudget: true }],
  ])("%s", async (_, earlier) => {
    const isOld = earlier !== undefined;
    const leader = await three();
    const { consensus } = cluster.members.get(leader)!;
    const { meta } = consensus.members().find(({ id }) => id === leader)!;
    const started = formatMemberMeta({ ...meta, ...earlier, diskId: consensus.identity.diskId });
    await cluster.run(1_000);
    if (isOld) await cluster.during(Promise.resolve(consensus.changeMembership({ add: [{ id: leader, meta: started, as: "voter" }] })));
    cluster.publish = true;
    await cluster.run(5_000);
    expect(consensus.members().map((one) => one.meta.rules)).toEqual(IDS.map(() => LATEST_STATE_VERSION));
    expect([...new Set(consensus.members().map((one) => one.meta.foundedAt))]).toEqual([isOld ? undefined : expect.any(Number)]);
  });

  test("ids are never reused, neither those of members nor those of removed ones, even if the random numbers repeat", async () => {
    const leader = await three();
    const add = async (port: number) =>
      (await cluster.during(cluster.replica(leader).reconfigure({ op: "add", peerUrls: [`http://x:${port}`], learner: true })))!.id;
    const ofByte = (byte: bigint) => String(byte * 0x0101010101010101n);
    expect(await add(1)).toBe(ofByte(7n));
    cluster.random.push(7, 8);
    expect(await add(2)).toBe(ofByte(8n));
    await cluster.during(cluster.replica(leader).reconfigure({ op: "remove", id: ofByte(7n) }));
    cluster.random.push(8, 7, 9);
    expect(await add(3)).toBe(ofByte(9n));
  });

  test("a learner that starts long after it was added can be promoted, although nothing is written", async () => {
    const leader = await three();
    const { replica, consensus } = cluster.members.get(leader)!;
    const { id } = (await cluster.during(replica.reconfigure({ op: "add", peerUrls: ["http://4:2380"], learner: true })))!;
    await cluster.run(20_000);
    await cluster.start(id, [], consensus.raftStatus()!.configIndex);
    await cluster.run(1_000);
    await cluster.during(replica.reconfigure({ op: "promote", id }));
    expect(replica.members().map(({ learner }) => learner)).toEqual([false, false, false, false]);
  });

  test("leadership is transferred on request, and when the leader stops", async () => {
    const leader = await three();
    const [a] = others(leader);
    cluster.members.get(leader)!.consensus.transferLeadership(a!);
    await cluster.run(500);
    expect(cluster.leaders()).toEqual([a]);
    await cluster.during(cluster.replica(a!).stop());
    cluster.members.delete(a!);
    await cluster.run(500);
    expect(cluster.leaders()).toHaveLength(1);
  });

  describe("namespaces", () => {
    const putOf = (key: string, lease = "0") =>
      ({ kind: "put", key: ascii(key), value: ascii("v"), lease, prevKv: false, ignoreValue: false, ignoreLease: false }) as const;
    const put = (id: string, name: string, key: string, lease?: string) =>
      cluster.during(cluster.replica(id).namespace(name).propose(putOf(key, lease)));
    const found = (id: string, name: string, key: string) =>
      cluster
        .replica(id)
        .namespace(name)
        .store.range({ ...RANGE, key: ascii(key) }).kvs[0]?.modRevision;

    async function serving(): Promise<string> {
      cluster = new Cluster();
      cluster.publish = true;
      cluster.servesNamespaces = true;
      for (const id of IDS) await cluster.start(id);
      return cluster.untilLeader();
    }

    test("have keys, revisions and leases of their own, on every member", async () => {
      const leader = await serving();
      await cluster.run(12_000); // until all members have been running for a while
      const [follower] = others(leader) as [string];
      for (const [name, ttlSeconds] of [
        ["a", 5],
        ["b", 500],
      ] as const) {
        await cluster.during(cluster.replica(follower).namespace(name).propose({ kind: "leaseGrant", id: "7", ttlSeconds }));
        expect(await put(follower, name, "k", "7")).toMatchObject({ revision: 2 });
      }
      expect(await put(leader, "a", "other")).toMatchObject({ revision: 3 });
      expect(await cluster.during(cluster.replica(follower).namespace("b").keepAlive("7"))).toBe(500);
      await expect(cluster.during(cluster.replica(follower).keepAlive("7"))).rejects.toMatchObject({ reason: "leaseNotFound" });
      await cluster.run(8_000);
      for (const id of IDS) {
        expect([found(id, "a", "k"), found(id, "a", "other"), found(id, "b", "k"), found(id, "c", "k")]).toEqual([
          undefined,
          3,
          2,
          undefined,
        ]);
        expect(cluster.replica(id).store).toMatchObject({ revision: 1 });
        expect(
          cluster
            .replica(id)
            .namespaces()
            .map(({ name }) => name),
        ).toEqual(["a", "b"]);
      }
      expect(new Set(IDS.map((id) => cluster.replica(id).store.hash())).size).toBe(1);
    });

    test("are in snapshots, and their leases survive a leader change", async () => {
      const leader = await serving();
      cluster.snapshotEntries = 50;
      const [late, next] = others(leader) as [string, string];
      await cluster.run(12_000);
      await cluster.during(cluster.replica(leader).namespace("a").propose({ kind: "leaseGrant", id: "7", ttlSeconds: 30 }));
      await put(leader, "a", "leased", "7");
      for (const id of IDS) {
        await cluster.kill(id);
        cluster.network.heal();
        await cluster.start(id);
        await cluster.untilLeader();
      }
      await cluster.kill(late);
      for (let n = 0; n < 120; n++) await put(next, "a", `k${n}`);
      await cluster.run(1_000);
      cluster.network.heal();
      await cluster.start(late);
      await cluster.run(10_000);
      expect([found(late, "a", "k119"), found(late, "a", "leased")]).toEqual([122, 2]);
      await cluster.run(40_000);
      expect(IDS.map((id) => found(id, "a", "leased"))).toEqual([undefined, undefined, undefined]);
      expect(new Set(IDS.map((id) => cluster.replica(id).store.hash())).size).toBe(1);
    });
  });
});

test("the budget compacts nothing that a watch on a follower needs to resume, also under a new leader", async () => {
  const cluster = new Cluster();
  cluster.hasBudget = true;
  for (const id of IDS) await cluster.start(id);
  const leader = await cluster.untilLeader();
  const [follower, next] = IDS.filter((id) => id !== leader) as [string, string];
  const { store } = cluster.replica(follower).defaultKeyspace;
  const compactedAfter = async (minutes: number): Promise<number> => {
    for (let n = 0; n < minutes; n++) {
      cluster.clock.now += 60_000;
      await cluster.run(500);
    }
    return store.compactedRevision;
  };
  for (let n = 0; n < 20; n++) await cluster.put(leader, "k");
  // Replicating a history of this size would take many seconds.
  const bytes = 2 ** 27;
  for (const id of IDS) {
    const one = cluster.replica(id).defaultKeyspace.store;
    vi.spyOn(one, "sizeInUseBytes").mockReturnValue(bytes);
    vi.spyOn(one, "reclaimable").mockImplementation((_, { upTo }) => ({ revision: upTo, bytes }));
  }
  const watch = { resumeRevision: () => 9 };
  store.resumable.add(watch);
  expect(await compactedAfter(70)).toBe(8);
  cluster.members.get(leader)!.consensus.transferLeadership(next);
  await cluster.run(1_000);
  expect(await compactedAfter(15)).toBe(8);
  store.resumable.delete(watch);
  expect(await compactedAfter(3)).toBe(8);
  expect(await compactedAfter(10)).toBeGreaterThan(9);
});

describe("a shortage on some members", () => {
  const VALUE = "x".repeat(10_000);
  let cluster: Cluster;
  let [leader, b, c] = ["", "", ""];
  beforeEach(async () => {
    cluster = new Cluster();
    for (const id of IDS) await cluster.start(id);
    leader = await cluster.untilLeader();
    [b, c] = IDS.filter((id) => id !== leader) as [string, string];
    await cluster.put(leader, "first", VALUE);
  });
  afterEach(() => expect(cluster.failures).toEqual([]));

  const alarms = () => cluster.replica(cluster.leaders()[0]!).store.alarms();
  const isStalled = (id: string) => cluster.replica(id).status().isStalled;
  const setReserve = (id: string, reserve: "ok" | "low"): void => void (cluster.disks.get(id)!.reserve = reserve);
  /** As the memory guard does. @param part the fraction of the lowered quota that the data uses */
  const lowerQuota = (id: string, part: number): void => {
    cluster.replica(id).quotaBytes = Math.floor(cluster.replica(id).store.sizeInUseBytes() / part);
  };
  const expectAgreement = async (): Promise<void> => {
    await cluster.run(7_000);
    expect(IDS.map(isStalled)).toEqual([false, false, false]);
    expect(new Set(IDS.map((id) => cluster.replica(id).store.hash())).size).toBe(1);
  };

  test("a follower that is using up its reserve passes writes on, also while another member is down", async () => {
    setReserve(c, "low");
    await cluster.put(c, "k");
    await cluster.kill(b);
    await cluster.run(3_000);
    await cluster.put(c, "k");
    expect(alarms()).toEqual([]);
  });

  test.each([
    ["disk space", () => setReserve(leader, "low")],
    ["memory", () => lowerQuota(leader, 0.8)],
  ])("a leader that lacks %s hands over, and no write fails", async (_, begin) => {
    begin();
    for (let n = 0; n < 10; n++) {
      await cluster.put(leader, `k${n}`, VALUE);
      await cluster.run(TICK_MS);
    }
    const { term } = cluster.replica(b);
    await cluster.run(20_000);
    expect(cluster.leaders()).not.toContain(leader);
    expect([alarms(), cluster.replica(b).term]).toEqual([[], term]);
  });

  test("members with nearly equal memory do not pass leadership around", async () => {
    for (const id of IDS) lowerQuota(id, id === leader ? 0.8 : 0.7);
    const { term } = cluster.replica(leader);
    await cluster.run(20_000);
    expect(cluster.replica(leader).term).toBe(term);
  });

  test.each([
    ["a full disk", () => cluster.storages.get(c)!.stopWrites("full"), () => cluster.storages.get(c)!.resumeWrites()],
    ["a hanging disk", () => cluster.storages.get(c)!.stopWrites("hanging"), () => cluster.storages.get(c)!.resumeWrites()],
    ["no memory", () => lowerQuota(c, 1.1), () => void (cluster.replica(c).quotaBytes = 1e9)],
  ])("a follower with %s ends its watches, refuses requests, and returns by itself", async (_, begin, end) => {
    const ended: string[] = [];
    cluster.replica(c).onLeaderless(() => ended.push("v1"));
    cluster.replica(c).defaultKeyspace.onStalled(() => ended.push("etcd"));
    begin();
    await cluster.put(leader, "k", "1");
    await cluster.run(6_000);
    await cluster.put(leader, "k", "2");
    expect(ended.toSorted()).toEqual(["etcd", "v1"]);
    await expect(cluster.replica(c).readBarrier()).rejects.toMatchObject({ reason: "noLeader" });
    await expect(cluster.put(c, "k", "4")).rejects.toMatchObject({ reason: "noLeader", details: { isUnsent: true } });
    await cluster.put(b, "k", "3");
    expect(cluster.replica(c).store.revision).toBeLessThan(cluster.replica(leader).store.revision - 1);
    expect(alarms()).toEqual([]);
    end();
    await expectAgreement();
    expect(await cluster.get(c, "k")).toBe("3");
  });

  test("a follower whose disk is too full for the leader's snapshot is stalled, and tries again every few seconds", async () => {
    await cluster.kill(c);
    await cluster.run(3_000);
    const put = { kind: "txn", ...txnOf([], [putOp(ascii("k"), ascii(""))]) } as const;
    for (let n = 0; n < 6; n++)
      await cluster.during(Promise.all(Array.from({ length: 1_000 }, () => cluster.replica(leader).propose(put))));
    await cluster.during(cluster.replica(leader).takeSnapshot());
    await cluster.start(c);
    const storage = cluster.storages.get(c)!;
    storage.fitsSnapshots = false;
    cluster.network.heal();
    await cluster.run(9_000);
    expect([isStalled(c), storage.snapshotAttempts]).toEqual([true, 2]);
    storage.fitsSnapshots = true;
    await expectAgreement();
  });

  test("two full followers stop new data until one of them has room, even if the other is down by then", async () => {
    cluster.storages.get(c)!.stopWrites("full");
    setReserve(b, "low");
    await cluster.run(500);
    for (const id of [leader, b]) await expect(cluster.put(id, "k")).rejects.toMatchObject({ reason: "noSpace" });
    await cluster.kill(c);
    await cluster.run(20_000);
    expect(alarms()).toEqual([{ memberId: leader, alarm: "nospace" }]);
    setReserve(b, "ok");
    await cluster.run(13_000);
    await cluster.put(b, "k");
  });

  test("the leader learns of a second full disk at once, before large writes can use up its reserve", async () => {
    cluster.storages.get(c)!.stopWrites("full");
    await cluster.run(3 * TICK_MS); // b has just asked c, and would not call anyone for almost a second
    setReserve(b, "low");
    await cluster.run(2 * TICK_MS);
    await expect(cluster.put(leader, "k")).rejects.toMatchObject({ reason: "noSpace" });
    await cluster.during(cluster.replica(leader).propose({ kind: "delete", ...oneKey(ascii("first")), prevKv: false }));
  });

  test("two followers without memory keep applying, and raise the alarm", async () => {
    for (const id of [b, c]) lowerQuota(id, 1.1);
    await cluster.run(4_000);
    await expect(cluster.put(leader, "k")).rejects.toMatchObject({ reason: "noSpace" });
    expect([b, c].map(isStalled)).toEqual([false, false]);
  });

  test.each([
    ["the quorum needs it", () => cluster.kill(b)],
    [
      "the data has become smaller",
      async () => {
        await cluster.during(cluster.replica(leader).propose({ kind: "delete", ...oneKey(ascii("first")), prevKv: false }));
        await cluster.during(cluster.replica(leader).propose({ kind: "compact", revision: cluster.replica(leader).store.revision }));
      },
    ],
  ])("a follower without memory applies writes again when %s", async (_, change) => {
    lowerQuota(c, 1.1);
    await cluster.run(1_000);
    expect(isStalled(c)).toBe(true);
    await change();
    await cluster.run(3_000);
    expect(isStalled(c)).toBe(false);
  });

  test("the alarm of a member ends when that member is removed", async () => {
    await cluster.during(cluster.replica(c).propose({ kind: "alarm", action: "activate", alarm: { memberId: c, alarm: "nospace" } }));
    await cluster.run(3_000);
    expect(alarms()).toHaveLength(1);
    await cluster.kill(c);
    await cluster.during(cluster.members.get(leader)!.consensus.changeMembership({ remove: [c] }));
    await cluster.run(2_000);
    expect(alarms()).toEqual([]);
  });
});
