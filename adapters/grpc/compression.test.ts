import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { GRPC_PREFIX_BYTES, grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import { type Bytes, ascii } from "../../core/bytes/bytes.ts";
import { Compressor } from "./compression.ts";

const unpacked = (framed: Bytes): string => gunzipSync(Buffer.from(framed.slice(GRPC_PREFIX_BYTES), "latin1")).toString("latin1");

test("a short response is not compressed, and one of a few kilobytes is compressed synchronously", () => {
  const [compressor, short, longer] = [new Compressor(), ascii("v".repeat(1_000)), ascii("v".repeat(4_000))];
  expect(compressor.compress(short)).toBe(grpcMessage(short));
  expect(unpacked(compressor.compress(longer) as Bytes)).toBe(longer);
});

test("large responses are compressed in the thread pool, or sent uncompressed while its queue is full", async () => {
  const [compressor, large] = [new Compressor(4 * 20_000), ascii("v".repeat(10_000))];
  const replies = [compressor.compress(large), compressor.compress(large), compressor.compress(large)];
  expect(replies.map((reply) => reply instanceof Promise)).toEqual([true, true, false]);
  const [first, , third] = await Promise.all(replies.map(async (reply) => reply));
  expect([unpacked(first!) === large, third === grpcMessage(large)]).toEqual([true, true]);
  expect(unpacked(await compressor.compress(large)) === large).toBe(true);
});

test("a queued response is not compressed if its client has disconnected", async () => {
  const [compressor, large] = [new Compressor(), ascii("v".repeat(10_000))];
  let isGone = false;
  const replies = [compressor.compress(large), compressor.compress(large, { isGone: () => isGone })];
  isGone = true;
  expect((await Promise.all(replies.map(async (reply) => reply))).map((reply) => reply === grpcMessage(large))).toEqual([false, true]);
});
