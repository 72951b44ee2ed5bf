/** The contract of state storages. Each implementation's test file calls `stateStorageContract`. */
import { childrenOf } from "../members/v2-children.ts";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { writeEtcdSnapshot } from "../../../core/api/etcd-file/etcd-snapshot.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { Command, CommandBody, Result, Outcome } from "../../../core/store/command.ts";
import { SHARED_LEASES_FROM } from "../../../core/store/lease/shared-lease-ids.ts";
import { LEASE_TTL_SECONDS_MAX, MemoryLeaseTable } from "../../../core/store/lease/lease-table.ts";
import {
  MemorySessionTable,
  ONE_REQUEST,
  REQUESTS_MAX,
  REQUEST_MS_MAX,
  SESSIONS_MAX,
  SESSION_IDLE_MS_MAX,
} from "../../../core/store/sessions.ts";
import type { StateWriter } from "../../../core/store/snapshot/snapshot.ts";
import type { LeaseTable, SessionTable, StateStorage, SubjectList, SubjectRow } from "../../../core/store/state-storage-port.ts";
import { COUNTER_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { likelyCommand } from "../random/likely-command.ts";
import { RandomLog } from "../random/random-log.ts";
import { rangeOf } from "./version-store-port.ts";

/** A new, empty storage, and how to use it. */
export interface StorageUnderTest {
  readonly storage: StateStorage;
  /** Runs its argument as one transaction. If it throws, nothing is changed. Absent if the storage is not persistent. */
  readonly transaction?: (work: () => void) => void;
  /** Opens the same data again, as another process would. Absent if the storage is not persistent. */
  readonly reopen?: () => StateStorage;
  /** Does a step of background work that must not change the state, such as a migration. */
  readonly maintain?: (storage: StateStorage) => void;
  /** Makes the storage fail once, after so many accesses. Infinity: never. */
  readonly failAfter?: (accesses: number) => void;
  /** @param charsMax see SESSION_ALL_RESULTS_CHARS_MAX */
  readonly sessions: (charsMax?: number) => SessionTable;
}

const b = (text: string) => text as Bytes;
const QUOTA = { quotaBytes: 1e9 };
const atOnce = (work: () => void): void => work();

const user = fc.constantFrom("ann", "bob");
const auth = fc.oneof(
  user.map((name) => ({ op: "userAdd", name, hash: null }) as const),
  user.map((name) => ({ op: "userDelete", name }) as const),
  fc.constant({ op: "roleAdd", name: "r" } as const),
  user.map((name) => ({ op: "userGrant", name, role: "r" }) as const),
  fc.constant({ op: "roleGrant", name: "r", permission: { type: "readwrite", key: b("a"), end: b("\xff") } } as const),
);
const body = fc.oneof(
  { weight: 12, arbitrary: likelyCommand },
  { weight: 1, arbitrary: auth.map((change): CommandBody => ({ kind: "auth", change })) },
);
const session = fc.option(fc.record({ client: fc.constantFrom("c", "d"), sequence: fc.integer({ min: 1, max: 4 }) }), { nil: undefined });
const log = fc.array(fc.tuple(body, session), { minLength: 1, maxLength: 60 });
type Log = readonly (readonly [CommandBody, { client: string; sequence: number } | undefined])[];

/** Applies a log in transactions of `batch` commands. */
function run(state: StateMachine, commands: Log, transaction = atOnce, batch = 1): Outcome[] {
  const outcomes: Outcome[] = [];
  for (let at = 0; at < commands.length; at += batch) {
    state.within(transaction, () => {
      for (const [one, by] of commands.slice(at, at + batch)) {
        const { appliedIndex: n } = state;
        const author = n % 3 === 0 ? {} : { author: b(`user ${n % 5}`) };
        const command = { ...one, time: 1000 + n * 7, ...author, ...(by === undefined ? {} : { session: by }) } as Command;
        outcomes.push(state.apply(command, { index: state.appliedIndex + 1, term: 2 }));
      }
    });
    state.flush();
  }
  return outcomes;
}

function snapshotOf(state: StateMachine, write?: StateWriter): Uint8Array {
  const frozen = state.freeze({ clusterId: "7", index: state.appliedIndex, term: 2 });
  const chunks = [...frozen.chunks(write)];
  frozen.release();
  const whole = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

async function* inChunks(data: Uint8Array): AsyncIterable<Uint8Array> {
  for (let at = 0; at < data.length; at += 1000) yield data.subarray(at, at + 1000);
}

/** All parts of the state that must not depend on the storage. */
const look = (state: StateMachine) => ({
  numbers: [state.revision, state.compactedRevision, state.appliedIndex, state.clockMs, state.hash(), state.keyCount()],
  sizes: state.sizeInUseBytes(),
  leases: state.leaseIds().map((id) => state.lease(id)),
  alarms: state.alarms(),
  users: state.auth.userNames().map((name) => state.auth.user(name)),
  children: childrenOf(state.v2, b("/")),
  all: state.range(rangeOf("\0", "\0")),
  snapshot: snapshotOf(state),
  etcdSnapshot: snapshotOf(state, writeEtcdSnapshot),
});

const put = (key: string, value = "v") =>
  ({ kind: "put", key: b(key), value: b(value), lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false }) as const;

/** @param runs number of random logs */
export function stateStorageContract(name: string, setup: () => StorageUnderTest, runs = 150): void {
  describe(`state storage contract: ${name}`, () => {
    test("a random log gives the same results, hash and snapshot as in memory", () => {
      fc.assert(
        fc.property(log, fc.integer({ min: 1, max: 7 }), (commands, batch) => {
          const { storage, transaction } = setup();
          const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
          expect(run(state, commands, transaction, batch)).toEqual(run(model, commands));
          expect(look(state)).toEqual(look(model));
          state.check();
          while (!state.compactStep(3)) state.check();
          while (!model.compactStep(3));
          expect([state.sizeBytes(), look(state)]).toEqual([model.sizeBytes(), look(model)]);
          state.check();
        }),
        { numRuns: runs },
      );
    });

    test("a restored snapshot gives the same state as in memory, and so do later commands", async () => {
      await fc.assert(
        fc.asyncProperty(log, log, log, async (before, commands, after) => {
          const { storage, transaction } = setup();
          const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
          run(model, commands);
          // The restored snapshot must replace this data.
          if (transaction !== undefined && model.revision > 70) run(state, before, transaction);
          await state.restore(inChunks(snapshotOf(model)), transaction);
          expect(look(state)).toEqual(look(model));
          expect(run(state, after, transaction, 3)).toEqual(run(model, after));
          expect(look(state)).toEqual(look(model));
          state.check();
        }),
        { numRuns: Math.ceil(runs / 3) },
      );
    });

    test("raising the revision has the same effect as in memory", () => {
      const { storage, transaction } = setup();
      const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
      for (const one of [state, model]) {
        run(one, [[put("a"), undefined], [put("a"), undefined], [put("b"), undefined]], transaction); // prettier-ignore
        one.raiseRevision(1000, one === state ? transaction : undefined);
        run(one, [[put("a"), undefined]], one === state ? transaction : undefined); // prettier-ignore
      }
      expect(state.revision).toBe(1001);
      expect(look(state)).toEqual(look(model));
      state.check();
    });

    test("reclaimable() finds the oldest history that frees enough, and compaction there frees exactly that", () => {
      const { versions } = setup().storage;
      for (let revision = 2; revision <= 700; revision++) {
        versions.put(b("a"), b("x".repeat(100 - (revision % 2))), "0");
        versions.commit(null, 0);
      }
      const all = versions.reclaimable(Infinity, { after: -1, upTo: 700 });
      expect(all).toEqual({ revision: 700, bytes: versions.sizeInUseBytes() - 129 - 100 });
      const some = versions.reclaimable(100_000, { after: -1, upTo: 700 });
      expect(some.bytes).toBeGreaterThanOrEqual(100_000);
      expect(versions.reclaimable(some.bytes + 1, { after: -1, upTo: 700 }).revision).toBe(some.revision + 1);
      expect(versions.reclaimable(some.bytes, { after: -1, upTo: some.revision - 1 }).revision).toBe(some.revision - 1);
      expect(versions.reclaimable(1, { after: some.revision, upTo: 700 }).revision).toBe(some.revision + 1);
      const before = versions.sizeInUseBytes();
      versions.compact(some.revision);
      expect(before - versions.sizeInUseBytes()).toBe(some.bytes);
      expect(versions.reclaimable(Infinity, { after: -1, upTo: 700 }).bytes).toBe(all.bytes - some.bytes);
      versions.compact(700);
      expect(versions.reclaimable(1, { after: 700, upTo: 700 }).bytes).toBe(0);
    });

    test("subjects of rate limits are the same as in memory, also when frozen, after a restart and in a restored state", async () => {
      const { storage, transaction = atOnce, reopen, maintain } = setup();
      const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
      for (const one of [state, model]) run(one, [[{ kind: "rules", rules: COUNTER_STATE_VERSION }, undefined]], transaction);
      const random = new RandomLog(1, model);
      const sizes = new Set<number>();
      const frozen: [SubjectList, SubjectRow[]][] = [];
      for (let n = 0; n < 400 || model.counters.subjects.size === 0; n++) {
        const { command, ...position } = random.next();
        state.within(transaction, () => expect(state.apply(command, position)).toEqual(model.apply(command, position)));
        if (n > 200) maintain?.(storage);
        sizes.add(model.counters.subjects.size);
        if (n % 20 === 0) frozen.push([state.state.subjects.freeze(), [...model.state.subjects.rows()]]);
      }
      for (const [view, rows] of frozen) expect([...view.rows()]).toEqual(rows);
      const other = setup();
      const restored = new StateMachine({ ...QUOTA, storage: other.storage });
      await restored.restore(inChunks(snapshotOf(model)), other.transaction);
      const subjectsOf = (one: StateMachine) => (
        one.check(),
        [one.hash(), [...one.state.subjects.rows()], one.counters.subjectFrom(b("/"))]
      );
      const all = [state, restored, reopen === undefined ? state : new StateMachine({ ...QUOTA, storage: reopen() })];
      expect(all.map(subjectsOf)).toEqual(all.map(() => subjectsOf(model)));
      expect(sizes.size).toBeGreaterThan(3);
    });

    stored(setup, runs);
    leaseTable(() => setup().storage.leases);
    sessionTable((charsMax) => setup().sessions(charsMax));
  });
}

/** Tests of persistent storages. */
function stored(setup: () => StorageUnderTest, runs: number): void {
  const { transaction: stores } = setup();
  test.skipIf(stores === undefined)("a failed transaction leaves the state unchanged, and later commands work", () => {
    fc.assert(
      fc.property(log, log, log, (before, doomed, after) => {
        const { storage, transaction } = setup();
        const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
        run(state, before, transaction, 4);
        run(model, before);
        const failing = (work: () => void): void =>
          transaction!(() => {
            work();
            throw new Error("the disk is full");
          });
        const seen: unknown[] = [];
        const watcher = state.watch({
          ...rangeOf("\0", "\0"),
          startRevision: 0,
          noPut: false,
          noDelete: false,
          prevKv: true,
          onReady: () => {},
        });
        expect(() => run(state, doomed, failing, doomed.length)).toThrow("the disk is full");
        state.flush();
        expect(watcher.take(1e9)).toBeUndefined();
        expect(look(state)).toEqual(look(model));
        const { revision } = state;
        expect(run(state, after, transaction, 2)).toEqual(run(model, after));
        expect(look(state)).toEqual(look(model));
        state.check();
        if (state.compactedRevision > revision) return;
        for (let taken = watcher.take(1e9); taken !== undefined; taken = watcher.take(1e9)) {
          if (taken.kind === "events") seen.push(...taken.events.map(({ kv }) => kv.modRevision));
        }
        expect(new Set(seen).size).toBe(state.revision - revision);
      }),
      { numRuns: runs },
    );
  });

  test.skipIf(stores === undefined)(
    "any sequence of commands, failures, maintenance and restarts gives the same state as in memory",
    () => {
      const step = fc.record({
        commands: fc.array(fc.tuple(body, session), { minLength: 1, maxLength: 4 }),
        failsAfter: fc.option(fc.nat(12), { freq: 2, nil: Infinity }),
        afterwards: fc.constantFrom("nothing", "rollback", "restart", "free", "maintain", "maintain"),
      });
      fc.assert(
        fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), (steps) => {
          const { storage: first, transaction, reopen, maintain, failAfter } = setup();
          const model = new StateMachine(QUOTA);
          let [storage, state] = [first, new StateMachine({ ...QUOTA, storage: first })];
          /** Runs `work` again if the storage has failed. */
          const despiteFailure = <T>(accesses: number, work: () => T): T => {
            failAfter?.(accesses);
            try {
              return work();
            } catch (error) {
              if (!String(error).includes("disk is full")) throw error;
              return work();
            } finally {
              failAfter?.(Infinity);
            }
          };
          const rolledBack = (work: () => void): void =>
            transaction!(() => {
              work();
              throw new Error("rolled back");
            });
          for (const { commands, failsAfter, afterwards } of steps) {
            expect(despiteFailure(failsAfter, () => run(state, commands, transaction, commands.length))).toEqual(run(model, commands));
            if (afterwards === "rollback") expect(() => run(state, commands, rolledBack, commands.length)).toThrow("rolled back");
            if (afterwards === "restart") state = new StateMachine({ ...QUOTA, storage: (storage = reopen!()) });
            if (afterwards === "free") despiteFailure(failsAfter, () => state.compactStep(2));
            if (afterwards === "maintain") despiteFailure(failsAfter, () => maintain?.(storage));
            expect([state.hash(), state.range(rangeOf("\0", "\0"))]).toEqual([model.hash(), model.range(rangeOf("\0", "\0"))]);
          }
          state.check();
          expect(look(new StateMachine({ ...QUOTA, storage: reopen!() }))).toEqual(look(model));
        }),
        { numRuns: runs },
      );
    },
  );

  test.skipIf(stores === undefined)("stored data is found again after reopening", () => {
    fc.assert(
      fc.property(log, log, (commands, after) => {
        const { storage, transaction, reopen } = setup();
        const [state, model] = [new StateMachine({ ...QUOTA, storage }), new StateMachine(QUOTA)];
        run(state, commands, transaction, 3);
        run(model, commands);
        state.compactStep(2);
        const again = new StateMachine({ ...QUOTA, storage: reopen!() });
        expect(look(again)).toEqual(look(model));
        expect(run(again, after, transaction, 3)).toEqual(run(model, after));
        while (!again.compactStep(5));
        while (!model.compactStep(5));
        expect([again.sizeBytes(), look(again)]).toEqual([model.sizeBytes(), look(model)]);
        again.check();
      }),
      { numRuns: runs },
    );
  });
}

function leaseTable(setup: () => LeaseTable): void {
  const idsOf = (table: LeaseTable) => [...table.all()].map(({ id }) => id);

  test("the keys of a lease are unique and in byte order", () => {
    const table = setup();
    table.grant("1", 10, null);
    const look = () => [table.keys("1"), table.keyCount("1")];
    expect(look()).toEqual([[], 0]);
    table.attach("1", b("m"));
    table.attach("1", b("m"));
    expect(look()).toEqual([["m"], 1]);
    for (const key of ["z", "\xff", "a", "z"]) table.attach("1", b(key));
    expect(look()).toEqual([["a", "m", "z", "\xff"], 4]);
    expect([table.isAttached("1", b("a")), table.isAttached("1", b("b")), table.isAttached("2", b("a"))]).toEqual([true, false, false]);
    for (const key of ["z", "a", "nothing", "\xff"]) table.detach("1", b(key));
    expect(look()).toEqual([["m"], 1]);
    expect([table.detachAll("2"), table.detachAll("7")]).toEqual([[], []]);
    table.detach("1", b("other"));
    table.detach("1", b("m"));
    expect(look()).toEqual([[], 0]);
    expect([table.keys("2"), table.keyCount("2")]).toEqual([[], 0]);
  });

  test("leases are listed in the order in which they were granted, even after one was removed and granted again", () => {
    const table = setup();
    for (const id of ["5", "-1", "3"]) table.grant(id, 10, null);
    table.remove("5");
    table.grant("5", 10, null);
    expect(idsOf(table)).toEqual(["-1", "3", "5"]);
    expect(table.size).toBe(3);
    expect(() => table.grant("5", 10, null)).toThrow("lease already exists");
    expect(() => table.remove("9")).toThrow("requested lease not found");
    table.check();
  });

  test("shared leases are counted", () => {
    const table = setup();
    const [first, last] = [SHARED_LEASES_FROM, SHARED_LEASES_FROM + 2n ** 48n - 1n];
    for (const id of [first - 1n, first, last, last + 1n, last / 1_000n]) table.grant(`${id}`, 10, null);
    expect(table.countShared()).toBe(2);
    table.remove(`${first}`);
    expect(table.countShared()).toBe(1);
  });

  test("a lease keeps its 64-bit ID, its checkpoint and its v2 node", () => {
    const table = setup();
    const before = table.hash;
    for (const id of ["9223372036854775807", "-9223372036854775808"]) table.grant(id, 10, { path: b("/\xff"), expiresAt: 2 ** 52 });
    expect(table.get("9223372036854775807")).toMatchObject({ id: "9223372036854775807", v2: { path: "/\xff", expiresAt: 2 ** 52 } });
    expect(table.get("9223372036854775806")).toBeUndefined();
    expect([table.checkpoint("9223372036854775807", 1234), table.checkpoint("1", 1)]).toEqual([true, false]);
    expect(table.get("9223372036854775807")?.remainingMs).toBe(1234);
    table.checkpoint("9223372036854775807", 10_000);
    expect(table.get("9223372036854775807")?.remainingMs).toBeNull();
    for (const id of idsOf(table)) table.remove(id);
    expect(table.hash).toBe(before);
  });

  test("the maximum TTL is accepted, and one second more is refused", () => {
    const table = setup();
    expect(table.grant("1", LEASE_TTL_SECONDS_MAX, null)).toMatchObject({ ttlSeconds: 9_000_000_000, remainingMs: null, v2: null });
    expect(() => table.grant("2", LEASE_TTL_SECONDS_MAX + 1, null)).toThrow("too large lease TTL");
  });

  test("unusedId() depends only on the table and the seed", () => {
    const table = setup();
    const first = table.unusedId(17);
    expect(first).toBe("4611686018427387921");
    expect(table.unusedId(17)).toBe(first);
    table.grant(first, 1, null);
    expect(table.unusedId(17)).toBe("4611686018427387922");
  });

  test("adopt() replaces the table's content and notifies the listener", () => {
    const [table, other] = [setup(), new MemoryLeaseTable()];
    const heard: string[] = [];
    table.grant("1", 10, null);
    table.listen({
      granted: (id, ttl) => heard.push(`${id}:${ttl}`),
      revoked: (id) => heard.push(`-${id}`),
      checkpointed: () => {},
      reset: () => heard.push("reset"),
    });
    other.grant("2", 20, null);
    other.attach("2", b("a"));
    const { hash } = other;
    table.adopt(other);
    expect([idsOf(table), table.keys("2"), heard, table.hash]).toEqual([["2"], ["a"], ["reset", "2:20"], hash]);
  });
}

function sessionTable(setup: (charsMax?: number) => SessionTable): void {
  const done = { ok: true, revision: 1, result: { op: "done" } } as const;

  test("a session is removed once it has been idle for an hour by the store's clock", () => {
    const table = setup();
    table.keep({ client: "old", sequence: 1 }, done, 0);
    table.keep({ client: "used", sequence: 1 }, done, 10);
    table.keep({ client: "used", sequence: 2 }, done, SESSION_IDLE_MS_MAX);
    expect([...table.rows()].map(({ client }) => client)).toEqual(["old", "used"]);
    table.keep({ client: "new", sequence: 1 }, done, SESSION_IDLE_MS_MAX + 1);
    expect([...table.rows()].map(({ client }) => client)).toEqual(["used", "new"]);
  });

  test("sessions of request IDs have their own limits, and displace no other session", () => {
    const table = setup();
    const keep = (client: string, now: number): void => table.keep({ client, sequence: 1 }, done, now, true);
    keep("own key", 0);
    for (let n = 0; n <= REQUESTS_MAX; n++) keep(ONE_REQUEST + n, 0);
    const has = (client: string): boolean => table.repeated({ client, sequence: 1 }) !== undefined;
    expect(["own key", `${ONE_REQUEST}0`, `${ONE_REQUEST}1`].map(has)).toEqual([true, false, true]);
    table.delete(`${ONE_REQUEST}1`);
    keep("later key", 1);
    keep(`${ONE_REQUEST}later`, 1);
    keep("last key", REQUEST_MS_MAX + 1);
    expect([...table.rows()].map(({ client }) => client)).toEqual(["own key", "later key", `${ONE_REQUEST}later`, "last key"]);
    table.check();
  });

  test("if there are too many sessions, the least recently used one is removed", () => {
    const table = setup();
    for (let n = 0; n < SESSIONS_MAX; n++) table.keep({ client: `c${n}`, sequence: 1 }, done, 0);
    table.keep({ client: "c0", sequence: 2 }, done, 0);
    table.keep({ client: "one more", sequence: 1 }, done, 0);
    expect(table.size).toBe(SESSIONS_MAX);
    expect(table.repeated({ client: "c0", sequence: 2 })).toEqual(done);
    expect(table.repeated({ client: "c1", sequence: 1 })).toBeUndefined();
  });

  test("if the stored results are too large, those of the least recently used sessions are removed, but not the sessions themselves", () => {
    const use = fc.tuple(fc.nat(7), fc.nat(40), fc.nat(SESSION_IDLE_MS_MAX / 4));
    fc.assert(
      fc.property(fc.array(use, { maxLength: 80 }), (uses) => {
        const charsMax = 150;
        const table = setup(charsMax);
        let model: { client: string; outcome: string | null; usedAt: number }[] = [];
        let now = 0;
        uses.forEach(([n, length, later], at) => {
          now += later;
          const client = `c${n}`;
          const result = { op: "done", text: "x".repeat(length) } as unknown as Result;
          table.keep({ client, sequence: at + 1 }, { ok: true, revision: at, result }, now);
          model = [...model.filter((row) => row.client !== client), { client, outcome: JSON.stringify({ result }), usedAt: now }];
          model = model.filter(({ usedAt }) => usedAt >= now - SESSION_IDLE_MS_MAX);
          const chars = () => model.reduce((sum, { outcome }) => sum + (outcome?.length ?? 0), 0);
          for (const row of model) if (chars() > charsMax) row.outcome = null;
          expect([...table.rows()].map(({ client: name, outcome, usedAt }) => ({ client: name, outcome, usedAt }))).toEqual(model);
          table.check();
        });
        const gone = [...table.rows()].find(({ outcome }) => outcome === null);
        if (gone !== undefined) expect(() => table.repeated(gone)).toThrow("too large to keep");
      }),
      { numRuns: 100 },
    );
  });

  test("the hash of the sessions depends only on their content", () => {
    const [one, other, read] = [setup(), setup(), new MemorySessionTable()];
    const row = (client: string) => ({ client, sequence: 1, usedAt: 0, revision: 1, outcome: null });
    for (const client of ["b", "c", "a"]) read.add(row(client));
    const { hash } = read;
    for (const client of ["a", "b"]) one.keep({ client, sequence: 1 }, done, 0);
    expect(one.hash).not.toBe(hash);
    one.keep({ client: "c", sequence: 1 }, done, 0);
    other.adopt(read);
    expect([one.hash, other.hash, [...other.rows()].map(({ client }) => client)]).toEqual([hash, hash, ["b", "c", "a"]]);
  });
}
