import { expect, test } from "vitest";
import { AUTHOR_BYTES_MAX, type Author, formatAuthor, parseAuthor } from "./author.ts";

const NOBODY: Author = { user: "", token: "", address: "", request: "" };

test.each<Author>([
  { user: "ann", token: "jt1", address: "10.0.0.1", request: "r-1" },
  { ...NOBODY, address: "2001:db8::1" },
  { ...NOBODY, user: "Jürgen 🙂" },
])("an author survives encoding: %j", (author) => {
  expect(parseAuthor(formatAuthor(author))).toEqual(author);
});

test("an unknown author is encoded as empty", () => {
  expect([formatAuthor(NOBODY), parseAuthor(formatAuthor(NOBODY))]).toEqual(["", null]);
});

test("long fields are cut, and none ends early", () => {
  const long = formatAuthor({ user: "ü".repeat(9_999), token: "ü".repeat(9_999), address: "ü".repeat(9_999), request: "ü".repeat(9_999) });
  expect(long.length).toBeLessThanOrEqual(AUTHOR_BYTES_MAX);
  expect(parseAuthor(long)!.user).toBe(`${"ü".repeat(99)}…`);
  expect(parseAuthor(formatAuthor({ ...NOBODY, user: "a\0b", request: "r" }))).toEqual({ ...NOBODY, user: "a b", request: "r" });
});
