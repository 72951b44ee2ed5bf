import { expect, test } from "vitest";
import { gate } from "../../test/helpers/gate.ts";
import { settle } from "../../test/helpers/stream-call.ts";
import type { Backlog } from "./chunk-throttle.ts";
import { GONE_AT_ONCE, type Read, ReadTurns, TURN_BYTES } from "./read-turns.ts";

type ReadOptions = Pick<Read<number>, "asker" | "heedsBacklog" | "isOfWrite"> & { ms?: number; bytes?: number; isLight?: boolean };

/** A host whose event loop and timers the test moves on. */
function host(backlog?: Backlog) {
  let now = 0;
  const [pauses, timers, done]: [(() => void)[], (() => void)[], string[]] = [[], [], []];
  const turns = new ReadTurns(
    {
      pause: () => new Promise((resolve) => pauses.push(resolve)),
      after: (_ms, call) => timers.push(call),
      monotonicMs: () => now,
    },
    backlog,
  );
  const read = (name: string, { ms = 0, bytes = 0, isLight = false, ...rest }: ReadOptions = {}): Promise<unknown> =>
    Promise.resolve(turns.run({ read: () => ((now += ms), done.push(name)), isLight: () => isLight, bytesOf: () => bytes, ...rest }));
  const round = (): Promise<void> => (pauses.shift()?.(), settle());
  const idle = async (): Promise<void> => {
    while (pauses.length > 0) await round();
  };
  return { read, round, idle, timers, done };
}

test.each([{ ms: 5 }, { bytes: 0.6 * TURN_BYTES }])("after reads of %j, others get a turn each, and light ones pass", async (cost) => {
  const { read, round, idle, done } = host();
  for (const name of "abcd") void read(name, cost);
  void read("light", { isLight: true });
  expect(done).toEqual(["a", "b", "light"]);
  await round().then(round);
  expect(done.slice(3)).toEqual(["c"]);
  await idle();
  void read("e");
  expect(done.slice(3)).toEqual(["c", "d", "e"]);
});

test.each([
  ["long turns stands behind them", TURN_BYTES, ["b", "c", "late"]],
  ["short turns is done at once", 1_000, ["late", "b", "c"]],
])("a read that arrives between %s", async (_, bytes, order) => {
  const { read, round, idle, done } = host();
  void read("first", { bytes: TURN_BYTES });
  void read("a", { bytes });
  await round().then(round);
  // They wait, since the time is used up. The next round brings new time.
  if (bytes < TURN_BYTES) void read("fills the time", { bytes: TURN_BYTES });
  for (const name of "bc") void read(name, { bytes });
  await round();
  done.length = 0;
  void read("late", { bytes });
  await idle();
  expect(done).toEqual(order);
});

test("the reads of one address hold up neither those of another nor the replies to its own writes", async () => {
  const { read, idle, done } = host();
  const by = (from: string): ReadOptions => ({ bytes: TURN_BYTES, asker: { source: { from } } });
  for (const port of [1, 2, 3, 4]) void read(`a${port}`, by(`[::1]:${port}`));
  void read("other", by("[::2]:1"));
  void read("write", { ...by("[::1]:5"), isOfWrite: true });
  await idle();
  expect(done).toEqual(["a1", "a2", "other", "write", "a3", "a4"]);
});

test("reads that only seem light pass the others for a while, and again in the next turn", async () => {
  const { read, idle, timers, done } = host();
  void read("first", { bytes: TURN_BYTES });
  for (let count = 0; count < 1_000; count++) void read("light", { ms: 0.05, isLight: true });
  expect(done.splice(0)).toHaveLength(1_001);
  for (const name of "abcd") void read(name, { ms: 5, isLight: true });
  expect(done).toEqual(["a", "b"]);
  timers.shift()!();
  void read("later", { isLight: true });
  await idle();
  expect(done).toEqual(["a", "b", "later", "c", "d"]);
});

test("after a heavy read, the next one waits until writes have had time to become durable", async () => {
  const { read, idle, timers, done } = host();
  await read("light", { ms: 50, isLight: true }).then(idle);
  expect([done.pop(), timers]).toEqual(["light", []]);
  for (const name of "ab") void read(name, { ms: 50 });
  await idle();
  expect(done).toEqual(["a"]);
  timers.shift()!();
  await settle().then(idle);
  expect(done).toEqual(["a", "b"]);
});

test("nothing is read for a client that is gone, or that does not read its replies", async () => {
  const { read, idle, done } = host();
  const room = gate();
  let behind: Promise<void> | undefined = room.promise;
  void read("first", { bytes: TURN_BYTES });
  const gone = read("gone", { asker: { isGone: () => true } }).catch((error: { reason: string }) => error.reason);
  void read("slow", { asker: { whenReading: () => behind } });
  void read("last");
  await idle();
  expect([await gone, done]).toEqual(["waitCanceled", ["first", "last"]]);
  behind = undefined;
  room.resolve();
  await settle().then(idle);
  expect(done.at(-1)).toBe("slow");
});

test("a client that has probably left loses its read, but not the reply to its write", async () => {
  const { read, idle, done } = host();
  const asker = { isGone: () => false, hasLeft: () => true };
  void read("first", { bytes: TURN_BYTES });
  const left = read("read", { asker }).catch((error: { reason: string }) => error.reason);
  void read("write", { asker, isOfWrite: true });
  await idle();
  expect([await left, done]).toEqual(["waitCanceled", ["first", "write"]]);
});

test("reads whose clients are gone end together, and take no turn from those behind them", async () => {
  const { read, round, idle, done } = host();
  void read("first", { bytes: TURN_BYTES });
  const gone = Array.from({ length: GONE_AT_ONCE + 10 }, () => read("gone", { asker: { isGone: () => true } }).catch(() => "ended"));
  void read("wanted");
  await round().then(round).then(round);
  expect(done).toEqual(["first", "wanted"]);
  expect(new Set(await Promise.all(gone))).toEqual(new Set(["ended"]));
  await idle();
});

test("while the host has a backlog, large reads for clients wait, but neither light ones nor the replies to writes", async () => {
  const sent = gate();
  const made: number[] = [];
  let backlog: Promise<void> | undefined = sent.promise;
  const { read, idle, done } = host({ wait: () => backlog, made: (bytes) => made.push(bytes) });
  void read("large", { heedsBacklog: true, bytes: 400_000 });
  void read("light", { heedsBacklog: true, isLight: true });
  void read("write", { bytes: 300_000 });
  await idle();
  expect(done).toEqual(["light", "write"]);
  backlog = undefined;
  sent.resolve();
  await settle().then(idle);
  expect([done, made]).toEqual([["light", "write", "large"], [400_000]]);
});
