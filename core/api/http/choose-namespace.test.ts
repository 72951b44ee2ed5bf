import { expect, test } from "vitest";
import { chooseNamespace } from "./choose-namespace.ts";

const choose = (path: string, header: string | null = null, host = "example.org", names: ReadonlySet<string> | null = null) =>
  chooseNamespace(path, { header, host }, { hostSuffix: ".quorate.example.org", names, namesSetting: "--namespaces" });

test("the path takes precedence over the header, the header over the host name, and the default is last", () => {
  expect(choose("/ns/a/v3/kv/put", "b", "c.quorate.example.org")).toEqual({ name: "a", path: "/v3/kv/put", base: "/ns/a" });
  expect(choose("/v3/kv/put", "b", "c.quorate.example.org")).toEqual({ name: "b", path: "/v3/kv/put", base: "" });
  expect(choose("/v3/kv/put", null, "C.Quorate.example.org:8443")).toEqual({ name: "c", path: "/v3/kv/put", base: "" });
  expect(choose("/v3/kv/put")).toEqual({ name: "default", path: "/v3/kv/put", base: "" });
  expect([choose("/ns/a"), choose("/ns/a/")]).toEqual([
    { name: "a", path: "/", base: "/ns/a" },
    { name: "a", path: "/", base: "/ns/a" },
  ]);
});

test("an invalid name is rejected with the expected format, and a name that is not listed as unknown", () => {
  for (const name of ["", "A", "-a", "a-", "a.b", "a_b", "%61", "a".repeat(64)]) {
    expect(choose(`/ns/${name}/v1`)).toMatchObject({ status: 400, why: expect.stringContaining("must have 1 to 63 characters of a-z") });
  }
  expect(choose("/", "a b")).toMatchObject({ status: 400 });
  expect(choose(`/ns/${"a".repeat(63)}/`)).toMatchObject({ path: "/" });
  expect(choose("/ns/b/", null, "", new Set(["a"]))).toMatchObject({ status: 404 });
  expect(choose("/ns/a/", null, "", new Set(["a"]))).toMatchObject({ name: "a" });
});

test("the first of the endpoints that etcd's Go client 3.5.0 sends as its host selects the namespace", () => {
  for (const endpoints of ["http://a.quorate.example.org:2379", "a.quorate.example.org:2379;b.quorate.example.org:2379"]) {
    expect(choose("/", null, `#initially=[${endpoints}]`)).toMatchObject({ name: "a" });
  }
  expect(choose("/", null, "#initially=[http://10.0.0.1:2379]")).toMatchObject({ name: "default" });
});
