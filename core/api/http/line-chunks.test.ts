import { expect, test } from "vitest";
import { ascii } from "../../bytes/bytes.ts";
import { LineFramer, writingLines } from "./line-chunks.ts";

test("a write with several lines has a chunk for each, also for a last one without a line break", () => {
  expect(new LineFramer().frame(ascii("a\n0123456789\nend"))).toBe("2\r\na\n\r\nb\r\n0123456789\n\r\n3\r\nend\r\n");
});

test("the parts of a long line are one chunk, and are passed on at once", () => {
  const framer = new LineFramer();
  expect([framer.frame(ascii("ab"), 6), framer.frame(ascii("cd")), framer.isInChunk]).toEqual(["6\r\nab", "cd", true]);
  expect([framer.frame(ascii("e\nf\n")), framer.isInChunk]).toEqual(["e\n\r\n2\r\nf\n\r\n", false]);
});

test("a host that frames by itself gets one write for each line, unless that is too long to hold", () => {
  const written: string[] = [];
  const sink = writingLines({ write: (chunk) => written.push(chunk) < 3, onDrain() {}, onClose() {}, end() {} });
  const results = [sink.write(ascii("a\nb\n")), sink.write(ascii("c"), 3), sink.write(ascii("d\n"))];
  sink.write(ascii("long"), 100_000_000);
  expect([written, results]).toEqual([
    ["a\n", "b\n", "cd\n", "long"],
    [true, true, false],
  ]);
});
