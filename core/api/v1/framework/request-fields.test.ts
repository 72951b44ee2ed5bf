import { expect, test } from "vitest";
import { EMPTY } from "../../../bytes/bytes.ts";
import { callsOperation } from "../operations/calls.ts";
import { RequestFields } from "./request-fields.ts";

test("a repeated query parameter is parsed in linear time", () => {
  const request = { method: "POST", path: "/v1/calls", query: "a&".repeat(60_000), body: EMPTY, header: () => undefined };
  const startMs = Date.now();
  expect(() => new RequestFields(callsOperation.build()).query(request)).toThrow("is not a parameter");
  expect(Date.now() - startMs).toBeLessThan(3_000);
});
