import { expect, test } from "vitest";
import { Scope } from "../tokens/scope.ts";
import { type Caller, formatPermissionsKey } from "./caller.ts";

const withToken = (entry: string, exp: number, tokenId = "t"): Caller => ({
  user: "ann",
  tokenId,
  scope: new Scope({ restrictions: [{ allow: [entry], exp }] }),
});

test("callers have the same permissions key only if nothing that grants or ends their access differs", () => {
  const token = withToken("queues:a:take", 9);
  const others = [withToken("queues:b:take", 9), withToken("queues:a:take", 8), withToken("queues:a:take", 9, "u"), { ...token, user: "" }];
  const callers = [token, ...others, { user: "" }, { user: null }, { user: "ann" }, { user: "ann", revision: 1 }, { user: "bob" }];
  expect(new Set(callers.map(formatPermissionsKey)).size).toBe(callers.length);
  expect(formatPermissionsKey(withToken("queues:a:take", 9))).toBe(formatPermissionsKey(token));
});
