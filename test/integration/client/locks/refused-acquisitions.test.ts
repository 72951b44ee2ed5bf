/** An acquisition that reports `held` leaves no entry. A shared session would keep it, and later hold a lock that no call releases. */
import { expect, test, vi } from "vitest";
import { errTimeout } from "../../../../core/errors.ts";
import { REQUEST_ID_PREFIX } from "../../../../core/recipes/request-id.ts";
import { V1Cluster } from "../../../support/members/v1-cluster.ts";

const PATHS = ["/v1/locks/a?", "/v1/semaphores/a?limit=1&"];
const leasesWithKeys = ({ lab }: V1Cluster): string[] =>
  [...new Set(lab.keys("/quorate/").map(({ lease }) => lease))].filter((id) => id !== "0");

test.each(PATHS)("POST %s, if its wait ends while the outcome of joining is unknown", (path) =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", `${path}id=6&ttl=1h`)(0);
    const member = cluster.members[0]!;
    const propose = member.propose.bind(member);
    vi.spyOn(member, "propose").mockImplementationOnce(async (...given) => {
      await propose(...given);
      await cluster.time.sleep(400);
      throw errTimeout();
    });
    const headers = { "idempotency-key": REQUEST_ID_PREFIX + "5a".repeat(12) };
    const { status } = await cluster.request("POST", `${path}id=7&ttl=1h&wait=300ms`, undefined, headers)(0);
    expect([status, leasesWithKeys(cluster)]).toEqual([423, ["6"]]);
  }),
);

test("a call of the client, if its ticket arrives after the end of its wait", () =>
  V1Cluster.run(async (cluster) => {
    await cluster.request("POST", "/v1/locks/a?id=6&ttl=1h")(0);
    const statuses: number[] = [];
    const q = cluster.client(async (deliver) => {
      const reply = await deliver(0);
      statuses.push(reply.status);
      if (reply.status === 202) await cluster.time.sleep(200);
      return reply;
    });
    const session = await q.session({ ttl: "1h" });
    // Behind a load balancer, a request waits for at most 4 s.
    await expect(q.lock("a", { session, wait: "4100ms" })).rejects.toMatchObject({ reason: "held" });
    expect(statuses.slice(-2)).toEqual([202, 423]);
    expect(leasesWithKeys(cluster)).toEqual(["6"]);
    await session.end();
  }));
