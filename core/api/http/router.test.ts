import { expect, test } from "vitest";
import { Router } from "./router.ts";

const router = new Router<string>();
for (const route of ["* /a/*", "GET /a/{x}", "PUT /a/{x}/{y}", "GET /a/{x}/{y}", "PUT /a/{x}/limit", "PUT /a/b", "GET /kv/{key*}"])
  router.add(...(route.split(" ") as [string, string]), route);

test.each([
  ["PUT", "/a/b", "PUT /a/b"],
  ["GET", "/a/b", "GET /a/{x}"],
  ["PUT", "/a/b/limit", "PUT /a/{x}/limit"],
  ["GET", "/a/b/limit", "GET /a/{x}/{y}"],
  ["POST", "/a/b/limit", "* /a/*"],
  ["GET", "/a//limit", "* /a/*"],
  ["GET", "/a/b%2Fc", "GET /a/{x}"],
  ["GET", "/a/constructor", "GET /a/{x}"],
  ["GET", "/a/*", "GET /a/{x}"],
  ["GET", "/kv/", "GET /kv/{key*}"],
  ["GET", "/kv/%FF//b", "GET /kv/{key*}"],
  ["GET", "/kv", undefined],
  ["PUT", "/kv/a", undefined],
])("%s %s matches %s", (method, path, route) => expect(router.find(method, path)).toBe(route));

test("patterns that differ only in parameter names conflict", () => {
  expect(() => router.add("GET", "/a/{other}", "")).toThrow("two routes");
});
