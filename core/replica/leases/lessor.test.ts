/** The lessor over an in-memory log. Each test decides when an entry is applied and which leader comes next. */
import { describe, expect, test } from "vitest";
import { gate } from "../../../test/support/time/gate.ts";
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import type { Command, CommandBody, StoreCommand } from "../../store/command.ts";
import { SHARED_LEASES_RESERVE } from "../../store/lease/lease-capacity.ts";
import { SHARED_LEASES_FROM, isSharedLease } from "../../store/lease/shared-lease-ids.ts";
import { StateMachine } from "../../store/state-machine.ts";
import { LeaseClock } from "./lease-clock.ts";
import { LeaseLimit } from "./lease-limit.ts";
import { Lessor } from "./lessor.ts";
import { LEASE_CHECKPOINT_BATCH, LEASE_SCAN_BATCH } from "../limits.ts";

const TTL = 900;
const MINUTE = 60_000;

async function settle(): Promise<void> {
  for (let step = 0; step < 30; step++) await Promise.resolve();
}

/** What all leaders share: time, and the log. */
class World {
  leasesMax = Infinity;
  random = [1, 1, 1, 1, 1, 1, 1, 1];
  now = 5_000_000;
  term = 1;
  readonly log: { readonly command: Command; readonly term: number }[] = [];
  leader = new Leader(this);
  pause = (): Promise<void> => Promise.resolve();

  /** The leader is lost. The next one has the whole log, but has only applied `applied` entries when it takes over. */
  replaceLeader(applied = this.log.length): Leader {
    this.term++;
    return (this.leader = new Leader(this, applied));
  }

  /** Runs the leader for some time, a second at a time, and applies what it proposes. */
  async run(ms: number, beforeEach: () => void = () => {}): Promise<void> {
    for (const end = this.now + ms; this.now < end;) {
      this.now += 1_000;
      beforeEach();
      this.leader.lessor.lead(this.term, this.now, 1_000);
      await this.leader.apply();
    }
  }

  /** How long a lease still lives, in seconds. */
  async lifeOf(id: string): Promise<number> {
    const since = this.now;
    while (this.leader.state.lease(id) !== undefined) await this.run(1_000);
    return (this.now - since) / 1_000;
  }
}

class Leader {
  readonly state = new StateMachine({ quotaBytes: 1e9 });
  readonly lessor: Lessor;
  readonly #world: World;
  readonly #term: number;
  readonly #waiting = new Map<number, () => void>();
  /** Refuses proposals, as when too many entries are uncommitted. */
  isBusy = false;
  #barriers: { readonly index: number; readonly resolve: () => void }[] = [];

  constructor(world: World, applied = 0) {
    this.#world = world;
    this.#term = world.term;
    const inherited = world.log.length;
    this.lessor = new Lessor({
      table: this.state.leaseTable,
      v2: this.state.v2,
      head: (key) => this.state.state.versions.head(key),
      limits: [
        new LeaseLimit({
          owner: "the cluster",
          max: () => world.leasesMax,
          stores: () => [this.state],
          appliedIndex: () => this.state.appliedIndex,
          leaderTerm: () => world.term,
        }),
      ],
      deadlines: new LeaseClock(),
      clock: { wallMs: () => world.now, monotonicMs: () => world.now },
      randomBytes: () => Uint8Array.from(world.random),
      leaderTerm: () => (world.term === this.#term ? this.#term : null),
      propose: (body) => this.propose(body),
      // Waits for entries of earlier terms, but not for this leader's uncommitted ones.
      readBarrier: () =>
        new Promise((resolve) => void this.#barriers.push({ index: Math.max(inherited, this.state.appliedIndex), resolve })),
      callLeader: (_request, here) => here(),
      pause: () => world.pause(),
      background: (_what, job) => void job().catch(() => {}), // the member logs it
      stats: { leasesExpired: 0, leasesGranted: 0, leasesRevoked: 0, leasesRenewed: 0, leasesRefused: 0 },
      onNotice: () => {},
    });
    this.#advance(applied);
    this.lessor.leadershipChanged();
  }

  propose(body: CommandBody): Promise<unknown> {
    if (this.isBusy) return Promise.reject(new Error("too many requests"));
    this.#world.log.push({ command: { ...body, time: this.#world.now }, term: this.#term });
    return new Promise<void>((resolve) => this.#waiting.set(this.#world.log.length, resolve));
  }

  #advance(to: number): void {
    for (let index = this.state.appliedIndex + 1; index <= to; index++) {
      const { command, term } = this.#world.log[index - 1]!;
      this.state.apply(command, { index, term });
      this.#waiting.get(index)?.();
    }
    const done = this.#barriers.filter(({ index }) => index <= to);
    this.#barriers = this.#barriers.filter(({ index }) => index > to);
    for (const { resolve } of done) resolve();
  }

  /** Applies entries, and all that is proposed because of them. @param upTo number of entries; default: all */
  async apply(upTo = Infinity): Promise<void> {
    await settle();
    do {
      this.#advance(Math.min(upTo, this.#world.log.length));
      await settle();
    } while (upTo === Infinity && (this.state.appliedIndex < this.#world.log.length || this.#barriers.length > 0));
  }

  async renew(id: string): Promise<void> {
    const renewed = this.lessor.keepAlive(id);
    await this.apply();
    expect(await renewed).toBe(TTL);
  }
}

async function withLease(): Promise<World> {
  const world = new World();
  void world.leader.propose({ kind: "leaseGrant", id: "9", ttlSeconds: TTL });
  await world.leader.apply();
  return world;
}

describe("Lessor", () => {
  test("a confirmed renewal holds under the next leader, even if that one has not applied it yet when it takes over", async () => {
    const world = await withLease();
    await world.run(14 * MINUTE);
    const before = world.log.length;
    await world.leader.renew("9");
    expect(world.log.length).toBe(before + 1);
    const next = world.replaceLeader(before);
    for (let late = 0; late < 5 * 60; late++) {
      world.now += 1_000;
      next.lessor.lead(world.term, world.now, 1_000);
      await next.apply(before);
    }
    await next.apply();
    expect(await world.lifeOf("9")).toBeGreaterThanOrEqual(TTL - 1);
  });

  test("a checkpoint that is under way during a renewal does not shorten the lease for the next leader", async () => {
    const world = await withLease();
    await world.run(5 * MINUTE);
    const before = world.log.length;
    while (world.log.length === before) {
      world.now += 1_000;
      world.leader.lessor.lead(world.term, world.now, 1_000);
    }
    const renewed = world.leader.lessor.keepAlive("9");
    await world.leader.apply(before); // the leader still leads, but the checkpoint is not committed yet
    await world.leader.apply();
    expect(await renewed).toBe(TTL);
    world.replaceLeader();
    expect(await world.lifeOf("9")).toBeGreaterThanOrEqual(TTL);
  });

  test("a checkpoint that follows while a renewal removes the last one does not shorten the lease either", async () => {
    const world = await withLease();
    await world.run(6 * MINUTE);
    expect(world.leader.state.leaseTable.get("9")?.remainingMs).not.toBeNull();
    const renewed = world.leader.lessor.keepAlive("9");
    const before = world.log.length;
    await world.leader.apply(before);
    expect(world.log.length).toBe(before + 1); // removes the checkpoint, and is not applied yet
    for (; world.log.length === before + 1; world.now += 1_000) world.leader.lessor.lead(world.term, world.now, 1_000);
    await world.leader.apply();
    expect(await renewed).toBe(TTL);
    world.replaceLeader();
    expect(await world.lifeOf("9")).toBeGreaterThanOrEqual(TTL);
  });

  test("a lease that is being revoked cannot be renewed any more", async () => {
    const world = new World();
    void world.leader.propose({ kind: "leaseGrant", id: "9", ttlSeconds: 60 });
    await world.leader.apply();
    await world.run(59_000);
    while (world.log.length === 1) {
      world.now += 1_000;
      world.leader.lessor.lead(world.term, world.now, 1_000);
    }
    const renewed = world.leader.lessor.keepAlive("9").catch((error: Error) => error.message);
    await world.leader.apply(1); // the revocation is not committed yet
    expect(await renewed).toBe("etcdserver: requested lease not found");
    await world.leader.apply();
    expect(world.leader.state.lease("9")).toBeUndefined();
  });

  test("an expired lease is revoked soon after the first proposal failed", async () => {
    const world = await withLease();
    world.leader.isBusy = true;
    await world.run(TTL * 1_000 + 10_000);
    expect(world.leader.state.lease("9")).toBeDefined();
    world.leader.isBusy = false;
    await world.run(2_000);
    expect(world.leader.state.lease("9")).toBeUndefined();
  });

  test("a lease that is not renewed expires at most six minutes late for each change of leader", async () => {
    const world = await withLease();
    for (let changes = 0; changes < 2; changes++) {
      await world.run(7 * MINUTE - 1_000);
      world.replaceLeader();
    }
    expect((world.now - 5_000_000) / 1_000 + (await world.lifeOf("9"))).toBeLessThanOrEqual(TTL + 2 * 6 * 60 + 2);
  });

  test("a lease that is renewed every five minutes costs no entry of the log", async () => {
    const world = await withLease();
    for (let renewals = 0; renewals < 12; renewals++) {
      await world.run(5 * MINUTE - 1_000);
      await world.leader.renew("9");
    }
    expect(world.log.length).toBe(1);
  });

  test("renewals at the same time remove their checkpoints together", async () => {
    const world = new World();
    const ids = Array.from({ length: LEASE_CHECKPOINT_BATCH }, (_, n) => String(n + 1));
    for (const id of ids) void world.leader.propose({ kind: "leaseGrant", id, ttlSeconds: TTL });
    await world.leader.apply();
    await world.run(6 * MINUTE);
    const before = world.log.length;
    expect(before).toBe(ids.length + 1);
    const renewed = Promise.all(ids.map((id) => world.leader.lessor.keepAlive(id)));
    await world.leader.apply();
    expect(new Set(await renewed)).toEqual(new Set([TTL]));
    expect(world.log.length).toBeLessThanOrEqual(before + 2);
    expect(ids.filter((id) => world.leader.state.leaseTable.get(id)?.remainingMs !== null)).toEqual([]);
  });

  test("many leases are checkpointed in batches", async () => {
    const world = new World();
    const count = 2 * LEASE_SCAN_BATCH + 1;
    for (let id = 1; id <= count; id++) void world.leader.propose({ kind: "leaseGrant", id: String(id), ttlSeconds: TTL });
    await world.leader.apply();
    world.leader.lessor.lead(world.term, world.now, 1_000); // catches up with earlier terms
    await world.leader.apply();
    world.now += 6 * MINUTE;
    const parts: number[] = [];
    for (let calls = 0; calls < 4; calls++) {
      const before = world.log.length;
      world.leader.lessor.lead(world.term, world.now, 100);
      const commands = world.log.slice(before).map(({ command }) => command);
      parts.push(commands.reduce((sum, one) => sum + (one.kind === "leaseCheckpoint" ? one.remainingMs.length : 0), 0));
    }
    expect(parts).toEqual([LEASE_SCAN_BATCH, LEASE_SCAN_BATCH, 1, 0]);
  });

  test("a new leader starts many leases in batches, and meanwhile they can be renewed and revoked", async () => {
    const world = new World();
    const count = 2 * LEASE_SCAN_BATCH + 1;
    for (let id = 1; id <= count; id++) void world.leader.propose({ kind: "leaseGrant", id: String(id), ttlSeconds: TTL });
    await world.leader.apply();
    const pauses: (() => void)[] = [];
    world.pause = () => new Promise((resolve) => pauses.push(resolve));
    const next = world.replaceLeader();
    await world.run(1_000);
    expect(pauses).toHaveLength(1);
    await next.renew(String(count));
    void next.propose({ kind: "leaseRevoke", id: String(count - 1), term: 0 });
    await next.apply();
    for (const nth of [0, 1]) {
      pauses[nth]!();
      await world.run(1_000);
    }
    expect(pauses).toHaveLength(2);
    await world.run((TTL - 10) * 1_000);
    expect(next.state.leaseCount()).toBe(count - 1);
    await world.run(30_000);
    expect(next.state.leaseCount()).toBe(0);
  });

  test("a queued expiry does not revoke a lease that was granted again meanwhile", async () => {
    const world = await withLease();
    const { leader } = world;
    const step = gate();
    const propose = leader.propose.bind(leader);
    leader.propose = async (body) => (await step.promise, leader.lessor.admit(body as StoreCommand), propose(body));
    await world.run((TTL + 2) * 1_000);
    void propose({ kind: "leaseRevoke", id: "9", term: 0 });
    void propose({ kind: "leaseGrant", id: "9", ttlSeconds: 60 });
    await leader.apply();
    step.resolve();
    expect(await world.lifeOf("9")).toBe(60);
  });

  test("the deadlines of a deleted directory are forgotten in slices, but not that of a lease that is granted again", async () => {
    const world = new World();
    const { leader } = world;
    await world.run(1_000);
    const node = {
      kind: "v2",
      value: EMPTY,
      dir: false,
      recursive: true,
      refresh: false,
      prevValue: null,
      prevIndex: null,
      prevExist: null,
    } as const;
    for (let n = 0; n < LEASE_SCAN_BATCH + 10; n++) void leader.propose({ ...node, method: "put", path: ascii(`/d/${n}`), ttlSeconds: 30 });
    await leader.apply();
    const { id } = leader.state.leaseTable.all().at(-1)!;
    const pause = gate();
    world.pause = () => pause.promise;
    void leader.propose({ ...node, method: "delete", path: ascii("/d"), ttlSeconds: null });
    void leader.propose({ kind: "leaseGrant", id, ttlSeconds: 60 });
    await leader.apply();
    expect(leader.lessor.nextTickDueMs).toBe(world.now + 30_000);
    pause.resolve();
    await leader.apply();
    expect(leader.lessor.nextTickDueMs).toBe(world.now + 60_000);
  });

  test("the leader enforces the lease limit, except for shared leases and replaced v2 TTLs", async () => {
    const world = await withLease();
    const v2 = { kind: "v2", path: "/a" as Bytes, value: "" as Bytes, dir: false, recursive: false, refresh: false } as const;
    const conditions = { prevValue: null, prevIndex: null, prevExist: null };
    const node: StoreCommand = { ...v2, ...conditions, method: "put", ttlSeconds: 60 };
    const grantOf = (id: string): StoreCommand => ({ kind: "leaseGrant", id, ttlSeconds: 60 });
    const isAllowed = (command: StoreCommand): boolean => {
      try {
        new Leader(world, world.log.length).lessor.admit(command);
        return true;
      } catch (error) {
        expect(error).toMatchObject({ reason: "tooManyLeases" });
        return false;
      }
    };
    world.leasesMax = 3;
    expect([isAllowed(grantOf("8")), isAllowed(node)]).toEqual([true, true]);
    world.leasesMax = 1;
    expect([isAllowed(grantOf("8")), isAllowed(node)]).toEqual([false, false]);
    expect([isAllowed(grantOf(String(SHARED_LEASES_FROM + 1n))), isAllowed({ ...node, ttlSeconds: null })]).toEqual([true, true]);
    world.leasesMax = 1 - SHARED_LEASES_RESERVE;
    expect(isAllowed(grantOf(String(SHARED_LEASES_FROM + 1n)))).toBe(false);
    world.leasesMax = 1;
    void world.leader.propose(node);
    await world.leader.apply();
    expect([isAllowed(node), isAllowed({ ...node, method: "post" }), isAllowed({ ...node, method: "delete" })]).toEqual([
      true,
      false,
      true,
    ]);
    const { lessor } = new Leader(world, world.log.length);
    world.term++; // another member decides
    expect(() => lessor.admit(grantOf("8"))).not.toThrow();
  });

  test("a lagging member knows a lease after requesting its remaining time", async () => {
    const state = new StateMachine({ quotaBytes: 1e9 });
    const lessor = new Lessor({
      table: state.leaseTable,
      v2: state.v2,
      head: (key) => state.state.versions.head(key),
      limits: [],
      deadlines: new LeaseClock(),
      clock: { wallMs: () => 0, monotonicMs: () => 0 },
      randomBytes: (count) => new Uint8Array(count),
      leaderTerm: () => null,
      propose: () => Promise.reject(new Error("this member does not lead")),
      readBarrier: async () => void state.apply({ kind: "leaseGrant", id: "9", ttlSeconds: TTL, time: 1 }, { index: 1, term: 1 }),
      callLeader: () => Promise.resolve(7),
      pause: () => Promise.resolve(),
      background: () => {},
      stats: { leasesExpired: 0, leasesGranted: 0, leasesRevoked: 0, leasesRenewed: 0, leasesRefused: 0 },
      onNotice: () => {},
    });
    expect([await lessor.remainingSeconds("9"), state.lease("9")?.ttlSeconds]).toEqual([7, TTL]);
  });
});

test.each([0x51, 0xd1])("a new id is never that of a shared lease (first byte %i)", (first) => {
  const world = new World();
  world.random = [first, 0x53, 1, 2, 3, 4, 5, 6];
  expect(isSharedLease(world.leader.lessor.newId())).toBe(false);
});
