import { expect, test } from "vitest";
import { settle } from "../../test/helpers/stream-call.ts";
import { ascii } from "../bytes/bytes.ts";
import { ReplyMemory } from "./reply-memory.ts";
import { SlicedReply } from "./sliced-reply.ts";

const MIB = 2 ** 20;

/** Replies that each keep some slices of a megabyte, with room for five. */
function replies() {
  const replyMemory = new ReplyMemory(5 * MIB);
  const timers = new Set<() => void>();
  const every = (_ms: number, call: () => void) => (timers.add(call), () => void timers.delete(call));
  let most = 0;
  const pause = async (): Promise<void> => void (most = Math.max(most, replyMemory.bytes));
  const open = (slices: number, bytes = MIB): SlicedReply => {
    const prepare = function* (): Generator<number, void, void> {
      for (let at = 0; at < slices; at++) yield bytes;
    };
    return new SlicedReply({ prepare, release: () => {} }, { pause, every, replyMemory });
  };
  return { replyMemory, timers, open, most: () => most };
}

test("replies that need more than there is are made one after the other", async () => {
  const { replyMemory, open, most } = replies();
  const send = async (reply: SlicedReply): Promise<void> => {
    await reply.prepare(() => true);
    for await (const _ of reply.pieces([ascii("a")]));
  };
  await Promise.all(Array.from({ length: 10 }, () => send(open(20))));
  expect(most()).toBeLessThanOrEqual((20 + 5 + 9) * MIB); // one reply, the limit, and the slice after which each of the others waits
  expect(replyMemory.bytes).toBe(0);
});

test("a client that does not read loses its reply, but only if a large one needs the memory", async () => {
  const { replyMemory, timers, open } = replies();
  const fire = (): Promise<void> => ([...timers].forEach((call) => call()), settle());
  const unread = open(6);
  await unread.prepare(() => true);
  const pieces = unread.pieces(["a", "b", "c", "d"].map(ascii));
  await pieces.next();
  await open(1, 1_000).prepare(() => true);
  await fire();
  expect((await pieces.next()).value).toBe("b");
  await fire();

  let isReady = false;
  void open(2)
    .prepare(() => true)
    .then(() => (isReady = true));
  await pieces.next();
  await fire();
  expect(isReady).toBe(false);
  await fire();
  expect([isReady, replyMemory.bytes]).toEqual([true, 2 * MIB + 1_000]);
  await expect(pieces.next()).rejects.toMatchObject({ reason: "timeout" });
});

test("nothing is kept for a client that leaves before the first piece", async () => {
  const { replyMemory, timers, open } = replies();
  const reply = open(6);
  await reply.prepare(() => true);
  await reply.pieces([]).return();
  expect([replyMemory.bytes, timers.size]).toEqual([0, 0]);
});
