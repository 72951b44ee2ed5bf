/** A full store grants no lease, so a registration has to keep the one that it has. */
import { expect, test } from "vitest";
import { V1Cluster } from "../../helpers/v1-cluster.ts";

test("a running instance stays listed in a full store after an outage that its lease has survived", () =>
  V1Cluster.run(async (cluster) => {
    let isOutage = false;
    // The lease survives because renewals arrive, but the client cannot know that.
    const q = cluster.client(async (deliver) => {
      const response = await deliver(0);
      if (isOutage) throw new TypeError("connection reset");
      return response;
    });
    const registration = await q.services.register("api", "a", { address: "10.0.0.7" }, { ttl: "5s" });
    const before = await q.services.list("api");
    await cluster.whileFull(async () => {
      isOutage = true;
      await cluster.time.sleep(6_000);
      isOutage = false;
      await cluster.time.sleep(20_000);
      expect(await q.services.list("api")).toEqual(before);
    });
    await registration.leave();
    expect(cluster.lab.leases()).toEqual([]);
  }));
