/**
 * Members of the newest release are replaced by this build one at a time while clients write, go back, and are upgraded again. Nothing
 * acknowledged is lost, and all members have the same state after every step.
 */
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { Cluster } from "../../support/servers/start-cluster.ts";
import { QUORATE_SCRIPT } from "../../support/servers/start-quorate.ts";
import { InvoiceApp } from "./rolling-app.ts";
import { type Build, FLAGS, Load, NAMES, TEST_MS_MAX, type Workload, expectSameState } from "./rolling-cluster.ts";

/** Restarts one member at a time under load. @param install selects the build with which a stopped member starts */
async function replaceMembers(cluster: Cluster, loads: readonly Workload[], install: (name: string) => void): Promise<void> {
  for (const name of NAMES) {
    for (const load of loads) load.start();
    await cluster.member(name).process.kill("SIGTERM");
    await Promise.all(loads.map((load) => load.more())); // the other members continue
    install(name);
    await cluster.restart(name);
    await Promise.all(loads.map((load) => load.more()));
    await Promise.all(loads.map((load) => load.pause()));
    await expectSameState(cluster);
  }
}

describe.skipIf(!hasRelease(NEWEST_RELEASE)).each([NEWEST_RELEASE])(`a cluster of %s (${NEEDS_HISTORY})`, (release) => {
  test(
    "is upgraded, rolled back and upgraded again while jobs and locks are in use",
    async () => {
      const sources = unpackRelease(release);
      const builds = new Map<string, Build>();
      const cluster = await Cluster.start({
        size: 3,
        flags: [...FLAGS, "--push-hosts", "127.0.0.1"],
        script: (name) => (builds.get(name) === "this" ? QUORATE_SCRIPT : join(sources, "runtime-node", "quorate.js")),
      });
      onTestFinished(() => cluster.stop());
      const load = new Load(() => cluster.urls);
      onTestFinished(() => load.pause());
      await using app = await InvoiceApp.start(cluster.urls);

      for (const build of ["this", "earlier", "this"] as const)
        await replaceMembers(cluster, [load, app], (name) => builds.set(name, build));

      await app.expectNothingLostOrRepeated();
      expect(await load.missingAt(cluster.urls[0]!)).toEqual([]);
      await expectSameState(cluster);
    },
    TEST_MS_MAX,
  );
});
