import { expect, test } from "vitest";
import { isSharedLease } from "../../core/store/lease/shared-lease-ids.ts";
import { nodesIn } from "./v2-tree.ts";

test("the lease of a node is not shared, even if the digest of its key has the prefix of shared leases", () => {
  const [pair] = nodesIn({ key: "/secret/k4779", value: "", ttl: 60 }, "dump.json");
  expect(isSharedLease(pair!.lease!.id)).toBe(false);
});
