/** This build opens a data directory and a backup of each later release that changed a format. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FIRST_RELEASE, LATER_FORMATS, NEEDS_HISTORY, hasRelease, unpackReleaseInto } from "../helpers/release.ts";
import { freePort } from "../helpers/free-port.ts";
import { runCommand } from "../helpers/run-command.ts";
import { QUORATE_SCRIPT, startQuorate } from "../helpers/start-quorate.ts";
import { type ServerProcess, startServer } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { untilTrue } from "../helpers/until-ready.ts";

/** The release's state-machine version applies from the start, and members take frequent snapshots. */
const FLAGS = ["--upgrade-hold", "0s", "--snapshot-count", "50", "--namespaces", "*"];

async function ask(server: ServerProcess, method: string, path: string, body?: string): Promise<string> {
  const reply = await fetch(server.url + path, { method, ...(body === undefined ? {} : { body }) });
  const text = await reply.text();
  expect(reply.ok, `${method} ${path}: ${text}`).toBe(true);
  return text;
}

/** All keys of a store with their revisions, leases and values. */
async function allKeys(server: ServerProcess, store = ""): Promise<readonly unknown[]> {
  const { kvs } = JSON.parse(await ask(server, "POST", `${store}/v3/kv/range`, '{"key":"AA==","range_end":"AA=="}')) as { kvs: unknown[] };
  return kvs;
}

describe.skipIf(!hasRelease(FIRST_RELEASE))(`formats since the first release (${NEEDS_HISTORY})`, () => {
  // With one path for all releases, Node's compile cache covers the files that did not change between them.
  const sources = tempDir("release");

  test.each(Object.entries(LATER_FORMATS))("%s: %s", async (commit, added) => {
    const script = join(unpackReleaseInto(commit, sources), "runtime-node", "quorate.js");
    const dataDir = join(tempDir("formats"), "data");
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const args = [script, "serve", "--listen-client-urls", url, "--advertise-client-urls", url, "--data-dir", dataDir, ...FLAGS];
    const former = await startServer({ name: commit, command: process.execPath, args, port, dataDir });
    const changes = async (server: ServerProcess): Promise<string> =>
      added.startsWith("who")
        ? JSON.stringify((JSON.parse(await ask(server, "GET", "/v1/history?key=last")) as { changes: unknown }).changes)
        : "by";
    await untilTrue(
      async () => {
        await ask(former, "PUT", "/v1/kv/last", "x");
        return (await changes(former)).includes("by");
      },
      { what: () => "the rules of the release hold" },
    );
    await ask(former, "POST", "/v3/lease/grant", '{"ID":"7","TTL":"100000"}');
    await ask(former, "POST", "/v3/kv/put", '{"key":"bGVhc2Vk","value":"eA==","lease":"7"}');
    for (let n = 0; n < 120; n++) await ask(former, "PUT", `/v1/kv/key-${n}`, String(n));
    for (let n = 0; n < 5; n++) await ask(former, "PUT", `/ns/orders/v1/kv/key-${n}`, String(n));
    const [keys, orders, written] = [await allKeys(former), await allKeys(former, "/ns/orders"), await changes(former)];
    expect([keys.length, orders.length]).toEqual([122, 5]);
    const backup = join(dataDir, "..", "backup");
    const saved = await runCommand(process.execPath, [script, "snapshot", "save", backup, "--endpoints", url]);
    expect(saved, saved.stderr).toMatchObject({ code: 0 });
    await former.kill("SIGKILL");

    const now = await startQuorate({ dataDir, flags: FLAGS });
    expect(await allKeys(now)).toEqual(keys);
    expect(await allKeys(now, "/ns/orders")).toEqual(orders);
    expect(await changes(now)).toBe(written);
    await now.stop();

    const restored = join(dataDir, "..", "restored");
    const done = await runCommand(process.execPath, [QUORATE_SCRIPT, "snapshot", "restore", backup, "--data-dir", restored]);
    expect(done, done.stderr).toMatchObject({ code: 0 });
    const again = await startQuorate({ dataDir: restored, flags: FLAGS });
    expect((await allKeys(again)).length).toBe(keys.length);
    await again.stop();
  });
});
