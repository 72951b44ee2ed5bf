import { expect, test } from "vitest";
import { settle } from "../../test/helpers/stream-call.ts";
import { ascii } from "../bytes/bytes.ts";
import { ReplyMemory } from "./reply-memory.ts";
import { SlicedReply } from "./sliced-reply.ts";

test("when the heap is nearly used up, replies are refused or broken off, however far they are", async () => {
  const replyMemory = new ReplyMemory(1);
  let released = 0;
  const replyOf = (bytes: number): SlicedReply =>
    new SlicedReply(
      {
        *prepare() {
          yield bytes;
        },
        release: () => released++,
      },
      { pause: settle, every: () => () => {}, replyMemory },
    );
  const [ended, waiting, sending, queued] = [0, 1e6, 1e6, 0].map(replyOf) as [SlicedReply, SlicedReply, SlicedReply, SlicedReply];
  ended.end();
  await sending.prepare(() => true);
  const pieces = sending.pieces([ascii("a"), ascii("b")]);
  await pieces.next();
  const prepared = waiting.prepare(() => true);
  await settle();
  expect([replyMemory.shed(), replyMemory.bytes, released]).toEqual([3, 0, 4]);
  const outcomes = await Promise.allSettled([pieces.next(), prepared, queued.prepare(() => true)]);
  expect(outcomes).toMatchObject(Array(3).fill({ reason: { reason: "timeout" } }));
});
