import { expect, test } from "vitest";
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { NO_LEASE } from "../command.ts";
import { MemoryVersionStore } from "./memory-version-store.ts";
import { SHARED_BYTES_MAX, SHARED_VALUE_BYTES, sharedValue } from "./shared-values.ts";

const KEY = ascii("k");
const large = (letter: string): Bytes => ascii(letter.repeat(SHARED_VALUE_BYTES));

test("stores with values at the same offsets each read their own, including values replaced before the commit", () => {
  const stores = [new MemoryVersionStore(), new MemoryVersionStore()];
  const written = ["ab", "cd", "ef"].flatMap((letters) =>
    stores.map((store, at) => (store.put(KEY, large(letters[at]!), NO_LEASE), store.get(KEY)!.value[0])),
  );
  expect(written.join("")).toBe("abcdef");
});

test("a value is decoded only once while it is cached", () => {
  const memory = { serial: -1, bytes: new Uint8Array(SHARED_BYTES_MAX + 1) };
  const first = (): number => sharedValue(memory, 0, 1).charCodeAt(0);
  expect(first()).toBe(0);
  memory.bytes[0] = 1; // a real block is never overwritten
  expect(first()).toBe(0);
  sharedValue(memory, 1, SHARED_BYTES_MAX + 1);
  expect(first()).toBe(1);
});
