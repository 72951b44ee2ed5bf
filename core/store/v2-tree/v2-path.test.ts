import { expect, test } from "vitest";
import { ascii, successor } from "../../bytes/bytes.ts";
import { IN_TREE_BYTES_MAX, afterFaulty, ancestors, isBelow, isHiddenBelow, parentPath, pathOfKey } from "./v2-path.ts";

test("afterFaulty() accepts normalised paths and markers", () => {
  for (const key of ["/a", "/a/", "/a/b", "/a/.b", "/a/..b/", "/...", "/_a", "/a\0b"]) expect(afterFaulty(ascii(key))).toBeUndefined();
});

test("afterFaulty() skips all keys with the same invalid part", () => {
  expect(afterFaulty(ascii("/a//b/c"))).toBe("/a/0");
  expect(afterFaulty(ascii("//"))).toBe("/0");
  expect(afterFaulty(ascii("/a/../b"))).toBe("/a/..0");
  expect(afterFaulty(ascii("/a/./"))).toBe("/a/.0");
  expect(afterFaulty(ascii("/a/."))).toBe("/a/.\0");
  for (const key of ["", "/", "a", "a/b"]) {
    expect(afterFaulty(ascii(key))).toBe(successor(ascii(key)));
  }
  const longest = "/".padEnd(IN_TREE_BYTES_MAX, "x");
  expect(["", "a", "ab/c"].map((more) => afterFaulty(ascii(longest + more))?.slice(longest.length))).toEqual([undefined, "b", "b"]);
});

test("functions on paths return the expected values", () => {
  expect(ancestors(ascii("/a/b/c"))).toEqual(["/a", "/a/b"]);
  expect(ancestors(ascii("/a"))).toEqual([]);
  expect([parentPath(ascii("/a")), parentPath(ascii("/a/b")), pathOfKey(ascii("/a/"))]).toEqual(["/", "/a", "/a"]);
  expect(isBelow(ascii("/ab"), ascii("/a"))).toBe(false);
  expect(isBelow(ascii("/a/b"), ascii("/a"))).toBe(true);
  expect(isHiddenBelow(ascii("/d/_h/a"), ascii("/d"))).toBe(true);
  expect(isHiddenBelow(ascii("/d/_h/a"), ascii("/d/_h"))).toBe(false);
  expect(isHiddenBelow(ascii("/_h"), ascii("/"))).toBe(true);
});
