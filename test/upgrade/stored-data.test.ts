/** This build opens the data that each release has written (fixtures/generate.ts). Needs no Git history. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { RELEASES } from "../helpers/release.ts";
import { runCommand } from "../helpers/run-command.ts";
import { PROJECT_ROOT, QUORATE_SCRIPT } from "../helpers/start-quorate.ts";
import { workerd } from "../helpers/start-quorate-worker.ts";
import type { ServerProcess } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { EARLY_REVISION, type Expected, type StoreRecord, connect, readKeys, signIn, storeUrl } from "./fixtures/content.ts";
import { AS_ADMIN, OPENED_AT_MS, clockArguments, startMemberAt, startWorkerAt } from "./fixtures/servers.ts";

/** A restore on a Worker raises the revision by this, and compacts the history. */
const RESTORE_BUMP = 1_000_000;
const MEMBER = { script: QUORATE_SCRIPT, flags: ["--upgrade-hold", "0s", "--namespaces", "*", "--push-hosts", "127.0.0.1"] };

let server: ServerProcess | undefined;
afterEach(() => server?.stop());

function unpackFixture(commit: string): Expected & { directory: string } {
  const directory = tempDir("fixture");
  execFileSync("tar", ["-xzf", join(import.meta.dirname, "fixtures", `${commit}.tar.gz`), "-C", directory]);
  return { directory, ...(JSON.parse(readFileSync(join(directory, "expected.json"), "utf8")) as Expected) };
}

/** Checks that a store responds as it did under the release, and that its permissions and recipes still work. */
async function expectIntact(
  { namespace, revision, keys, earlyKeys, reads, issued }: StoreRecord,
  { isBumped = false } = {},
): Promise<void> {
  const url = storeUrl(server!, namespace);
  const root = await signIn(url, "root");
  // Background jobs may already have written later revisions.
  expect.soft(await readKeys(root, revision + (isBumped ? RESTORE_BUMP : 0))).toEqual(keys);
  if (!isBumped) expect.soft(await readKeys(root, EARLY_REVISION)).toEqual(earlyKeys);
  for (const { request, response } of reads) {
    // Later releases may add properties.
    expect.soft({ response: await root(...request) }, `${namespace}: ${JSON.stringify(request)}`).toMatchObject({ response });
  }
  for (const { name, token, revokedToken, receipt } of issued) {
    const [key, queue] = [`/v1/kv/${name}/key`, `/v1/queues/${name}`];
    const user = await signIn(url, name);
    expect(await user("GET", key)).toBe("new");
    await expect(user("PUT", key, "x")).rejects.toThrow("HTTP 403");
    await expect(connect(url)("GET", key)).rejects.toThrow("HTTP 401");
    if (revokedToken !== undefined) await expect(connect(url, revokedToken)("GET", queue)).rejects.toThrow("HTTP 401");

    await expect(root("POST", `/v1/locks/${name}?wait=0s`)).rejects.toThrow("HTTP 423");
    await expect(root("POST", `/v1/limits/${name}/subject`)).rejects.toThrow("HTTP 429");
    expect(await root("POST", `/v1/counters/${name}`, { add: 5 }, { "idempotency-key": name })).toMatchObject({ value: 5 });

    const consumer = connect(url, token);
    expect(await consumer("POST", `${queue}/take?max=10&visibility=1h`)).toMatchObject([{ body: "visible" }]);
    await consumer("POST", `${queue}/ack`, { receipt });
    expect(await consumer("POST", `${queue}/take?max=10`)).toMatchObject([{ body: "next in group" }]);
  }
}

describe.each(RELEASES)("data of release %s", (commit) => {
  test("a data directory opens", async () => {
    const { directory, member } = unpackFixture(commit);
    server = await startMemberAt(OPENED_AT_MS, { ...MEMBER, dataDir: join(directory, "member") });
    for (const store of member) await expectIntact(store);
  });

  test("the backup of a member is restored", async () => {
    const { directory, member } = unpackFixture(commit);
    const dataDir = join(directory, "restored");
    // Keeps the history, because a background job may have written between the recorded revision and the backup.
    const restore = ["snapshot", "restore", join(directory, "member.snap"), "--data-dir", dataDir, "--bump-revision", "0"];
    const result = await runCommand(process.execPath, [...clockArguments(OPENED_AT_MS), QUORATE_SCRIPT, ...restore]);
    expect(result.code, result.stderr).toBe(0);
    server = await startMemberAt(OPENED_AT_MS, { ...MEMBER, dataDir });
    for (const store of member) await expectIntact(store);
  });

  test.skipIf(workerd === undefined)("Durable Objects open (needs workerd)", async () => {
    const { directory, worker } = unpackFixture(commit);
    server = await startWorkerAt(OPENED_AT_MS, { sources: PROJECT_ROOT, directory });
    const listed = await connect(server.url)("GET", "/admin/namespaces", undefined, AS_ADMIN);
    expect(listed).toMatchObject({ namespaces: [{ name: "default" }, { name: "orders" }] });
    for (const store of worker) await expectIntact(store);

    // The release has not recorded which namespace a file belongs to, so the download has to.
    const body = await (await fetch(`${server.url}/admin/namespaces/orders/snapshot`, { headers: AS_ADMIN })).arrayBuffer();
    const copy = await fetch(`${server.url}/admin/namespaces/copy/snapshot`, { method: "PUT", headers: AS_ADMIN, body });
    expect(await copy.json()).toMatchObject({ paused: true });
  });

  test.skipIf(workerd === undefined)("the backups of a Worker are restored (needs workerd)", async () => {
    const { directory, worker } = unpackFixture(commit);
    server = await startWorkerAt(OPENED_AT_MS, { sources: PROJECT_ROOT, directory: join(directory, "restored") });
    for (const store of worker) {
      const body = readFileSync(join(directory, `${store.namespace}.snap`));
      const response = await fetch(`${server.url}/admin/namespaces/${store.namespace}/snapshot`, {
        method: "PUT",
        headers: AS_ADMIN,
        body,
      });
      expect(response.status, await response.text()).toBe(200);
      await expectIntact(store, { isBumped: true });
    }
  });
});
