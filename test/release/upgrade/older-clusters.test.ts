/** Members of older releases cannot run beside this build: they are refused, and upgraded with all members stopped. */
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { callV3 } from "../../system/cluster/http.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { Cluster } from "../../support/servers/start-cluster.ts";
import { runCommand } from "../../support/host/run-command.ts";
import { QUORATE_SCRIPT } from "../../support/servers/start-quorate.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import { type Build, FLAGS, Load, NAMES, TEST_MS_MAX, agent, expectSameState } from "../../system/upgrade/rolling-cluster.ts";

const COMPLETE = /the upgrade is complete/;
const TOO_NEW = /newer release|too old for this cluster/;
const TOO_OLD = /runs a release before 0\.11: upgrade all members to 0\.11 first, or stop all members/;
/** The last release that cannot run beside this build. */
const RELEASE_0_10 = "a0cde24e";

/** The metric and `quorate doctor` agree that the hold ends in about 72 hours. */
async function expectHoldReported(url: string): Promise<void> {
  const readEndMs = async (): Promise<number> => {
    const page = await (await fetch(`${url}/metrics`)).text();
    return Math.round(1_000 * Number(/^quorate_upgrade_hold_end_timestamp_seconds (\S+)$/m.exec(page)![1]));
  };
  await untilTrue(async () => (await readEndMs()) > 0, { what: () => "the hold has begun" });
  const endMs = await readEndMs();
  expect(Math.round((endMs - Date.now()) / 3_600_000)).toBe(72);
  const { stdout } = await runCommand(process.execPath, [QUORATE_SCRIPT, "doctor", "--endpoints", url]);
  expect(stdout).toContain(`upgrade hold: ends at ${new Date(endMs).toISOString()}`);
}

/** Starts three members of an earlier release, and has clients write to them. */
async function startOlderCluster(release: string) {
  const earlier = join(unpackRelease(release), "runtime-node", "quorate.js");
  const builds = new Map<string, Build>();
  const env: Record<string, string> = {};
  const isThis = (name: string): boolean => builds.get(name) === "this";
  const cluster = await Cluster.start({
    size: 3,
    flags: FLAGS,
    script: (name) => (isThis(name) ? QUORATE_SCRIPT : earlier),
    env: (name) => (isThis(name) ? env : {}),
  });
  onTestFinished(() => cluster.stop());
  const load = new Load(() => cluster.urls);
  onTestFinished(() => load.pause());
  const write = async (): Promise<void> => {
    load.start();
    await load.more();
    await load.pause();
  };
  const restart = async (name: string, build: Build, waitReady = true): Promise<void> => {
    builds.set(name, build);
    await cluster.restart(name, [], waitReady);
  };
  const restartAll = async (build: Build): Promise<void> => {
    await Promise.all(cluster.members.map(({ process }) => process.kill("SIGTERM")));
    await Promise.all(NAMES.map((name) => restart(name, build)));
    await write();
    await expectSameState(cluster);
    expect(await load.missingAt(cluster.urls[0]!)).toEqual([]);
  };
  const untilLogged = (name: string, text: RegExp): Promise<void> => {
    const { process } = cluster.member(name);
    return untilTrue(async () => text.test(process.output()), { what: () => `${name} logs ${text}: ${process.output()}` });
  };
  await write();
  return { cluster, env, write, restart, restartAll, untilLogged };
}

describe.skipIf(!hasRelease(RELEASE_0_10))(`a cluster of 0.10.0 (${NEEDS_HISTORY})`, () => {
  test(
    "keeps running without a member of this build, which refuses it, and is upgraded with all members stopped",
    async () => {
      const { cluster, write, restart, restartAll, untilLogged } = await startOlderCluster(RELEASE_0_10);
      await restart("m3", "this", false);
      await Promise.all(NAMES.map((name) => untilLogged(name, TOO_OLD)));
      await write();
      expect((await cluster.statuses(["m3"])).get("m3")).toMatchObject({ leader: "0" });
      await restart("m3", "earlier");
      await expectSameState(cluster);

      const { url, peerUrl, dataDir } = await cluster.place("m4");
      const addresses = ["--listen-client-urls", url, "--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl];
      const flags = ["--name", "m4", "--data-dir", dataDir, ...addresses, "--join", cluster.urls[0]!];
      const { stderr } = await runCommand(process.execPath, [QUORATE_SCRIPT, "serve", ...flags]);
      expect(stderr).toMatch(TOO_OLD);
      expect((await callV3<{ members: unknown[] }>(agent, cluster.urls[0]!, "/v3/cluster/member/list", {})).members).toHaveLength(3);

      await restartAll("this");
    },
    TEST_MS_MAX,
  );
});

describe.skipIf(!hasRelease(FIRST_RELEASE)).each([FIRST_RELEASE])(`a cluster of %s (${NEEDS_HISTORY})`, (release) => {
  test(
    "is upgraded with all members stopped, and cannot go back",
    async () => {
      const { cluster, env, restart, restartAll, untilLogged } = await startOlderCluster(release);
      await restart("m3", "this", false);
      await untilLogged("m3", TOO_OLD);
      await restartAll("this");
      await expectHoldReported(cluster.urls[0]!);

      // The first release stops with the reason, and this build continues with the same data.
      await restart("m3", "earlier", false);
      expect((await cluster.member("m3").process.exited).code).not.toBe(0);
      expect(cluster.member("m3").process.output()).toMatch(TOO_NEW);
      await restart("m3", "this");
      env["QUORATE_UPGRADE_HOLD"] = "0s";
      await restartAll("this");
      await Promise.all(NAMES.map((name) => untilLogged(name, COMPLETE)));
    },
    TEST_MS_MAX,
  );
});
