import { expect, test } from "vitest";
import { routerOf } from "./dispatch.ts";
import { operation } from "./operation.ts";
import { empty } from "./reply.ts";

test("an operation is built once, for its first request", () => {
  const built: string[] = [];
  const operations = ["/v1/used", "/v1/unused"].map((path) =>
    operation("GET", path, () => {
      built.push(path);
      return { group: { tag: "test" }, summary: "Does nothing.", replies: {}, handle: () => empty(204, 1) };
    }),
  );
  const entry = routerOf(operations).find("GET", "/v1/used")!;
  expect(built).toEqual([]);
  expect(entry()).toBe(entry());
  expect(entry().operation).toBe(operations[0]!.build());
  expect(built).toEqual(["/v1/used"]);
});
