/** The decisions of a take: what it reads and writes when messages are due, the queue is closed, or other clients interfere. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { RecipeLab } from "../../../test/support/recipes/recipe-lab.ts";
import { EMPTY, ascii } from "../../bytes/bytes.ts";
import { errRequestRepeated } from "../../errors.ts";
import { overlay } from "../../overlay.ts";
import type { RequestRecord, TxnRequest } from "../../store/command.ts";
import type { ReadOptions, RecipeContext, Store } from "../client-port.ts";
import { putOp } from "../requests.ts";
import { MOVED_BYTES_MAX, PROMOTE_MAX } from "./queue-due.ts";
import { setGate } from "./queue-gate.ts";
import { conditionKey } from "./queue-keys.ts";
import { type SharedTakeOptions, type TakenMessages, VISIBILITY_MS, takeFor, takeMessages } from "./queue-take.ts";
import type { TakeRequest } from "./queue-taker.ts";
import { type EnqueueOptions, enqueue } from "./queue.ts";

let lab: RecipeLab;
/** A client other than the consumer under test. */
let other: RecipeContext;
/** What the consumer has done, in order. */
let steps: string[];
/** Runs before each claim of the consumer reaches the store. */
let beforeClaim: () => Promise<unknown>;
beforeEach(async () => {
  lab = await RecipeLab.start();
  other = lab.client().context;
  steps = [];
  beforeClaim = async () => {};
});
afterEach(() => lab.close());

const isScan = ({ success: [first] }: TxnRequest): boolean => first?.op === "range" && first.key === conditionKey("q");
const isClaim = ({ compare, success }: TxnRequest): boolean =>
  compare.length > 1 && compare.at(-1)!.key === conditionKey("q") && success.length > 0;

function observedConsumer(): RecipeContext {
  const { store, host } = lab.client().context;
  const txn: Store["txn"] = async (request, options) => {
    if (isScan(request)) steps.push((options as ReadOptions | undefined)?.serializable === true ? "local scan" : "scan");
    if (isClaim(request)) {
      steps.push("claim");
      await beforeClaim();
    }
    // The lab's clients, like those of etcd, cannot send records.
    const success = request.success.filter((operation) => !("extras" in operation));
    return store.txn({ ...request, success }, options);
  };
  return { host, store: overlay(store, { txn }) };
}

type Request = Partial<TakeRequest>;

/** Serves requests together. @returns the result or the error of each */
async function takeTogether(requests: readonly Request[], options: SharedTakeOptions = {}): Promise<unknown[]> {
  const outcomes: unknown[] = [];
  const complete = requests.map((request, at): TakeRequest => {
    const settle = (outcome: unknown): void => void (outcomes[at] = outcome);
    return { max: 1, consumer: undefined, acknowledge: [], resolve: settle, reject: settle, ...request };
  });
  await lab.run(takeFor(observedConsumer(), "q", complete, options));
  return outcomes;
}

const take = async (request: Request = {}, options?: SharedTakeOptions) => (await takeTogether([request], options))[0] as TakenMessages;
const bodiesOf = ({ messages }: TakenMessages): string[] => messages.map(({ body }) => body);
const add = (bodies: readonly string[], options: EnqueueOptions = {}) => lab.run(enqueue(other, "q", bodies.map(ascii), options));
const numbered = (count: number): string[] => Array.from({ length: count }, (_, n) => String(n));
const countOf = (step: string): number => steps.filter((one) => one === step).length;

/** Adds a message and takes it. @returns its receipt */
async function receipt(options?: EnqueueOptions): Promise<string> {
  await add(["in flight"], options);
  return (await lab.run(takeMessages(other, "q"))).messages[0]!.receipt!;
}

function beforeFirstClaim(interfere: () => Promise<unknown>): void {
  beforeClaim = () => {
    beforeClaim = async () => {};
    return interfere();
  };
}

describe("a lost race", () => {
  const pauseOthers = async () => {
    steps.push("pause");
    return () => void steps.push("resume");
  };
  beforeEach(() => beforeFirstClaim(() => takeMessages(other, "q")));

  test("leads to a wider scan, whose next messages are tried without reading again", async () => {
    await add(numbered(4));
    beforeClaim = async () => countOf("claim") <= 2 && takeMessages(other, "q");
    expect(bodiesOf(await take())).toEqual(["2"]);
    expect(steps).toEqual(["scan", "claim", "scan", "claim", "claim"]);
  });

  test("makes a follower pause the other members, and read its own data", async () => {
    await add(["a", "b"]);
    expect(bodiesOf(await take({}, { pauseOthers }))).toEqual(["b"]);
    expect(steps).toEqual(["scan", "claim", "local scan", "pause", "local scan", "claim", "resume"]);
  });

  test("for the last message pauses nobody", async () => {
    await add(["a"]);
    await take({}, { pauseOthers });
    expect(steps).toEqual(["scan", "claim", "local scan"]);
  });
});

test("a message that is taken before its body is read is skipped without another scan", async () => {
  await add(numbered(4));
  const consumer = observedConsumer();
  const txn: Store["txn"] = async (request, options) => {
    const result = await consumer.store.txn(request, options);
    if (isScan(request)) await takeMessages(other, "q");
    return result;
  };
  const taken = await lab.run(takeMessages({ ...consumer, store: overlay(consumer.store, { txn }) }, "q"));
  expect([bodiesOf(taken), steps]).toEqual([["2"], ["scan", "scan", "claim"]]);
});

test("a take that is overtaken again and again gives up, and is due at once", async () => {
  await add(["low"], { priority: 9 });
  let priority = 9;
  beforeClaim = () => enqueue(other, "q", [ascii("higher")], { priority: Math.max(0, --priority) });
  expect(await take()).toMatchObject({ messages: [], nextAtMs: other.host.clockMs() });
  expect(countOf("scan")).toBe(8);
});

test("with readsLocally, a take scans the member's own data", async () => {
  await take({}, { readsLocally: true });
  expect(steps).toEqual(["local scan"]);
});

describe("due messages", () => {
  test("are made visible only once if that gives a message to claim", async () => {
    await add(numbered(2 * PROMOTE_MAX), { delayMs: 1_000 });
    await lab.advance(2_000);
    expect((await take({ max: 2 * PROMOTE_MAX })).messages).toHaveLength(PROMOTE_MAX);
  });

  test("of a busy group are made visible at most 64 times in one take", async () => {
    await receipt({ group: "busy" });
    for (let n = 0; n < 66; n++) await add(numbered(PROMOTE_MAX), { group: "busy", delayMs: 1_000 });
    await lab.advance(2_000);
    await take();
    expect(countOf("scan")).toBe(65);
  });

  test("are not made visible again if none was left, even if another has become due since", async () => {
    await receipt({ group: "busy" });
    await add(["blocked"], { group: "busy", delayMs: 1_000 });
    await add(["later"], { delayMs: 5_000 });
    await lab.advance(2_000);
    const { store, host } = observedConsumer();
    const clockMs = (): number => host.clockMs() + (countOf("scan") > 1 ? 5_000 : 0);
    expect(bodiesOf(await lab.run(takeMessages({ store, host: { ...host, clockMs } }, "q")))).toEqual([]);
  });

  test("stay as they are if the request's receipt has expired", async () => {
    const expired = await receipt();
    await add(["delayed"], { delayMs: 1_000 });
    await lab.advance(VISIBILITY_MS + 1_000);
    const before = lab.keys();
    expect(await take({ acknowledge: [expired] })).toMatchObject({ reason: "receiptExpired" });
    expect(lab.keys()).toEqual(before);
  });
});

test("a queue whose condition is open delivers its messages", async () => {
  await add(["a"]);
  await lab.run(setGate(other, "q", { kind: "manual", open: true, mode: "latch" }));
  expect(bodiesOf(await take())).toEqual(["a"]);
});

describe("a closed queue", () => {
  const MEMBERS = { kind: "members", group: "g", size: 1 } as const;

  test.each([
    { gate: MEMBERS, watchesCondition: false, delayMs: 1_000 },
    { gate: MEMBERS, watchesCondition: true, delayMs: null },
    { gate: { kind: "manual" }, watchesCondition: false, delayMs: null },
  ] as const)(
    "of the kind $gate.kind, with watchesCondition $watchesCondition, is due after $delayMs ms",
    async ({ gate, watchesCondition, delayMs }) => {
      await lab.run(setGate(other, "q", { ...gate, open: false, mode: "latch" }));
      expect((await take({}, { watchesCondition })).nextAtMs).toBe(delayMs && other.host.clockMs() + delayMs);
    },
  );

  test.each([0, 1])("gets no claim from a take with %i acknowledgements", async (count) => {
    const acknowledge = [await receipt()].slice(0, count);
    await add(["held back"]);
    await lab.run(setGate(other, "q", { kind: "manual", open: false, mode: "latch" }));
    await take({ acknowledge });
    expect(steps).toEqual(["scan"]);
  });
});

describe("acknowledgements", () => {
  const beside = [putOp(ascii("beside"), EMPTY)];

  test("are one write with the claim and the caller's operations", async () => {
    const acknowledge = [await receipt()];
    await add(["next"]);
    const { revision } = lab;
    expect(bodiesOf(await take({ acknowledge }, { beside }))).toEqual(["next"]);
    expect([lab.revision, lab.keys("beside").length]).toEqual([revision + 1, 1]);
  });

  test("are what the caller's operations belong to: a plain claim leaves them out", async () => {
    await add(["next"]);
    await take({}, { beside });
    expect(lab.keys("beside")).toEqual([]);
  });

  test("that are too late reject the request, which gets no message", async () => {
    const expired = await receipt();
    await add(["next"]);
    await lab.advance(VISIBILITY_MS + 1_000);
    expect(await take({ acknowledge: [expired] })).toMatchObject({ reason: "receiptExpired" });
  });
});

test.each([
  { pop: false, claims: 2 },
  { pop: true, claims: 1 },
])("two large messages need $claims claims with pop $pop", async ({ pop, claims }) => {
  for (const letter of "ab") await add([letter.repeat(0.6 * MOVED_BYTES_MAX)]);
  expect((await take({ max: 2 }, { pop })).messages).toHaveLength(2);
  expect(countOf("claim")).toBe(claims);
});

describe("a request that is recorded", () => {
  const recorderOf = () => ({ record: () => ({}) as RequestRecord, claim: vi.fn(async () => {}), isRepeated: () => false });

  test("ends with its first successful claim, even if more messages are left", async () => {
    await add(numbered(4));
    beforeFirstClaim(() => takeMessages(other, "q"));
    expect(bodiesOf(await take({ max: 4, recorder: recorderOf() }))).toEqual(["1"]);
  });

  test("is claimed first, and served by several writes, if its record would be too large", async () => {
    // A record has the group of each message, in which a control character takes seven bytes.
    for (const n of numbered(30)) await add([n], { group: n.padEnd(200, "\u0001") });
    const recorder = recorderOf();
    expect((await take({ max: 30, recorder })).messages).toHaveLength(30);
    expect(recorder.claim).toHaveBeenCalledOnce();
  });

  test("is rejected alone if it was carried out before", async () => {
    await add(["a", "b"]);
    beforeFirstClaim(() => Promise.reject(errRequestRepeated()));
    const outcomes = await takeTogether([{ recorder: recorderOf() }, {}]);
    expect(outcomes).toMatchObject([{ reason: "requestRepeated" }, { messages: [{ body: "a" }] }]);
  });
});
