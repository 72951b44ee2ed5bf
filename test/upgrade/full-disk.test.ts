/** A rolling upgrade from 0.9.0 while the disk of one member is full. The members agree, and no acknowledged write is lost. */
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { Agent } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { ask, base64, callV3, fromBase64 } from "../cluster/http.ts";
import { NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";
import { fill, mountTmpfs, unmount } from "../helpers/small-disk.ts";
import { Cluster, statusOf } from "../helpers/start-cluster.ts";
import { QUORATE_SCRIPT } from "../helpers/start-quorate.ts";
import { untilTrue } from "../helpers/until-ready.ts";

/** The last release in which one full disk stops all writes. */
const RELEASE = "ac7dc8f2";
/** The member on the small disk. */
const FULL = "m3";
const LARGE = "x".repeat(500_000);

const disk = hasRelease(RELEASE) ? mountTmpfs() : undefined;
const agent = new Agent({ keepAlive: true });
afterAll(() => {
  agent.destroy();
  if (disk !== undefined) unmount(disk);
});

/** Opens a watch of each API. @returns promises that resolve when their responses end */
async function openWatches(url: string): Promise<Promise<string>[]> {
  const responses = await Promise.all([
    fetch(`${url}/v1/watch?key=idle`, { headers: { accept: "text/event-stream" } }),
    fetch(`${url}/v2/keys/idle?wait=true`),
    fetch(`${url}/v3/watch`, { method: "POST", body: JSON.stringify({ create_request: { key: base64("idle") } }) }),
  ]);
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
  return responses.map((response) => response.text());
}

/** Puts the key "k" over gRPC. @returns the message of the refusal */
async function refusalOfGrpcPut(url: string): Promise<unknown> {
  const session = connect(url);
  try {
    const call = session.request({ ":method": "POST", ":path": "/etcdserverpb.KV/Put", "content-type": "application/grpc" });
    const [headers] = await once(call.end(Buffer.from("00000000030a016b", "hex")).resume(), "response");
    return (headers as Record<string, unknown>)["grpc-message"];
  } finally {
    session.close();
  }
}

test.skipIf(disk === undefined)(
  `members of 0.9.0 and of this release agree while a disk is full (needs root; ${NEEDS_HISTORY})`,
  async () => {
    const earlier = join(unpackRelease(RELEASE), "runtime-node", "quorate.js");
    const upgraded = new Set<string>();
    const cluster = await Cluster.start({
      size: 3,
      script: (name) => (upgraded.has(name) ? QUORATE_SCRIPT : earlier),
      dataDir: (name) => (name === FULL ? join(disk!, "data") : undefined),
    });
    onTestFinished(() => cluster.stop());
    const urlOf = (name: string): string => cluster.member(name).url;
    const until = (what: string, check: () => boolean | Promise<boolean>) =>
      untilTrue(check, { what: () => `${what}: ${cluster.member(FULL).process.output()}` });
    const upgrade = (name: string): Promise<void> => (upgraded.add(name), cluster.restart(name));
    const moveLeader = async (to: string): Promise<void> => {
      const body = JSON.stringify({ targetID: (await statusOf(urlOf(to)))?.id });
      await ask(agent, urlOf(await cluster.untilLeader()), "POST", "/v3/maintenance/transfer-leadership", body);
    };

    const acknowledged: string[] = [];
    let count = 0;
    /** Stores a new key, and overwrites a large value. @returns whether that was acknowledged */
    const write = async (name: string, large = ""): Promise<boolean> => {
      const key = `key/${count++}`;
      const success = [{ request_put: { key: base64(key) } }, { request_put: { key: base64("large"), value: base64(large) } }];
      const isDone = (await ask(agent, urlOf(name), "POST", "/v3/kv/txn", JSON.stringify({ success })))?.status === 200;
      if (isDone) acknowledged.push(key);
      return isDone;
    };
    const alarmsOf = async (name: string): Promise<number> =>
      (await callV3<{ alarms?: unknown[] }>(agent, urlOf(name), "/v3/maintenance/alarm", { action: "GET" })).alarms?.length ?? 0;
    const expectAgreement = async (): Promise<void> => {
      const hashes = new Set<number>();
      for (const url of cluster.urls) {
        const range = { key: base64("key/"), range_end: base64("key0") };
        await until(`${url} is ready`, async () => (await ask(agent, url, "GET", "/readyz"))?.status === 200);
        const { kvs } = await callV3<{ kvs: { key: string }[] }>(agent, url, "/v3/kv/range", range);
        expect(kvs.map(({ key }) => fromBase64(key))).toEqual(expect.arrayContaining(acknowledged));
        hashes.add((await callV3<{ hash: number }>(agent, url, "/v3/maintenance/hash", {})).hash);
      }
      expect(hashes.size).toBe(1);
    };

    // In 0.9.0, the full member raises the alarm.
    await until("m1 leads", async () => (await cluster.untilLeader()) === "m1" || (await moveLeader("m1"), false));
    await until(
      "there are two log segments",
      () => readdirSync(join(disk!, "data", "log")).filter((name) => name.endsWith(".log")).length === 2,
    );
    const filler = fill(disk!);
    while ((await alarmsOf("m1")) === 0) await write(FULL, LARGE);

    // After its upgrade, it ends its alarm, and passes writes on to a leader of 0.9.0.
    await upgrade(FULL);
    await until("the alarm ends", async () => (await alarmsOf("m1")) === 0);
    await until("a write succeeds", () => write(FULL));
    await expectAgreement();

    // It hands leadership over to a member of 0.9.0.
    const hasHandedOver = (): boolean => cluster.member(FULL).process.output().includes("handing over leadership for lack of disk space");
    await until("it hands over", async () => hasHandedOver() || (await moveLeader(FULL), false));
    await until("another member leads", async () => (await cluster.untilLeader()) !== FULL);
    await upgrade("m1");

    // When its reserve is used up, it ends its watches and is not ready. The others continue.
    const watches = await openWatches(urlOf(FULL));
    while (!cluster.member(FULL).process.output().includes("the disk is full")) await write("m1", LARGE);
    await Promise.all(watches);
    expect((await ask(agent, urlOf(FULL), "GET", "/readyz"))?.status).toBe(503);
    const unknownToken = { authorization: "abcdefghijklmnop.999999" };
    expect((await fetch(`${urlOf(FULL)}/v3/kv/range`, { method: "POST", headers: unknownToken, body: '{"key":"YQ=="}' })).status).toBe(503);
    expect(await refusalOfGrpcPut(urlOf(FULL))).toBe("there is no connection available");
    const metrics = (await ask(agent, urlOf(FULL), "GET", "/metrics"))?.text;
    expect(metrics).toContain(`quorate_member_stalled{name="${FULL}",directory="${join(disk!, "data")}"} 1`);
    expect((await ask(agent, urlOf("m1"), "GET", "/v1/incident"))?.text).toContain(`The disk of ${FULL} (${join(disk!, "data")})`);
    for (const name of ["m1", "m2"]) await until(`${name} accepts a write`, () => write(name));
    expect(await alarmsOf("m2")).toBe(0);

    rmSync(filler);
    await expectAgreement();
    await upgrade("m2");
    await expectAgreement();
  },
);
