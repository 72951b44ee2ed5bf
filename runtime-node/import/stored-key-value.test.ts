import { expect, test } from "vitest";
import { KEY_VALUE } from "../../core/api/v3/codec/messages.ts";
import { protobufEncoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { ascii } from "../../core/bytes/bytes.ts";
import { KeyValueReader } from "./stored-key-value.ts";

const encode = protobufEncoder(KEY_VALUE);
const IDS = [0, 7, 28, 35, 53, 56, 62].flatMap((bits) => [2n ** BigInt(bits), 2n ** BigInt(bits) + 5n, 2n ** BigInt(bits) - 1n]);

test.each([...IDS, 2n ** 63n - 1n, -1n, -(2n ** 63n)].map(String))("the ID %s of a lease is exact", (lease) => {
  const reader = new KeyValueReader();
  reader.read(Buffer.from(encode({ ...KEY_VALUE.defaults, key: ascii("k"), lease }), "latin1"));
  expect([reader.key, reader.lease]).toEqual(["k", lease]);
});
