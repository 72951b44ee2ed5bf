import { expect, test } from "vitest";
import type { Bytes } from "../bytes/bytes.ts";
import { entryPermits, parseEntry } from "./entry.ts";
import type { Need } from "./verbs.ts";

/** @param keys one key, or a prefix followed by `*` */
function permits(entry: string, need: Need, keys: string): boolean {
  const isKey = !keys.endsWith("*");
  return entryPermits(parseEntry(entry), need, { text: keys.replace(/\*$/, "") as Bytes, isKey });
}

test.each<[string, Need, string, boolean]>([
  ["kv:a:read", "read", "a", true],
  ["kv:a:read", "put", "a", false],
  ["kv:a:write", "delete", "a", true],
  ["kv:a:write", "read", "a", false],
  ["kv:a:read", "read", "ab", false],
  ["kv:a:read", "read", "a*", false],
  ["kv:a*:read", "read", "ab*", true],
  ["kv:a*:read", "read", "b", false],
])("plain keys: %s, to %s %s: %s", (entry, need, keys, expected) => {
  expect(permits(entry, need, keys)).toBe(expected);
});

test.each<[string, Need, string, boolean]>([
  ["queues:q:manage", "read", "/quorate/targets/q", true],
  ["queues:q:manage", "read", "/quorate/targets/q2", false],
  ["queues:q:manage", "read", "/quorate/targets/q*", false],
  ["queues:q*:manage", "put", "/quorate/targets/q2*", true],
  ["queues:q:read", "read", "/quorate/targets/q", false],
  ["topics:t:publish", "create", "/quorate/dedup/topics/t/key", true],
  ["topics:t:publish", "delete", "/quorate/dedup/topics/t/key", false],
  ["topics:t:read", "read", "/quorate/dedup/topics/t/key", false],
])("secrets and dedup records: %s, to %s %s: %s", (entry, need, keys, expected) => {
  expect(permits(entry, need, keys)).toBe(expected);
});

test.each<[string, Need, string, boolean]>([
  ["locks:l:read", "read", "/quorate/locks/l/*", true],
  ["locks:l:read", "read", "/quorate/locks/l", true],
  ["locks:l:read", "read", "/quorate/locks/l*", false],
  ["locks:l:read", "read", "/quorate/locks/l2/a", false],
  ["locks:l:read", "read", "/quorate/rw/l/a", false],
  ["locks:l*:read", "read", "/quorate/locks/l*", true],
  ["locks:l:read", "write", "/quorate/locks/l/a", false],
  ["locks:l*:acquire", "put", "/quorate/locks/l2/a", true],
  ["barriers:b:close", "create", "/quorate/barriers/b", true],
  ["barriers:b:close", "write", "/quorate/barriers/b", true],
  ["barriers:b:close", "delete", "/quorate/barriers/b", false],
  ["barriers:b:close,open", "delete", "/quorate/barriers/b", true],
  ["config:c:read", "read", "/quorate/config-acks/c/*", true],
  ["config:c:publish", "put", "/quorate/config/c/a", true],
  ["config:c:publish", "put", "/quorate/config/c/.schema", false],
  ["config:c:publish", "put", "/quorate/config-acks/c/a", false],
  ["config:c:acknowledge", "put", "/quorate/config-acks/c/a", true],
  ["config:c:acknowledge", "put", "/quorate/config/c/a", false],
])("keys of a recipe: %s, to %s %s: %s", (entry, need, keys, expected) => {
  expect(permits(entry, need, keys)).toBe(expected);
});
