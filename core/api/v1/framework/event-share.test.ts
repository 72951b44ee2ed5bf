import { expect, test } from "vitest";
import { gate } from "../../../../test/helpers/gate.ts";
import { settle } from "../../../../test/helpers/stream-call.ts";
import type { ReplySink } from "../../http/exchange.ts";
import { UNKNOWN_BYTES } from "../../chunk-throttle.ts";
import { ReplyMemory } from "../../reply-memory.ts";
import { EventShare, SHARE_CHARS } from "./event-share.ts";
import { Listing } from "./long-json.ts";
import type { V1Services } from "./services.ts";
import { eventStream } from "./waiting.ts";

/** A share, and the number of things that were done in each of its turns. */
function counted(): { readonly share: EventShare; readonly turns: readonly number[]; count(): void } {
  const turns = [0];
  const share = new EventShare(() => new Promise((resolve) => setImmediate(() => resolve(void turns.push(0)))));
  return { share, turns, count: () => void turns.push(turns.pop()! + 1) };
}

test.each([
  [0, 256],
  [SHARE_CHARS / 4, 4],
  [SHARE_CHARS * 2, 1],
])("of texts with %i characters, %i are encoded in a turn, in their order", async (chars, most) => {
  const { share, turns, count } = counted();
  let encoded = 0;
  const encode = (): number => (count(), encoded++);
  const order = await Promise.all(Array.from({ length: 600 }, async () => share.run(encode, () => chars)));
  expect([Math.max(...turns), order]).toEqual([most, [...order.keys()]]);
});

test("an exception goes to its caller alone", async () => {
  const { share } = counted();
  const all = ["1", "{", "3"].map(async (text) =>
    share.run(
      () => JSON.parse(text) as number,
      () => SHARE_CHARS,
    ),
  );
  expect((await Promise.allSettled(all)).map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
});

test("streams encode a large event one after another, and each gets all of it", async () => {
  const { share, turns, count } = counted();
  const services = { member: {}, shares: { events: share }, after: () => () => {}, monotonicMs: () => 0 } as unknown as V1Services;
  const value = "v".repeat(SHARE_CHARS);
  const read = (): Promise<string> =>
    new Promise((resolve) => {
      let text = "";
      const sink: ReplySink = { write: (chunk) => ((text += chunk), true), onDrain: () => {}, onClose: () => {}, end: () => resolve(text) };
      const { body } = eventStream(services, async function* () {
        yield { data: { toJSON: () => (count(), value) } };
      });
      if (typeof body === "function") body(sink);
    });
  expect(new Set(await Promise.all(Array.from({ length: 20 }, read)))).toEqual(new Set([`data: "${value}"\n\n`]));
  expect(Math.max(...turns)).toBe(1);
});

test("while a long text keeps a large piece and waits, only short ones begin", async () => {
  const share = new EventShare(() => Promise.resolve(), new ReplyMemory(UNKNOWN_BYTES));
  const begun: string[] = [];
  const text = function* (name: string): Generator<string, string, void> {
    begun.push(name);
    yield "x".repeat(UNKNOWN_BYTES);
    return "";
  };
  const [first, pause] = [share.pieces(text("first"), true), gate()];
  await first();
  const all = [first(() => pause.promise), share.pieces(text("long"), true)(), share.pieces(text("short"), false)()];
  await settle();
  expect(begun).toEqual(["first", "short"]);
  pause.resolve();
  await Promise.all(all.map(async (piece) => piece));
  expect(begun).toEqual(["first", "short", "long"]);
});

test("a stream lets go of a list that it has sent, which its source keeps until the next event", async () => {
  const services = {
    member: {},
    shares: { events: counted().share },
    after: () => () => {},
    monotonicMs: () => 0,
  } as unknown as V1Services;
  const data = new Listing([1, 2], 1);
  const { body } = eventStream(services, async function* () {
    yield { data };
  });
  let text = "";
  await new Promise<void>((end) => {
    if (typeof body === "function") body({ write: (chunk) => ((text += chunk), true), onDrain: () => {}, onClose: () => {}, end });
  });
  expect([text, [...data.slices()]]).toEqual(["data: [1,2]\n\n", ["null"]]);
});
