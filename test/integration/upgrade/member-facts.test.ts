/** A member must keep understanding the facts in the fixture, because peers of earlier releases report them during a rolling upgrade. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseMemberFacts } from "../../../core/replica/cluster/member-facts.ts";
import { V1Cluster } from "../../support/members/v1-cluster.ts";

const reported: unknown = JSON.parse(readFileSync(new URL("../../support/releases/member-facts.json", import.meta.url), "utf8"));

function run(work: (cluster: V1Cluster) => Promise<void>): Promise<void> {
  const withFacts = (cluster: V1Cluster): Promise<void> => {
    cluster.facts = { ...parseMemberFacts(reported)!, aheadMs: 0, tookMs: 0 };
    return work(cluster);
  };
  return V1Cluster.run(withFacts, { isOpen: true });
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
