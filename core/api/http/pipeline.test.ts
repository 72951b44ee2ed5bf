import { expect, test } from "vitest";
import { Access } from "./access.ts";
import { serveFetch } from "./exchange-fetch.ts";
import { Pipeline } from "./pipeline.ts";
import { RouteTable } from "./route-table.ts";

const store = {
  table: new RouteTable([{ method: "*", path: "/fails", kind: "unary", handle: () => Promise.reject(new Error("planted")) }]),
  access: new Access({ corsOrigins: ["*"], hosts: ["store.test"] }),
};

test("the report of an error has neither the credentials nor the body of the request", async () => {
  const reports: unknown[] = [];
  const pipeline = new Pipeline({ store, bodyBytesMax: 100, onError: (_, request) => reports.push(request) });
  await serveFetch(
    pipeline,
    new Request("http://store.test/fails", { method: "PUT", headers: { authorization: "secret" }, body: "secret" }),
  );
  expect(reports).toEqual([{ method: "PUT", path: "/fails", source: { request: "PUT /fails" } }]);
});

test.each([
  ["OPTIONS", "store.test", 200],
  ["GET", "other.test", 421],
])("%s for the host %s opens no namespace", async (method, host, status) => {
  const namespaces = { rules: { hostSuffix: null, names: null, namesSetting: "" }, storeOf: () => expect.unreachable() };
  const pipeline = new Pipeline({ store, namespaces, bodyBytesMax: 0, onError: () => {} });
  expect((await serveFetch(pipeline, new Request(`http://${host}/ns/new/fails`, { method }))).status).toBe(status);
});
