import { expect, test } from "vitest";
import { Access } from "./access.ts";
import { NAMESPACE_HEADER } from "./choose-namespace.ts";
import { OPERATIONS } from "../v1/operations.ts";

test("pages of other origins may send and read every header that v1 has", () => {
  const access = new Access({ corsOrigins: ["*"], hosts: ["*"] });
  const listed = (name: string, isPreflight: boolean) => access.corsFor("https://app.example", "/v1/kv/a", isPreflight)![name]!.split(", ");
  const operations = OPERATIONS.map(({ build }) => build());
  const sent = operations.flatMap(({ headers }) => Object.keys(headers?.shape ?? {}));
  expect(listed("access-control-allow-headers", true)).toEqual(expect.arrayContaining([...sent, NAMESPACE_HEADER]));
  const read = operations.flatMap(({ replies }) => Object.values(replies).flatMap(({ headers = {} }) => Object.keys(headers)));
  expect(listed("access-control-expose-headers", false)).toEqual(expect.arrayContaining(read.map((name) => name.toLowerCase())));
});
