import { beforeEach, describe, expect, test } from "vitest";
import { type Bytes, EMPTY, ascii, prefixEnd } from "../../bytes/bytes.ts";
import { createdAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../../recipes/requests.ts";
import { decodeCommand, encodeCommand } from "../command-codec.ts";
import type { AddCommand, Command, CommandSession, DecisionResult, Outcome, StoreCommand, TakeCommand } from "../command.ts";
import { COUNTER_STATE_VERSION } from "../state-machine-version.ts";
import { StateMachine } from "../state-machine.ts";
import type { Rate } from "./gcra.ts";
import { parseTaken } from "./limit-usage.ts";

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
const PREFIX = ascii("/quorate/limits/api/");
const COUNTER = ascii("/quorate/counters/c");
const SESSION = { client: "once request:1", sequence: 1 };

let state: StateMachine;
let now: number;
beforeEach(() => {
  [state, now] = [new StateMachine({ quotaBytes: 1e9 }), 1e12];
  apply({ kind: "rules", rules: COUNTER_STATE_VERSION });
});

function apply(body: StoreCommand, session?: CommandSession): Outcome {
  const command = { ...body, time: now, ...(session && { session }) } as Command;
  return state.apply(decodeCommand(encodeCommand(command)), { index: state.appliedIndex + 1, term: 1 });
}

/** The note of a decision, or the reason of an error. */
const noteOf = (outcome: Outcome): string => (outcome.ok ? (outcome.result as DecisionResult).note : outcome.error.reason);
const put = (key: string, value: string) => apply({ kind: "txn", ...txnOf([], [putOp(ascii(key), ascii(value))]) });
const valueOf = (key: string) => state.range(readOf(oneKey(ascii(key)))).kvs[0]?.value;
const rate = (limit: number, perMs: number, burst = limit): Rate => ({ limit, perMs, burst });
const setRule = (limit: number, per: number) => put(`${PREFIX}.rule`, JSON.stringify({ limit, per, burst: limit }));
const adding = (amount: bigint, more: Partial<AddCommand> = {}): AddCommand => ({
  ...{ kind: "add", key: COUNTER, amount: String(amount), min: null, max: null },
  ...more,
});
const taking = (rule: Rate | null, n = 1, subject = "ann"): TakeCommand => ({
  ...{ kind: "take", key: ascii(PREFIX + subject), n, reserve: n },
  ...{ rate: rule, mayOverride: true },
});
const take = (...given: Parameters<typeof taking>) => parseTaken(noteOf(apply(taking(...given))) as Bytes);

test("the commands need state-machine version 9", () => {
  state = new StateMachine({ quotaBytes: 1e9 });
  apply({ kind: "rules", rules: COUNTER_STATE_VERSION - 1 });
  expect([adding(1n), taking(rate(1, 1)), { kind: "expireSubjects" } as const].map((one) => noteOf(apply(one)))).toEqual(
    Array(3).fill("unsupported"),
  );
});

test.each<[StoreCommand, string]>([
  [adding(-2n, { key: ascii("c"), min: "0" }), "01981100c40163c4022d32c40130c0c2c0"],
  [{ ...taking(rate(3, 100, 4), 2), key: ascii("s") }, "01981200c40173020293036404c3c0"],
  [{ kind: "expireSubjects" }, "01921300"],
])("the bytes of %j", (body, hex) => {
  expect(Buffer.from(encodeCommand({ ...body, time: 0 } as Command)).toString("hex")).toBe(hex);
});

describe("add", () => {
  test("writes its own key, and reports and bounds the total with the shards", () => {
    expect(noteOf(apply(adding(5n, { key: ascii(`${COUNTER}/1`) })))).toBe("5");
    const added = [adding(2n), adding(2n, { max: "8" }), adding(-8n, { min: "0" }), adding(1n, { min: "8", max: "8" })];
    expect([added.map((one) => noteOf(apply(one))), valueOf(COUNTER)]).toEqual([["7", "conflict", "conflict", "8"], "3"]);
  });

  test("keeps its own key within 64 bits, even if the shards make up for it", () => {
    apply(adding(2n ** 63n - 1n));
    put(`${COUNTER}/1`, "-5");
    expect(apply(adding(1n))).toMatchObject({ error: { details: { bound: "max" } } });
  });

  test("that was refused stays refused in its session", () => {
    apply(adding(-1n, { min: "0" }), SESSION);
    apply(adding(5n));
    expect(noteOf(apply(adding(-1n, { min: "0" }), SESSION))).toBe("conflict");
  });
});

describe.each([
  ["add", adding(1n), "1"],
  ["take", taking(rate(5, 5_000)), "1,4,0,1000,5"],
])("%s", (_, command, note) => {
  test("is kept in its session like the record of a transaction", () => {
    expect(noteOf(apply(command, SESSION))).toBe(note);
    expect(apply(command, SESSION)).toMatchObject({ result: { op: "request", state: "finished", text: `\n${note}` } });
  });

  test("appends its note to the puts of its conditions, and has no effect if they fail", () => {
    const key = ascii("record");
    const conditions = txnOf([createdAt(key, 0)], [putOp(key, ascii("digest "))], [rangeOp(oneKey(key))]);
    apply({ ...command, conditions });
    const hash = state.hash();
    const responses = [{ kvs: [{ value: `digest ${note}` }] }];
    expect([apply({ ...command, conditions }), state.hash()]).toMatchObject([{ result: { succeeded: false, responses } }, hash]);
  });

  test("in a full store changes only what exists", () => {
    apply(command);
    apply({ kind: "alarm", action: "activate", alarm: { memberId: "1", alarm: "nospace" } });
    expect([apply(command).ok, noteOf(apply({ ...command, key: ascii(`${PREFIX}new`) }))]).toEqual([true, "noSpace"]);
  });
});

describe("take", () => {
  test("allows the burst and then the rate, without a revision or a lease", () => {
    const rule = rate(10, 1_000, 3);
    expect([1, 2, 3, 4].map(() => take(rule)).map(({ remaining, retryAfterMs }) => [remaining, retryAfterMs])).toEqual([
      [2, 0],
      [1, 0],
      [0, 0],
      [0, 100],
    ]);
    now += 100;
    expect([take(rule).ok, state.revision, state.leaseCount()]).toEqual([true, 1, 0]);
  });

  test("that is refused changes nothing, and is not kept in its session", () => {
    take(rate(1, 1_000));
    const hash = state.hash();
    expect([apply(taking(rate(1, 1_000)), SESSION), state.hash()]).toMatchObject([{ result: { ok: false } }, hash]);
  });

  test("counts rules with different periods separately", () => {
    let sent = 0;
    for (let n = 0; n < 24; n++, now += 500) if (take(rate(5, 1_000)).ok && take(rate(10, DAY_MS)).ok) sent++;
    expect(sent).toBe(10);
  });

  test("keeps what was used when only the limit changes, or the rule is stored", () => {
    take(rate(10, DAY_MS), 8);
    expect(take(rate(20, DAY_MS)).remaining).toBe(11);
    setRule(20, DAY_MS);
    expect([take(null).remaining, take(rate(20, DAY_MS)).remaining]).toEqual([10, 9]);
  });

  test("keeps what was used when the stored rule gets another period, apart from overrides", () => {
    setRule(10, HOUR_MS);
    take(null, 8);
    take(rate(100, 1_000), 50);
    setRule(20, DAY_MS);
    expect(take(null).remaining).toBe(11);
  });

  test("keeps a bounded number of periods, those that refill last", () => {
    take(rate(1, DAY_MS));
    for (let perMs = 1_000; perMs < 1_100; perMs++) take(rate(1, perMs));
    expect([state.counters.subjects.bytes < 1_500, take(rate(1, DAY_MS)).ok]).toEqual([true, false]);
  });

  test("needs a rule, and the permission to override the stored one", () => {
    expect(noteOf(apply(taking(null)))).toBe("conflict");
    setRule(10, HOUR_MS);
    const rules = [rate(10, HOUR_MS), rate(11, HOUR_MS), rate(10, 1_000), rate(10, HOUR_MS, 11)];
    expect(rules.map((rule) => apply({ ...taking(rule), mayOverride: false }).ok)).toEqual([true, false, false, false]);
  });

  test("continues from the key of an earlier state-machine version", () => {
    put(`${PREFIX}ann`, JSON.stringify({ tat: now + HOUR_MS / 2, part: 0, under: [now, 10, HOUR_MS], by: "x" }));
    put(`${PREFIX}bob`, "text");
    expect([take(rate(10, HOUR_MS)).remaining, take(rate(10, HOUR_MS)).remaining]).toEqual([4, 3]);
    expect(noteOf(apply(taking(rate(10, HOUR_MS), 1, "bob")))).toBe("conflict");
  });

  test("does not wait for a key that a wrong clock has written", () => {
    put(`${PREFIX}ann`, JSON.stringify({ tat: now + DAY_MS, part: 0 }));
    now += take(rate(1, 1_000)).retryAfterMs;
    expect(take(rate(1, 1_000)).ok).toBe(true);
  });
});

describe("subjects", () => {
  const fill = (count: number, rule: Rate | null = rate(1, 1_000)): void => {
    for (let n = 0; n < count; n++) take(rule, 1, `user-${n}`);
  };
  const sizeAfterExpiry = (): number => (apply({ kind: "expireSubjects" }), state.counters.subjects.size);

  test("count towards the size and the hash until they expire, in bounded steps", () => {
    fill(1_200);
    expect(state.sizeInUseBytes()).toBeGreaterThan(1_200 * 200);
    now += 20_000;
    const hash = (apply({ kind: "rules", rules: 1 }), state.hash());
    expect([sizeAfterExpiry(), sizeAfterExpiry(), state.sizeInUseBytes(), state.hash() === hash]).toEqual([200, 0, 0, false]);
  });

  test("are deleted by later takes", () => {
    fill(8);
    now += 20_000;
    fill(2);
    expect(state.counters.subjects.size).toBe(2);
  });

  test("stay while they take, and while a stored rule that has become slower needs them", () => {
    setRule(1, 1_000);
    fill(2, null);
    take(rate(1, DAY_MS), 1, "user-0");
    setRule(1, HOUR_MS);
    now += HOUR_MS - 1;
    expect([sizeAfterExpiry(), take(null, 1, "user-1").retryAfterMs]).toEqual([2, 1]);
    now += HOUR_MS;
    expect(sizeAfterExpiry()).toBe(1);
  });

  test("are deleted with their keys", () => {
    fill(40);
    apply({ ...taking(rate(1, 1_000)), key: ascii("/quorate/limits/api2/ann") });
    const remove = (key: Bytes, end: Bytes): number => (apply({ kind: "delete", key, end, prevKv: false }), state.counters.subjects.size);
    expect([remove(ascii(`${PREFIX}user-1`), EMPTY), remove(PREFIX, prefixEnd(PREFIX)), remove(ascii("\0"), ascii("\0"))]).toEqual([
      40, 1, 0,
    ]);
    state.check();
  });
});
