/**
 * Members of the first and of the newest release are replaced by this build one at a time while clients write, go back, and are upgraded
 * again. Nothing acknowledged is lost, and all members have the same state after every step. Once the upgrade is complete, the first release
 * is refused by name.
 */
import { Agent } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ask, base64, callV3, callV3Until, changeMembers } from "../cluster/http.ts";
import { WAIT_TIMEOUT_MS } from "../helpers/wait-timeout.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../helpers/release.ts";
import { Cluster } from "../helpers/start-cluster.ts";
import { runCommand } from "../helpers/run-command.ts";
import { QUORATE_SCRIPT } from "../helpers/start-quorate.ts";
import { untilTrue } from "../helpers/until-ready.ts";
import { InvoiceApp } from "./rolling-app.ts";
import { onlyInMatrix } from "../helpers/matrix.ts";

const agent = new Agent({ keepAlive: true });
const NAMES = ["m1", "m2", "m3"];
/** Members take and send snapshots all the time. */
const FLAGS = ["--snapshot-count", "100"];
/** What clients have to get done between two steps. */
const WRITES = 20;
/** Servers are started a dozen times, one after the other. */
const TEST_MS_MAX = 10 * WAIT_TIMEOUT_MS;
const COMPLETE = "the upgrade is complete";
const TOO_OLD = /newer release|too old for this cluster/;

type Build = "earlier" | "this";

/** Clients that work while members are replaced. */
interface Workload {
  start(): void;
  /** Resolves when they have made further progress. */
  more(): Promise<void>;
  pause(): Promise<void>;
}

/** Clients that write different kinds of data through any member, and know what was acknowledged. */
class Load implements Workload {
  readonly #urls: () => readonly string[];
  readonly #acknowledged = new Map<string, string>();
  #isPaused = false;
  #running: Promise<void>[] = [];
  #sent = 0;

  constructor(urls: () => readonly string[]) {
    this.#urls = urls;
  }

  start(): void {
    this.#isPaused = false;
    this.#running = [0, 1, 2].map((client) => this.#run(client));
  }

  /** Resolves when all requests are answered. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all(this.#running);
  }

  async #run(client: number): Promise<void> {
    while (!this.#isPaused) {
      const value = `${this.#sent++}`;
      const urls = this.#urls();
      const url = urls[Number(value) % urls.length]!;
      const key = `/load/${client}/${value}`;
      const reply =
        client === 0
          ? await ask(agent, url, "PUT", `/v2/keys${key}`, `value=${value}&ttl=100000`, "application/x-www-form-urlencoded")
          : await ask(agent, url, "POST", "/v3/kv/txn", JSON.stringify(txnOf(key, value)));
      if (reply?.status === 200 || reply?.status === 201) this.#acknowledged.set(key, value);
    }
  }

  /** Waits for further acknowledged writes. */
  async more(): Promise<void> {
    const before = this.#acknowledged.size;
    await untilTrue(async () => this.#acknowledged.size >= before + WRITES, { what: () => `${WRITES} writes after ${before}` });
  }

  /** The acknowledged writes that a member does not have. */
  async missingAt(url: string): Promise<string[]> {
    const request = { key: base64("/load/"), range_end: base64("/load0") };
    const { kvs } = await callV3Until<{ kvs: { key: string; value?: string }[] }>(agent, url, "/v3/kv/range", request);
    const found = new Map(kvs.map(({ key, value = "" }) => [key, value]));
    return [...this.#acknowledged].filter(([key, value]) => found.get(base64(key)) !== base64(value)).map(([key]) => key);
  }
}

const txnOf = (key: string, value: string) => ({
  compare: [{ key: base64(key), target: "VERSION", result: "EQUAL", version: "0" }],
  success: [{ request_put: { key: base64(key), value: base64(value) } }, { request_put: { key: base64("last"), value: base64(key) } }],
});

/** Waits until all members have applied the same entries, and compares their states. */
async function expectSameState(cluster: Cluster): Promise<void> {
  let hashes: number[] = [];
  let seen = "";
  await untilTrue(
    async () => {
      const before = await cluster.statuses();
      const replies = await Promise.all(cluster.urls.map((url) => callV3<{ hash: number }>(agent, url, "/v3/maintenance/hash", {})));
      const after = await cluster.statuses();
      const applied = [...before.values(), ...after.values()].map((status) => status.applied);
      hashes = replies.map(({ hash }) => hash);
      seen = applied.join();
      return applied.length === 2 * replies.length && new Set(applied).size === 1;
    },
    { what: () => `all members have applied the same entries: ${seen}` },
  );
  expect(new Set(hashes).size, `the hashes ${hashes.join()}`).toBe(1);
}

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

describe.skipIf(!hasRelease(FIRST_RELEASE)).each(onlyInMatrix(FIRST_RELEASE))(`a cluster of %s (${NEEDS_HISTORY})`, (release) => {
  test(
    "is upgraded one member at a time under load, and back until the upgrade is complete",
    async () => {
      const first = join(unpackRelease(release), "runtime-node", "quorate.js");
      const builds = new Map<string, Build>();
      let hold = "72h";
      const isFirst = (name: string): boolean => builds.get(name) !== "this";
      const cluster = await Cluster.start({
        size: 3,
        flags: FLAGS,
        script: (name) => (isFirst(name) ? first : QUORATE_SCRIPT),
        env: (name): Record<string, string> => (isFirst(name) ? {} : { QUORATE_UPGRADE_HOLD: hold }),
      });
      const load = new Load(() => cluster.urls);
      const replaceAll = (build: Build): Promise<void> => replaceMembers(cluster, [load], (name) => builds.set(name, build));
      try {
        await replaceAll("this");
        await expectHoldReported(cluster.urls[0]!);
        await replaceAll("earlier");
        hold = "0s";
        await replaceAll("this");
        load.start();
        await untilTrue(async () => cluster.members.every(({ process }) => process.output().includes(COMPLETE)), { what: () => COMPLETE });
        await load.more();
        await load.pause();
        expect(await load.missingAt(cluster.urls[0]!)).toEqual([]);
        await expectSameState(cluster);

        // From now on, the first release cannot follow. It stops with the reason, and this build continues with the same data.
        await cluster.member("m3").process.kill("SIGTERM");
        builds.set("m3", "earlier");
        await cluster.restart("m3", [], false);
        expect((await cluster.member("m3").process.exited).code).not.toBe(0);
        expect(cluster.member("m3").process.output()).toMatch(TOO_OLD);
        builds.set("m3", "this");
        await cluster.restart("m3");

        // The same applies to a new member.
        const place = await cluster.place("m4");
        await changeMembers(agent, cluster.urls[0]!, "add", { peerURLs: [place.advertised] });
        const refused = await cluster.join(place, false);
        expect((await refused.process.exited).code).not.toBe(0);
        expect(refused.process.output()).toMatch(TOO_OLD);
        cluster.forget("m4");
        builds.set("m4", "this");
        await cluster.join(place);
        await expectSameState(cluster);
        expect(await load.missingAt(place.url)).toEqual([]);
      } finally {
        await load.pause();
        await cluster.stop();
      }
    },
    TEST_MS_MAX,
  );
});

const WITH_JOBS = [...onlyInMatrix("16e4028e", "e37e182e", "4f778c2a", "05ebb5c5", "ac7dc8f2"), NEWEST_RELEASE];

describe.skipIf(!WITH_JOBS.every(hasRelease)).each(WITH_JOBS)(`a cluster of %s (${NEEDS_HISTORY})`, (release) => {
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
      await using app = await InvoiceApp.start(cluster.urls, await import(join(sources, "client", "all.ts")));

      for (const build of ["this", "earlier", "this"] as const)
        await replaceMembers(cluster, [load, app], (name) => builds.set(name, build));

      await app.expectNothingLostOrRepeated();
      expect(await load.missingAt(cluster.urls[0]!)).toEqual([]);
      await expectSameState(cluster);
    },
    TEST_MS_MAX,
  );
});
