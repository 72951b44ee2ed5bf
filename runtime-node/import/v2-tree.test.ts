import { expect, test } from "vitest";
import { isSharedLease } from "../../core/store/lease/shared-lease-ids.ts";
import { nodesIn } from "./v2-tree.ts";

test("the lease of a node is not shared, also if the digest of its key begins like those that are", () => {
  const [pair] = nodesIn({ key: "/secret/k4779", value: "", ttl: 60 }, "dump.json");
  expect(isSharedLease(pair!.lease!.id)).toBe(false);
});
