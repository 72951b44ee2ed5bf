import { expect, test } from "vitest";
import type { Bytes } from "../bytes/bytes.ts";
import { modifiedAt, putOp } from "../recipes/requests.ts";
import { changesOf } from "./scoped-changes.ts";

const VALUE = "1" as Bytes;

test("a put only creates a key if a condition says that it does not exist, also among thousands", () => {
  const keys = Array.from({ length: 30_000 }, (_, at) => `app/${at}` as Bytes);
  const compare = keys.map((key, at) => modifiedAt(key, at % 2));
  const startMs = performance.now();
  const needs = keys.map((key) => changesOf(putOp(key, VALUE) as Parameters<typeof changesOf>[0], compare)[0]);
  expect(needs.slice(-2)).toEqual(["create", "put"]);
  expect(performance.now() - startMs).toBeLessThan(5_000); // a quadratic comparison takes longer
});
