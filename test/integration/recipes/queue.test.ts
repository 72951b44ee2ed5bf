import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { withEachFault } from "../../support/recipes/each-fault.ts";
import { type LabClient, RecipeLab } from "../../support/recipes/recipe-lab.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { readGate, removeGate, setGate } from "../../../core/recipes/queues/queue-gate.ts";
import { cancelDelayed } from "../../../core/recipes/queues/queue-cancel.ts";
import { type EnqueueOptions, enqueue } from "../../../core/recipes/queues/queue.ts";
import { acknowledge, acknowledgedBy, extendMessage, rejectMessage } from "../../../core/recipes/queues/queue-flight.ts";
import { setQueue } from "../../../core/recipes/queues/queue-settings.ts";
import { purgeDead, queueState, redriveDead } from "../../../core/recipes/queues/queue-state.ts";
import { type TakeMessagesOptions, takeMessages, waitForMessages } from "../../../core/recipes/queues/queue-take.ts";
import type { TxnRequest } from "../../../core/store/command.ts";
import { appendOp, putOp, txnOf } from "../../../core/recipes/requests.ts";

let lab: RecipeLab;
let context: RecipeContext;
beforeEach(async () => {
  lab = await RecipeLab.start();
  ({ context } = lab.client());
});
afterEach(() => lab.close());

const put = (text: string, options: EnqueueOptions = {}): Promise<string[]> => lab.run(enqueue(context, "q", [ascii(text)], options));
const got = async (options: TakeMessagesOptions = {}, by = context) => (await lab.run(takeMessages(by, "q", options))).messages;
const bodies = async (options: TakeMessagesOptions = {}): Promise<string[]> => (await got(options)).map(({ body }) => body);
const counts = async (): Promise<number[]> => {
  const { visible, delayed, inFlight, dead } = await lab.run(queueState(context, "q"));
  return [visible, delayed, inFlight, dead];
};

describe("messages", () => {
  test("are delivered once, in the order in which they were added, and deleted when acknowledged", async () => {
    for (const text of ["a", "b", "c"]) await put(text);
    expect(await counts()).toEqual([3, 0, 0, 0]);
    const [first] = await got();
    expect(first).toMatchObject({ body: "a", deliveries: 1, priority: 5, group: null });
    expect(await bodies({ max: 5 })).toEqual(["b", "c"]);
    expect(await counts()).toEqual([0, 0, 3, 0]);
    await lab.run(acknowledge(context, "q", first!.receipt!));
    await lab.run(acknowledge(context, "q", first!.receipt!)); // safe to repeat
    expect(await counts()).toEqual([0, 0, 2, 0]);
  });

  test("are delivered by priority, and lower ones get a share if the queue is weighted", async () => {
    for (let n = 0; n < 40; n++) await put(`low${n}`, { priority: 7 });
    for (let n = 0; n < 40; n++) await put(`high${n}`, { priority: 2 });
    expect(await bodies()).toEqual(["high0"]);
    await lab.run(setQueue(lab.client().context, "q", { fair: "weighted" }));
    const taken: string[] = [];
    for (let n = 0; n < 24; n++) taken.push((await got())[0]!.body);
    expect(taken.filter((body) => body.startsWith("low")).length).toBeGreaterThan(4);
    expect(taken.filter((body) => body.startsWith("high")).length).toBeGreaterThan(4);
  });

  test("are taken together with one write, for which only their own bodies are read", async () => {
    for (let n = 0; n < 60; n++) await put(`body ${n}`, n % 3 === 0 ? { group: `g${n % 6}` } : {});
    let [writes, read] = [0, 0];
    const { store, host } = context;
    const counted: RecipeContext = {
      host,
      store: Object.assign(Object.create(store) as typeof store, {
        opsMax: 512,
        txn: async (...args: Parameters<typeof store.txn>) => {
          const result = await store.txn(...args);
          if (result.responses.some(({ op }) => op === "put")) writes++;
          for (const one of result.responses) if (one.op === "range") read += one.kvs.filter(({ value }) => value !== "").length;
          return result;
        },
      }),
    };
    const taken = await got({ max: 30 }, counted);
    expect(taken.map(({ body }) => body).slice(0, 6)).toEqual(["body 0", "body 1", "body 2", "body 3", "body 4", "body 5"]);
    expect([taken.length, new Set(taken.map(({ receipt }) => receipt?.split("@")[1])).size]).toEqual([30, 1]);
    expect(writes).toBe(1);
    expect(read).toBe(30);
  });

  test("are each delivered to one consumer, if several take many at once", async () => {
    for (let n = 0; n < 50; n++) await put(`${n}`);
    const each = await lab.run(Promise.all(Array.from({ length: 4 }, () => takeMessages(lab.client().context, "q", { max: 20 }))));
    const all = each.flatMap(({ messages }) => messages.map(({ body }) => body));
    expect(all.length).toBeGreaterThanOrEqual(20);
    expect(new Set(all).size).toBe(all.length);
    const rest = await bodies({ max: 50 });
    expect([...all, ...rest].map(Number).sort((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, n) => n));
  });

  test("that are not acknowledged in time are redelivered at their original position", async () => {
    for (const text of ["a", "b", "c"]) await put(text);
    const [first] = await got({ visibilityMs: 1_000 });
    await lab.advance(1_001);
    expect(await bodies({ max: 2 })).toEqual(["a", "b"]);
    await expect(lab.run(acknowledge(context, "q", first!.receipt!))).rejects.toMatchObject({ reason: "receiptExpired" });
  });

  test("are not delivered before their time, but then before those added in the meantime", async () => {
    await put("late", { delayMs: 5_000 });
    await put("now");
    expect(await counts()).toEqual([1, 1, 0, 0]);
    expect(await bodies()).toEqual(["now"]);
    await put("later");
    await lab.advance(5_001);
    expect(await bodies({ max: 5 })).toEqual(["late", "later"]);
  });

  test("of one group are delivered one at a time, in order, while others continue", async () => {
    for (const [text, group] of [
      ["a1", "a"],
      ["a2", "a"],
      ["b1", "b"],
    ] as const)
      await put(text, { group });
    const taken = await got({ max: 5 });
    expect(taken.map(({ body, group }) => [body, group])).toEqual([
      ["a1", "a"],
      ["b1", "b"],
    ]);
    expect(await bodies()).toEqual([]);
    await lab.run(acknowledge(context, "q", taken[0]!.receipt!));
    const [second] = await got();
    expect(second).toMatchObject({ body: "a2" });
    await lab.run(rejectMessage(context, "q", second!.receipt!, { delayMs: 0 }));
    expect(await bodies()).toEqual(["a2"]);
  });

  test("taken with pop are deleted at once", async () => {
    await put("a");
    expect(await got({ pop: true })).toMatchObject([{ body: "a", receipt: null }]);
    expect(await counts()).toEqual([0, 0, 0, 0]);
  });

  test("can be added through the v2 API", async () => {
    await lab.txn(txnOf([], [appendOp(ascii("/quorate/queues/q/i/5/"), ascii(""), ascii("by hand"))]));
    expect(await got()).toMatchObject([{ body: "by hand", priority: 5, deliveries: 1 }]);
    expect((await lab.run(queueState(context, "q"))).oldestAtMs).toBeNull();
  });

  test("are added all or none, each with its own ID", async () => {
    const ids = await lab.run(enqueue(context, "q", [ascii("a"), ascii("b"), ascii("c")]));
    expect(new Set(ids).size).toBe(3);
    expect((await got({ max: 3 })).map(({ id, body }) => [id, body])).toEqual(ids.map((id, at) => [id, "abc"[at]]));
  });
});

describe("a message in flight", () => {
  test("gets a new receipt when its visibility timeout is extended", async () => {
    await put("a");
    const [message] = await got({ visibilityMs: 1_000 });
    const longer = await lab.run(extendMessage(context, "q", message!.receipt!, 60_000));
    await lab.advance(30_000);
    expect(await bodies()).toEqual([]);
    await expect(lab.run(acknowledge(context, "q", message!.receipt!))).rejects.toMatchObject({ reason: "receiptExpired" });
    await lab.run(acknowledge(context, "q", longer));
    expect(lab.keys("/quorate/queues/q/")).toEqual([]);
  });

  test("is returned or extended once more only by the receipt that has done so", async () => {
    for (const body of ["a", "b", "c"]) await put(body);
    const [a, b, c] = (await got({ max: 3 })).map(({ receipt }) => receipt!);
    const extend = (receipt: string) => lab.run(extendMessage(context, "q", receipt, 60_000));
    const reject = (receipt: string) => lab.run(rejectMessage(context, "q", receipt, { delayMs: 5_000 }));
    await extend(a!);
    await lab.advance(1_000);
    const again = await extend(a!);
    await reject(b!);
    await reject(b!);
    await lab.run(acknowledge(context, "q", c!));
    const late = { reason: "receiptExpired" };
    for (const operation of [reject(a!), extend(b!), extend(c!), reject(c!)]) await expect(operation).rejects.toMatchObject(late);
    expect(await counts()).toEqual([0, 1, 1, 0]);
    await lab.advance(59_500); // longer than the first extension
    await lab.run(acknowledge(context, "q", again));
    expect(await counts()).toEqual([1, 0, 0, 0]);
  });

  test("has no owner after its visibility timeout, even before the next take", async () => {
    await put("a");
    await put("b");
    const [message] = await got({ visibilityMs: 1_000 });
    await put("c", { delayMs: 1_000, priority: 9 });
    expect(await counts()).toEqual([1, 1, 1, 0]);
    await lab.advance(1_000);
    expect(await counts()).toEqual([3, 0, 0, 0]);
    const receipt = message!.receipt!;
    const operations: (() => Promise<unknown>)[] = [
      () => acknowledge(context, "q", receipt),
      () => takeMessages(context, "q", { acknowledge: [receipt] }),
      () => rejectMessage(context, "q", receipt),
      () => extendMessage(context, "q", receipt, 1_000),
    ];
    for (const operation of operations) await expect(lab.run(operation())).rejects.toMatchObject({ reason: "receiptExpired" });
    const effect = acknowledgedBy(txnOf([], [putOp(ascii("effect"), ascii(""))]), "q", receipt, context.host.clockMs());
    expect(await lab.run(context.store.txn(effect))).toMatchObject({ succeeded: false });
    expect(await bodies({ max: 5 })).toEqual(["a", "b", "c"]);
  });

  test("releases its group after its visibility timeout", async () => {
    for (const text of ["a", "b"]) await put(text, { group: "g" });
    await got({ visibilityMs: 1_000 });
    await lab.advance(1_001);
    expect(await got({ max: 5 })).toMatchObject([{ body: "a", deliveries: 2 }]);
  });

  test("counts as dead when its last delivery times out", async () => {
    await lab.run(setQueue(context, "q", { maxDeliveries: 1 }));
    await put("a");
    await got({ visibilityMs: 1_000 });
    await lab.advance(1_000);
    expect(await counts()).toEqual([0, 0, 0, 1]);
    expect(await lab.run(redriveDead(context, "q"))).toBe(1);
    expect(await counts()).toEqual([1, 0, 0, 0]);
  });

  test("that was acknowledged in time stays so, however late that is repeated", async () => {
    await put("a");
    const [message] = await got({ visibilityMs: 1_000 });
    await lab.run(acknowledge(context, "q", message!.receipt!));
    await lab.advance(60_000);
    await lab.run(acknowledge(context, "q", message!.receipt!));
    expect(await lab.run(takeMessages(context, "q", { acknowledge: [message!.receipt!] }))).toMatchObject({ messages: [] });
  });

  test("is delivered again with a growing delay when returned, until it is dead, and can be redriven", async () => {
    await lab.run(setQueue(context, "q", { maxDeliveries: 3 }));
    await put("a");
    for (const wait of [1_000, 2_000]) {
      const [message] = await got();
      await lab.run(rejectMessage(context, "q", message!.receipt!));
      await lab.advance(wait - 200);
      expect(await bodies()).toEqual([]);
      await lab.advance(201);
    }
    const [last] = await got();
    expect(last!.deliveries).toBe(3);
    await lab.run(rejectMessage(context, "q", last!.receipt!));
    expect(await counts()).toEqual([0, 0, 0, 1]);
    expect(lab.keys("/quorate/queues/q/x/")).toMatchObject([{ value: expect.stringContaining("maxDeliveries") }]);
    expect(await lab.run(redriveDead(context, "q"))).toBe(1);
    expect(await got()).toMatchObject([{ body: "a", deliveries: 1 }]);
  });

  test("is dead after too many consumers have died", async () => {
    await lab.run(setQueue(context, "q", { maxDeliveries: 2 }));
    await put("poison");
    for (let n = 0; n < 2; n++) {
      expect(await bodies({ visibilityMs: 500 })).toEqual(["poison"]);
      await lab.advance(501);
    }
    expect(await bodies()).toEqual([]);
    expect(await counts()).toEqual([0, 0, 0, 1]);
    expect(await lab.run(purgeDead(context, "q"))).toBe(1);
  });
});

test("dead messages are counted when they are redriven or purged, whichever response is lost", async () => {
  const { expected } = await withEachFault(
    async (fresh, client) => {
      const kill = async (): Promise<void> => {
        const { context: other } = fresh.client();
        await fresh.run(enqueue(other, "q", [ascii("a"), ascii("b")]));
        const { messages } = await fresh.run(takeMessages(other, "q", { max: 2 }));
        for (const { receipt } of messages) await fresh.run(rejectMessage(other, "q", receipt!, { dead: true }));
      };
      await kill();
      const again = await fresh.run(redriveDead(client.context, "q"));
      await kill();
      return [again, await fresh.run(purgeDead(client.context, "q")), await fresh.run(purgeDead(client.context, "q"))];
    },
    (result, first) => expect(result).toEqual(first),
  );
  expect(expected).toEqual([2, 2, 0]);
});

test("a retried redrive needs no transaction for messages already moved, even after compaction", async () => {
  for (let n = 0; n < 40; n++) await put(`${n}`);
  for (const { receipt } of await got({ max: 40 })) await lab.run(rejectMessage(context, "q", receipt!, { dead: true }));
  const { revision } = await lab.run(queueState(context, "q"));
  let moves = 0;
  const store = new Proxy(context.store, {
    get: (of, name) => {
      const own = Reflect.get(of, name) as unknown;
      if (typeof own !== "function") return own;
      return (...args: unknown[]) => {
        if (name === "txn" && (args[0] as TxnRequest).compare.length > 0) moves++;
        return Reflect.apply(own, of, args) as unknown;
      };
    },
  });
  const redrive = () => lab.run(redriveDead({ ...context, store }, "q", { asOf: async () => revision }));
  expect([await redrive(), moves]).toEqual([40, 40]);
  expect([await redrive(), moves]).toEqual([40, 40]);
  const [message] = await got();
  await lab.run(rejectMessage(context, "q", message!.receipt!, { dead: true }));
  await lab.compact();
  expect(await redrive()).toBe(1);
  expect(await counts()).toEqual([40, 0, 0, 0]);
});

describe("a condition", () => {
  test("of a size holds messages back until there are enough, and stays open", async () => {
    await lab.run(setGate(context, "q", { kind: "size", size: 3, open: false, mode: "latch" }));
    await put("a");
    await put("b");
    expect(await bodies()).toEqual([]);
    await put("c");
    expect(await bodies({ max: 5 })).toEqual(["a", "b", "c"]);
    await put("d");
    expect(await bodies()).toEqual(["d"]);
  });

  test("that cycles closes when the queue is empty", async () => {
    await lab.run(setGate(context, "q", { kind: "size", size: 2, open: false, mode: "cycle" }));
    await put("a");
    await put("b");
    expect(await bodies({ max: 5, pop: true })).toEqual(["a", "b"]);
    expect(await bodies()).toEqual([]);
    await put("c");
    expect(await bodies()).toEqual([]);
    await put("d");
    expect(await bodies({ max: 5 })).toEqual(["c", "d"]);
  });

  test("of a named message that cycles waits for such a message each time", async () => {
    await lab.run(setGate(context, "q", { kind: "has", item: "go", open: false, mode: "cycle" }));
    for (const round of ["1", "2", "3"]) {
      await put(`a${round}`);
      expect(await bodies()).toEqual([]);
      await put(`b${round}`, { itemName: "go" });
      expect(await bodies({ max: 5, pop: true })).toEqual([`a${round}`, `b${round}`]);
      expect(await bodies()).toEqual([]);
    }
  });

  test("of a named message opens when that is added, and a manual one when it is set", async () => {
    await lab.run(setGate(context, "q", { kind: "has", item: "go", open: false, mode: "latch" }));
    await put("a");
    expect(await bodies()).toEqual([]);
    await put("b", { itemName: "go" });
    expect(await bodies({ max: 5 })).toEqual(["a", "b"]);
    await lab.run(setGate(context, "q", { kind: "manual", open: false, mode: "latch" }));
    await put("c");
    expect([await bodies(), (await lab.run(readGate(context, "q")))?.open]).toEqual([[], false]);
    await lab.run(removeGate(context, "q"));
    expect(await bodies()).toEqual(["c"]);
  });

  test("of a delayed named message opens when that is due, unless it was cancelled, and only once", async () => {
    await lab.run(setGate(context, "q", { kind: "has", item: "go", open: false, mode: "cycle" }));
    await put("a");
    const [cancelled] = await put("cancelled", { itemName: "go", delayMs: 1_000 });
    await put("first", { itemName: "go", delayMs: 2_000 });
    await put("second", { itemName: "go", delayMs: 3_000 });
    await lab.run(cancelDelayed(context, "q", cancelled!));
    for (const due of [[], ["a", "first"], ["second"], []]) {
      expect(await bodies()).toEqual([]);
      await lab.advance(1_000);
      expect(await bodies({ max: 5, pop: true })).toEqual(due);
    }
    expect(lab.keys("/quorate/queues/q/n/")).toEqual([]);
  });

  test("of an unknown kind stays closed and unchanged", async () => {
    await lab.txn(txnOf([], [putOp(ascii("/quorate/queues/q/condition"), ascii('{"kind":"later","size":1,"mode":"latch"}'))]));
    const before = lab.keys("/quorate/queues/q/condition");
    await put("a");
    expect([await bodies(), lab.keys("/quorate/queues/q/condition")]).toEqual([[], before]);
  });

  test("of members opens when a group has enough of them", async () => {
    await lab.run(setGate(context, "q", { kind: "members", group: "g", size: 1, open: false, mode: "latch" }));
    await put("a");
    const { nextAtMs } = await lab.run(takeMessages(context, "q"));
    expect(nextAtMs).not.toBeNull();
    await lab.txn(txnOf([], [putOp(ascii("/quorate/groups/g/m1"), ascii("{}"))]));
    expect(await bodies()).toEqual(["a"]);
  });

  test("that is invalid stays closed", async () => {
    await lab.txn(txnOf([], [putOp(ascii("/quorate/queues/q/condition"), ascii("ready"))]));
    await put("a");
    expect(await bodies()).toEqual([]);
  });
});

test("a queue with a maximum length rejects further messages, also from several clients at once", async () => {
  await lab.run(setQueue(context, "q", { maxLength: 3 }));
  const outcomes = await lab.run(
    Promise.allSettled(Array.from({ length: 8 }, (_, n) => enqueue(lab.client().context, "q", [ascii(String(n))]))),
  );
  expect(outcomes.filter(({ status }) => status === "fulfilled")).toHaveLength(3);
  expect(await counts()).toEqual([3, 0, 0, 0]);
});

test("delayed and in-flight messages count towards the maximum length, and dead letters do not", async () => {
  await lab.run(setQueue(context, "q", { maxLength: 2 }));
  await put("a");
  await put("b", { delayMs: 60_000 });
  const [message] = await got();
  await expect(put("c")).rejects.toMatchObject({ reason: "queueFull" });
  await lab.run(rejectMessage(context, "q", message!.receipt!, { dead: true }));
  await put("c");
  expect(await counts()).toEqual([1, 1, 0, 1]);
});

test("a retry succeeds even if the first attempt has filled the queue", async () => {
  await lab.run(setQueue(context, "q", { maxLength: 2 }));
  const puts = (bodies: string[]) => lab.run(enqueue(context, "q", bodies.map(ascii), { idempotencyKey: "k" }));
  const ids = await puts(["a", "b"]);
  expect(await puts(["a", "b"])).toEqual(ids);
  await expect(puts(["a", "c"])).rejects.toMatchObject({ reason: "keyReused" });
  expect(await counts()).toEqual([2, 0, 0, 0]);
});

test("several consumers at once never get the same message", async () => {
  for (let n = 0; n < 30; n++) await put(String(n));
  const clients = Array.from({ length: 6 }, () => lab.client());
  for (const client of clients) client.latencyMs = () => 2;
  const drain = async ({ context: by }: LabClient): Promise<string[]> => {
    const mine: string[] = [];
    for (;;) {
      const { messages } = await takeMessages(by, "q", { max: 3 });
      if (messages.length === 0) return mine;
      mine.push(...messages.map(({ body }) => body));
    }
  };
  const all = (await lab.run(Promise.all(clients.map(drain)))).flat();
  expect(all.toSorted((a, b) => Number(a) - Number(b))).toEqual(Array.from({ length: 30 }, (_, n) => String(n)));
});

test("a waiting consumer gets another consumer's message after its visibility timeout", async () => {
  await put("a");
  const seen = { messages: [], nextAtMs: null, revision: lab.revision };
  await got({ visibilityMs: 1_000 }, lab.client().context);
  const before = lab.time.now;
  const none = await (async () => {
    await lab.run(waitForMessages(context, "q", seen, new AbortController().signal));
    return lab.run(takeMessages(context, "q"));
  })();
  expect([none.messages, lab.time.now - before < 1_000, none.nextAtMs !== null]).toEqual([[], true, true]);
  await lab.run(waitForMessages(context, "q", none, new AbortController().signal));
  expect(await bodies()).toEqual(["a"]);
});

describe("when a response is lost", () => {
  test("messages with an idempotency key are added once", async () => {
    const { runs } = await withEachFault(
      async (one, client) => {
        const puts = () => one.run(enqueue(client.context, "q", [ascii("a"), ascii("b")], { idempotencyKey: "k" }));
        const ids = [await puts(), await puts()];
        const { messages } = await one.run(takeMessages(one.client().context, "q", { max: 9 }));
        return {
          same: ids[0]!.join() === ids[1]!.join(),
          ids: messages.map(({ id }) => id).join() === ids[0]!.join(),
          count: messages.length,
        };
      },
      (result) => expect(result).toEqual({ same: true, ids: true, count: 2 }),
    );
    expect(runs).toBeGreaterThan(8);
  });

  test("acknowledging, returning and extending are safe to repeat", async () => {
    await withEachFault(
      async (one, client) => {
        await one.run(enqueue(one.client().context, "q", [ascii("a"), ascii("b"), ascii("c")]));
        const { messages } = await one.run(takeMessages(one.client().context, "q", { max: 3 }));
        const [a, b, c] = messages.map(({ receipt }) => receipt!);
        await one.run(acknowledge(client.context, "q", a!));
        await one.run(rejectMessage(client.context, "q", b!, { delayMs: 0 }));
        const later = await one.run(extendMessage(client.context, "q", c!, 90_000));
        await one.run(acknowledge(client.context, "q", later));
        return (await one.run(takeMessages(one.client().context, "q", { max: 3 }))).messages.map(({ body, deliveries }) => [
          body,
          deliveries,
        ]);
      },
      (left) => expect(left).toEqual([["b", 2]]),
    );
  });

  test("a claimed message is redelivered after its visibility timeout", async () => {
    await put("a");
    const client = lab.client();
    client.fault = ({ kind, number }) => (kind === "txn" && number > 2 ? "lose-reply" : "none");
    await lab.run(takeMessages(client.context, "q", { visibilityMs: 1_000 }).catch(() => {}));
    await lab.advance(1_001);
    expect(await bodies()).toEqual(["a"]);
  });
});

test.each([
  ["priority", { priority: 10 }],
  ["delay", { delayMs: -1 }],
  ["group", { group: "x".repeat(300) }],
  ["name", { itemName: "" }],
])("an invalid %s is rejected by name", async (field, options) => {
  await expect(put("a", options)).rejects.toMatchObject({ reason: "badField", details: { field } });
});

describe("between the read of a consumer and its claim", () => {
  const LATE_MS = 5_000;
  /** Takes messages. Its last transaction, which is the claim, arrives late. */
  const takeLate = (claim: number): Promise<readonly { body: string }[]> => {
    const client = lab.client();
    let isClaim = false;
    let txns = 0;
    client.fault = ({ kind }) => {
      isClaim = kind === "txn" && ++txns === claim;
      return "none";
    };
    client.latencyMs = () => (isClaim ? LATE_MS : 0);
    return takeMessages(client.context, "q").then(({ messages }) => messages);
  };

  test("another consumer may take a message of the same group: then it gets none", async () => {
    await put("first", { group: "g", delayMs: 1_000 });
    await put("second", { group: "g" });
    const late = takeLate(3);
    await lab.advance(1_001);
    expect(await bodies()).toEqual(["first"]);
    expect(await lab.run(late)).toEqual([]);
    expect(await counts()).toEqual([1, 0, 1, 0]);
  });

  test("the condition may be closed: then it gets none", async () => {
    await lab.run(setGate(context, "q", { kind: "manual", open: true, mode: "latch" }));
    await put("a");
    const late = takeLate(3);
    await lab.advance(1_000);
    await lab.run(setGate(context, "q", { kind: "manual", open: false, mode: "latch" }));
    expect(await lab.run(late)).toEqual([]);
    expect(await counts()).toEqual([1, 0, 0, 0]);
  });

  test("the condition may be replaced: then the new one stays as it was set", async () => {
    await lab.run(setGate(context, "q", { kind: "size", size: 1, open: false, mode: "latch" }));
    await lab.txn(txnOf([], [putOp(ascii("/quorate/queues/q/i/5/00000000000000000009"), ascii("a"))]));
    const late = takeLate(2);
    await lab.advance(1_000);
    await lab.run(setGate(context, "q", { kind: "size", size: 100, open: false, mode: "latch" }));
    expect(await lab.run(late)).toEqual([]);
    expect(await lab.run(readGate(context, "q"))).toMatchObject({ size: 100, open: false });
  });
});

test("a condition does not count members that have left the group", async () => {
  await lab.run(setGate(context, "q", { kind: "members", group: "g", size: 2, open: false, mode: "latch" }));
  await put("a");
  for (const key of ["m1", ".left"]) await lab.txn(txnOf([], [putOp(ascii(`/quorate/groups/g/${key}`), ascii("{}"))]));
  expect(await bodies()).toEqual([]);
  await lab.txn(txnOf([], [putOp(ascii("/quorate/groups/g/m2"), ascii("{}"))]));
  expect(await bodies()).toEqual(["a"]);
});

test("keys of other programs beside the messages are ignored", async () => {
  for (const place of ["i/5/", "d/000000000000001/5/", "f/000000000000001/", "x/"]) {
    await lab.txn(txnOf([], [putOp(ascii(`/quorate/queues/q/${place}note`), ascii("not ours"))]));
  }
  await put("a");
  const [message] = await got({ max: 5 });
  expect(message).toMatchObject({ body: "a" });
  await lab.run(rejectMessage(context, "q", message!.receipt!, { dead: true }));
  expect(await lab.run(redriveDead(context, "q"))).toBe(1);
  expect(lab.keys("/quorate/queues/q/").filter(({ key }) => key.endsWith("/note"))).toHaveLength(4);
});

test("a waiting consumer gets a message even if the history is compacted in the meantime", async () => {
  const client = lab.client();
  const taken = await lab.run(takeMessages(client.context, "q"));
  await put("a");
  await put("b");
  await lab.run(lab.compact());
  const never = new AbortController();
  await lab.run(waitForMessages(client.context, "q", taken, never.signal));
  expect(await bodies()).toEqual(["a"]);
});
