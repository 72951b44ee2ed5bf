/**
 * In-memory clusters whose members have wrong clocks, restart, and lose their leaders. Whatever the wall clocks do, no lease may expire
 * before the time confirmed to its holder, and times of day must follow the majority of the clocks.
 */
import { afterEach, describe, expect, test } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, type MemoryTransport } from "../../support/members/memory-transport.ts";
import { EMPTY, ascii } from "../../../core/bytes/bytes.ts";
import type { CommandBody } from "../../../core/store/command.ts";
import { ONE_COMMAND } from "../../../core/store/sessions.ts";
import { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { Replica } from "../../../core/replica/replica.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const TICK_MS = SECOND;
const NOON = Date.UTC(2026, 5, 1, 12);

async function settle(): Promise<void> {
  for (let microtask = 0; microtask < 60; microtask++) await Promise.resolve();
}

interface Running {
  readonly replica: Replica;
  readonly consensus: RaftConsensus;
  readonly transport: MemoryTransport;
}

class Machines {
  /** Time that has really passed. */
  now = 0;
  /** How wrong the clock of each machine is. */
  readonly wrong = new Map<string, number>();
  readonly ids: readonly string[];
  readonly #network = new MemoryNetwork();
  readonly #disks = new Map<string, MemoryLogDisk>();
  readonly #running = new Map<string, Running>();
  readonly #failures: string[] = [];
  /** What the members log about clocks. */
  readonly said: string[] = [];

  constructor(count: number) {
    this.ids = Array.from({ length: count }, (_, n) => String(n + 1));
  }

  /** @param wrongMs how wrong the clock is from now on */
  async start(id: string, wrongMs = this.wrong.get(id) ?? 0): Promise<void> {
    this.wrong.set(id, wrongMs);
    const disk = this.#disks.get(id) ?? new MemoryLogDisk();
    this.#disks.set(id, disk);
    const booted = this.now - 7 * SECOND;
    const meta = (one: string) => ({ name: `m${one}`, peerUrls: [`http://${one}:1`], clientUrls: [] });
    const transport = this.#network.transport(id);
    const consensus = new RaftConsensus({
      storage: new MemoryLogStorage(disk),
      transport,
      begin: async () => ({
        identity: { clusterId: "77", memberId: id, diskId: `9${id}` },
        founding: this.ids.map((one) => ({ id: one, meta: meta(one) })),
        joinIndex: 0,
        bootstrapPeers: [],
      }),
      seed: Number(id) + this.now,
      onNotice: () => {},
    });
    const replica = new Replica({
      consensus,
      clock: { wallMs: () => NOON + this.now + this.wrong.get(id)!, monotonicMs: () => this.now - booted },
      randomBytes: (count) => new Uint8Array(count).fill(7),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: 20,
      quotaBytes: 1e9,
      autoCompaction: { mode: "off" },
      strictReconfigCheck: true,
      attributes: () => null,
      onRemoved: () => {},
      onFailed: (error) => this.#failures.push(`${id}: ${error.message}`),
      onNotice: (level, message) => void (message.includes("clock") && this.said.push(`${id} ${level}: ${message}`)),
      diskBytes: () => 0,
      logReserve: () => "ok",
    });
    await replica.start();
    this.#running.set(id, { replica, consensus, transport });
  }

  /** Like kill -9. */
  kill(id: string): void {
    this.#network.detach(id, this.#running.get(id)!.transport);
    this.#running.delete(id);
    this.#disks.get(id)!.crash();
  }

  /** Lets time pass, a tick at a time, until all of it is over or the condition holds. */
  async pass(ms: number, isOver = (): boolean => false): Promise<void> {
    for (const end = this.now + ms; this.now < end && !isOver();) {
      this.now += TICK_MS;
      for (const { replica } of this.#running.values()) replica.tick();
      await settle();
    }
    expect(this.#failures).toEqual([]);
  }

  /** The leader; runs the clock until all running members agree on one. */
  async leader(): Promise<{ readonly id: string; readonly replica: Replica }> {
    const agreed = (): string | undefined => {
      const known = [...this.#running.values()].map(({ consensus }) => consensus.status().leader);
      const id = known[0];
      return id !== null && id !== undefined && this.#running.has(id) && known.every((one) => one === id) ? id : undefined;
    };
    await this.pass(5 * MINUTE, () => agreed() !== undefined);
    const id = agreed()!;
    return { id, replica: this.#running.get(id)!.replica };
  }

  async during<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const done = (): void => void (isDone = true);
    promise.then(done, done);
    await settle();
    await this.pass(MINUTE, () => isDone);
    return promise;
  }

  replica(id: string): Replica {
    return this.#running.get(id)!.replica;
  }

  /** How far the time of a member is from the real one. */
  errorMs(id: string): number {
    return Math.abs(this.replica(id).time() - NOON - this.now);
  }

  async propose(body: CommandBody, key?: string): Promise<number> {
    const { replica } = await this.leader();
    const session = key === undefined ? undefined : { session: { client: ONE_COMMAND + key, sequence: 5 } };
    const { enabled, revision } = replica.store.auth;
    return (await this.during(replica.propose(body, { ...session, ...(enabled && { auth: { user: "root", revision } }) }))).revision;
  }

  async put(key: string, { once }: { readonly once?: string } = {}): Promise<number> {
    const put = { key: ascii(key), value: EMPTY, lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false };
    return this.propose({ kind: "put", ...put }, once);
  }

  async putV2(path: string, ttlSeconds: number): Promise<void> {
    const conditions = { prevExist: null, prevValue: null, prevIndex: null };
    const node = { path: ascii(path), value: ascii("v"), ttlSeconds, dir: false, recursive: false, refresh: false };
    await this.propose({ kind: "v2", method: "put", ...node, ...conditions });
  }

  async has(path: string): Promise<boolean> {
    return (await this.leader()).replica.store.v2.node(ascii(path)) !== undefined;
  }

  /** Kills all members and starts them again. @param wrongMs how wrong all clocks are then */
  async restart(wrongMs: number, outageMs = 0): Promise<void> {
    for (const id of this.ids) this.kill(id);
    this.now += outageMs;
    for (const id of this.ids) await this.start(id, wrongMs);
    await this.leader();
  }
}

let machines: Machines;
afterEach(() => void (machines = undefined!));

async function cluster(count: number, wrongMs = 0): Promise<Machines> {
  machines = new Machines(count);
  for (const id of machines.ids) await machines.start(id, wrongMs);
  await machines.leader();
  return machines;
}

describe.each([1, 3])("%i members", (count) => {
  test.each([
    ["ahead", DAY],
    ["behind", -DAY],
  ])("a restart with clocks that are a day %s expires no TTL and no lease", async (_, wrong) => {
    const one = await cluster(count);
    await one.putV2("/hour", 3_600);
    await one.propose({ kind: "leaseGrant", id: "9", ttlSeconds: 3_600 });
    for (const wrongMs of [wrong, 0, wrong]) {
      for (const id of one.ids) await one.during(one.replica(id).takeSnapshot());
      await one.restart(wrongMs);
      await one.put("other");
      await one.pass(10 * MINUTE);
    }
    expect([await one.has("/hour"), (await one.leader()).replica.store.lease("9") !== undefined]).toEqual([true, true]);
    // Each change of leader may add six minutes to a lease.
    await one.pass(HOUR);
    expect([await one.has("/hour"), (await one.leader()).replica.store.lease("9") !== undefined]).toEqual([false, false]);
  });

  test.each([
    ["twice an hour ahead", HOUR, false],
    ["twice an hour behind", -HOUR, false],
    ["a year ahead until a restart", 365 * DAY, true],
    ["a year behind until a restart", -365 * DAY, true],
  ])("after clocks that were %s, the time and the dates of changes are right within a minute", async (_, wrongMs, restarts) => {
    const one = await cluster(count);
    const written: [revision: number, atMs: number][] = [];
    for (let round = 0; round < (restarts ? 1 : 2); round++) {
      written.push([await one.put("before"), NOON + one.now]);
      for (const ms of [wrongMs, 0]) {
        if (restarts) await one.restart(ms);
        else for (const id of one.ids) one.wrong.set(id, ms);
        await one.pass(50 * SECOND);
        await one.put("k");
      }
      for (const id of one.ids) expect(one.errorMs(id)).toBeLessThan(2 * SECOND);
    }
    await one.restart(0, 10 * MINUTE);
    await one.pass(5 * MINUTE);
    written.push([await one.put("after"), NOON + one.now]);
    await one.pass(5 * SECOND);
    for (const { store } of one.ids.map((id) => one.replica(id))) {
      for (const [revision, atMs] of written) {
        // Timestamps run a tenth slower while the clock is behind.
        expect(Math.abs(store.origin(revision).time - atMs)).toBeLessThan(wrongMs > 0 ? 2 * SECOND : 15 * SECOND);
      }
      const times = Array.from({ length: store.revision - 1 }, (_, at) => store.origin(at + 2).time);
      expect(times).toEqual(times.toSorted((a, b) => a - b));
    }
  });

  test("an outage that is as long as an earlier correction changes no date", async () => {
    const one = await cluster(count, HOUR);
    await one.put("k");
    for (const id of one.ids) one.wrong.set(id, 0);
    await one.pass(MINUTE);
    const [revision, atMs] = [await one.put("good"), NOON + one.now];
    await one.restart(0, HOUR);
    await one.put("after");
    await one.pass(5 * SECOND);
    expect(Math.abs((await one.leader()).replica.store.origin(revision).time - atMs)).toBeLessThan(2 * SECOND);
  });

  test("after a correction, an outage counts towards durations", async () => {
    const one = await cluster(count, HOUR);
    await one.put("k");
    for (const id of one.ids) one.wrong.set(id, 0);
    await one.pass(MINUTE);
    const before = await one.put("before");
    await one.restart(0, 10 * MINUTE);
    await one.put("after");
    const { store } = (await one.leader()).replica;
    expect(store.clockMs - store.timestampOf(before)).toBeGreaterThan(8 * MINUTE);
  });

  test("a clock that was a year ahead at bootstrap is corrected, also with authentication, and sessions still end", async () => {
    const one = await cluster(count, 365 * DAY);
    const first = await one.put("once", { once: "a" });
    await one.propose({ kind: "auth", change: { op: "userAdd", name: "root", hash: null } });
    await one.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: "root" } });
    await one.propose({ kind: "auth", change: { op: "enable" } });
    for (const id of one.ids) one.wrong.set(id, 0);
    await one.pass(MINUTE);
    const { id, replica } = await one.leader();
    expect(one.said).toContain(`${id} warn: the clock of the cluster was set back by 365 days`);
    expect(NOON + one.now - replica.store.origin(first).time).toBeGreaterThan(0);
    expect(await one.put("once", { once: "a" })).toBe(first);
    await one.pass(70 * MINUTE);
    await one.put("other", { once: "b" });
    expect(await one.put("once", { once: "a" })).toBeGreaterThan(first);
  });

  test.each([8 * SECOND, DAY])("after outages of %i ms, a change has the time at which it was made", async (outageMs) => {
    const one = await cluster(count);
    for (const once of ["a", "b"]) {
      await one.put("k", { once });
      await one.restart(0, outageMs);
      const revision = await one.put("after");
      const { replica } = await one.leader();
      expect(Math.abs(replica.store.origin(revision).time - NOON - one.now)).toBeLessThan(2 * SECOND);
    }
  });

  test("a session outlasts restarts for an hour, even with clocks that are behind", async () => {
    const one = await cluster(count);
    const first = await one.put("once", { once: "a" });
    for (const wrongMs of [0, -DAY, 0]) {
      await one.restart(wrongMs, 10 * MINUTE);
      await one.put("other", { once: String(one.now) });
      expect(await one.put("once", { once: "a" })).toBe(first);
    }
  });

  test("the time follows the wall clock immediately, and no TTL expires early", async () => {
    const one = await cluster(count);
    await one.putV2("/hour", 3_600);
    await one.restart(DAY);
    expect((await one.leader()).replica.time()).toBeGreaterThanOrEqual(NOON + DAY);
    await one.put("k");
    await one.restart(0);
    await one.pass(50 * MINUTE);
    expect(await one.has("/hour")).toBe(true);
    await one.pass(25 * MINUTE);
    expect(await one.has("/hour")).toBe(false);
  });
});

describe("one of three members has a wrong clock", () => {
  test("it uses the time of the leader, and continues it when it leads", async () => {
    const one = await cluster(3);
    const { id } = await one.leader();
    const odd = one.ids.find((other) => other !== id)!;
    one.kill(odd);
    await one.start(odd, DAY);
    await one.leader();
    await one.pass(15 * SECOND);
    const isRight = (): boolean => Math.abs(one.replica(odd).time() - NOON - one.now) < 3 * SECOND;
    expect(isRight()).toBe(true);
    expect(one.said).toEqual([expect.stringContaining(`${odd} warn: the clock of this machine is 24 hours ahead of that of the cluster`)]);
    await one.during(one.replica(id).reconfigure({ op: "moveLeader", id: odd }));
    expect((await one.leader()).id).toBe(odd);
    for (let second = 0; second < 60; second++) {
      await one.pass(SECOND);
      expect(isRight()).toBe(true);
    }
  });

  test.each(["1", "2", "3"])("if all start together, no read or write uses the clock of member %s, which is ahead", async (odd) => {
    const one = await cluster(3);
    await one.put("k");
    for (const id of one.ids) one.kill(id);
    one.now += 10 * MINUTE;
    for (const id of one.ids) await one.start(id, id === odd ? DAY : 0);
    await one.leader();
    const errors = one.ids.map(async (id) => (await one.replica(id).readBarrier(), one.errorMs(id)));
    const revision = await one.put("after");
    expect(Math.max(...(await one.during(Promise.all(errors))))).toBeLessThan(3 * SECOND);
    expect(Math.abs((await one.leader()).replica.store.timestampOf(revision) - NOON - one.now)).toBeLessThan(5 * SECOND);
  });

  test.each([HOUR, -HOUR])("a step of %i ms on the leader alone changes nothing", async (wrongMs) => {
    const one = await cluster(3);
    await one.pass(MINUTE);
    const { id, replica } = await one.leader();
    one.wrong.set(id, wrongMs);
    await one.pass(MINUTE);
    expect([one.errorMs(id) < 2 * SECOND, replica.store.revision]).toEqual([true, 1]);
    one.wrong.set(id, 0);
    await one.pass(SECOND);
    expect(one.said.at(-1)).toBe(`${id} info: the clock of this machine and that of the cluster agree again`);
  });

  test("a new leader corrects the time of a majority that was wrong, although its own clock has never moved", async () => {
    const one = await cluster(3);
    const { id } = await one.leader();
    const [other, right] = one.ids.filter((each) => each !== id) as [string, string];
    for (const each of [id, other]) one.wrong.set(each, HOUR);
    await one.pass(MINUTE);
    await one.put("k");
    await one.during(one.replica(id).reconfigure({ op: "moveLeader", id: right }));
    one.wrong.set(other, 0);
    await one.pass(MINUTE);
    for (const each of one.ids) expect(one.errorMs(each)).toBeLessThan(2 * SECOND);
  });
});
