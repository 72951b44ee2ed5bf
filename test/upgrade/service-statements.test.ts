/** Required and retired services in a cluster with members of 0.9, which know neither, and after a rollback to it. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ServiceRecords } from "../../diagnosis/incident.ts";
import { StoreAt, quorate } from "../helpers/namespace-lab.ts";
import { NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";
import { Cluster } from "../helpers/start-cluster.ts";
import { QUORATE_SCRIPT } from "../helpers/start-quorate.ts";

/** The last release without these statements. */
const RELEASE = "ac7dc8f2";
const SECRET = { "quorate-secret": "s" };

test.skipIf(!hasRelease(RELEASE))(`statements are harmless to ${RELEASE}, which keeps them (${NEEDS_HISTORY})`, async () => {
  const earlier = join(unpackRelease(RELEASE), "runtime-node", "quorate.js");
  let scriptOfLast = earlier;
  const cluster = await Cluster.start({ size: 3, script: (name) => (name === "m3" ? scriptOfLast : earlier) });
  onTestFinished(() => cluster.stop());
  const [old, last] = [new StoreAt(cluster.member("m1").url), new StoreAt(cluster.member("m3").url)];
  const at = (member: string, line: string) => quorate(...line.split(" "), "--endpoints", cluster.member(member).url);
  const register = (name: string) => old.fetch("PUT", `/v1/services/${name}/a?ttl=1h`, JSON.stringify({ address: "127.0.0.1" }), SECRET);
  async function restartLast(script: string): Promise<void> {
    scriptOfLast = script;
    await cluster.restart("m3");
    await cluster.untilLeader();
  }
  for (const name of ["web", "legacy", "returned"]) await register(name);
  for (const name of ["legacy", "returned"]) await old.fetch("DELETE", `/v1/services/${name}/a`, undefined, SECRET);

  await restartLast(QUORATE_SCRIPT);
  expect(await at("m1", "service require web")).toMatchObject({ code: 1, stderr: expect.stringContaining("Upgrade all members") });
  for (const line of ["require web --min 2", "remove legacy", "remove returned"])
    expect(await at("m3", `service ${line}`)).toMatchObject({ code: 0 });

  await restartLast(earlier);
  expect(await last.json("GET", "/v1/incident")).toMatchObject({ down: { count: 0 } });
  expect(Object.keys((await last.json<{ services: object }>("GET", "/v1/services")).services)).toEqual(["web"]);
  await register("returned");

  await restartLast(QUORATE_SCRIPT);
  const { required, retired } = await last.json<ServiceRecords>("GET", "/v1/expired-services");
  expect({ required, retired }).toEqual({ required: [{ service: "web", min: 2, usable: 1 }], retired: ["legacy"] });
});
