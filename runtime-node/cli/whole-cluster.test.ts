import { expect, test } from "vitest";
import type { Cluster } from "../connection/cluster.ts";
import { endpointsFlag } from "./whole-cluster.ts";

test.each([
  [["http://a:2379", "http://b:2379/ns/other"], "http://a:2379/ns/shop,http://b:2379/ns/shop"],
  [["unix://store.sock"], "URL/ns/shop"],
])("advice for the endpoints %j names all of them, because any one may be down", (endpoints, wanted) => {
  expect(endpointsFlag({ settings: { endpoints } } as unknown as Cluster, "shop")).toBe(`--endpoints ${wanted}`);
});
