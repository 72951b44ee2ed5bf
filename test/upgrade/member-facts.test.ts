/** A member must keep understanding the facts in the fixture, because peers of earlier releases report them during a rolling upgrade. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { DEDUP_PREFIX } from "../../core/recipes/dedup.ts";
import { keysUnder, readOf } from "../../core/recipes/requests.ts";
import { parseMemberFacts } from "../../core/replica/member-facts.ts";
import { V1Cluster } from "../helpers/v1-cluster.ts";

const reported: unknown = JSON.parse(readFileSync(new URL("fixtures/member-facts.json", import.meta.url), "utf8"));

function run(work: (cluster: V1Cluster) => Promise<void>, isOpen = true): Promise<void> {
  const withFacts = (cluster: V1Cluster): Promise<void> => {
    cluster.facts = { ...parseMemberFacts(reported)!, aheadMs: 0, tookMs: 0 };
    return work(cluster);
  };
  return V1Cluster.run(withFacts, { isOpen });
}

const read = async (cluster: V1Cluster, path: string): Promise<unknown> => (await cluster.request("GET", path)(0)).json();

test("the callers of a service without an instance are listed", () =>
  run(async (cluster) => {
    const callers = [{ kind: "request", user: "shop", token: "k3v9", address: "192.0.2.7", time: 1_799_000_050_000 }];
    expect(await read(cluster, "/v1/expired-services")).toMatchObject({ outages: [{ service: "stock", callers }] });
  }));

test("the directory on a full disk is named", () =>
  run(async (cluster) => {
    const summary = expect.stringContaining("The disk of m1 (/var/lib/quorate) is nearly full");
    expect(await read(cluster, "/v1/incident")).toMatchObject({ summary });
  }));

test("the report says that other machines are refused", () =>
  run(async (cluster) => {
    expect(await read(cluster, "/v1/incident")).toMatchObject({
      members: expect.arrayContaining([expect.objectContaining({ exposure: "refused" })]),
    });
  }));

test("a user's idempotency key takes one record, since the peers read its owner", () => {
  const isOpen = false; // an anonymous caller's key always takes one
  return run(async (cluster) => {
    const recordsAfter = async (key: string): Promise<number> => {
      await cluster.request("POST", "/v1/counters/c", { add: 1 }, { "idempotency-key": key })(0);
      return cluster.members[0]!.store.range(readOf(keysUnder(DEDUP_PREFIX))).kvs.length;
    };
    await cluster.time.sleep(5_000); // until the member asks its peers again
    const before = await recordsAfter("asks the peers");
    expect(await recordsAfter("k")).toBe(before + 1);
  }, isOpen);
});
