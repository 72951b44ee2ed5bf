import { describe, expect, test } from "vitest";
import { ascii } from "../../bytes/bytes.ts";
import { encodeEvent, encodeNode } from "./json.ts";

describe("encodeNode()", () => {
  const node = { path: ascii("/a"), value: ascii("1"), createdIndex: 2, modifiedIndex: 3, expiresAt: null };

  test("has etcd's order of fields and rounds a TTL up", () => {
    expect(encodeNode(node, 0)).toBe('{"key":"/a","value":"1","modifiedIndex":3,"createdIndex":2}');
    expect(encodeNode({ ...node, expiresAt: 10_001 }, 0)).toBe(
      '{"key":"/a","value":"1","expiration":"1970-01-01T00:00:10.001Z","ttl":11,"modifiedIndex":3,"createdIndex":2}',
    );
    expect(encodeNode({ ...node, value: null }, 0)).toBe('{"key":"/a","dir":true,"modifiedIndex":3,"createdIndex":2}');
  });

  test("leaves out a TTL of zero seconds, and rounds negative ones toward zero", () => {
    expect(encodeNode({ ...node, expiresAt: 1000 }, 1020)).not.toContain("ttl");
    expect(encodeNode({ ...node, expiresAt: 1000 }, 2500)).toContain('"ttl":-1,');
  });

  test("the root has neither key nor indexes", () => {
    expect(encodeNode({ path: ascii("/"), value: null, createdIndex: 0, modifiedIndex: 0, expiresAt: null }, 0)).toBe('{"dir":true}');
  });

  test("a removed directory is reported as a directory", () => {
    const gone = { path: ascii("/d"), value: null, createdIndex: 2, modifiedIndex: 5, expiresAt: null };
    const event = { action: "delete", node: gone, prev: { ...gone, modifiedIndex: 2 } } as const;
    expect(encodeEvent(event, 0)).toBe(
      '{"action":"delete","node":{"key":"/d","dir":true,"modifiedIndex":5,"createdIndex":2},"prevNode":{"key":"/d","dir":true,"modifiedIndex":2,"createdIndex":2}}\n',
    );
    expect(encodeEvent({ ...event, prev: { ...event.prev, value: ascii("x") } }, 0)).toContain('"node":{"key":"/d","modifiedIndex":5,');
  });
});
