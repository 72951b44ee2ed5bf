import { expect, test } from "vitest";
import { type Bytes, ascii } from "./bytes.ts";
import { appendChunk, joinBytes } from "./chunks.ts";

function collected(sent: readonly string[]): Bytes[] {
  const chunks: Bytes[] = [];
  for (const one of sent) appendChunk(chunks, ascii(one), joinBytes);
  return chunks;
}

test("a message that is sent byte by byte is coalesced into few chunks", () => {
  const sent = Array.from({ length: 10_000 }, (_, at) => String(at % 7));
  const chunks = collected(sent);
  expect(joinBytes(chunks)).toBe(sent.join(""));
  expect(chunks).toHaveLength(10);
});

test("large chunks stay unchanged and in order", () => {
  const large = "l".repeat(2_000);
  expect(collected(["a", "b", large, "c", "", "d", large])).toEqual(["ab", large, "cd", large]);
});
