/** This build takes over the Durable Objects of releases that store rows instead of pages. */
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, describe, expect, test } from "vitest";
import { GENERAL_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { unsealing } from "../../../core/store/snapshot/snapshot-seal.ts";
import { readSnapshot } from "../../../core/store/snapshot/snapshot-reader.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { type WorkerOptions, startQuorateWorker, workerd } from "../../support/workers/start-quorate-worker.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

const ADMIN_TOKEN = "secret";
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const servers: ServerProcess[] = [];
afterEach(() => Promise.all(servers.splice(0).map((server) => server.stop())));

async function v3<T = object>(server: ServerProcess, path: string, body: object): Promise<T> {
  const reply = await fetch(`${server.url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  expect(reply.status, path).toBe(200);
  return (await reply.json()) as T;
}

const stateOf = async (server: ServerProcess): Promise<string> => {
  const { hash, header } = await v3<{ hash: number; header: { revision: string } }>(server, "maintenance/hash", {});
  return `${header.revision} ${hash}`;
};

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array, void, void> {
  yield* chunks;
}

/** The namespace's state-machine version. */
async function stateVersionOf(server: ServerProcess): Promise<number> {
  const reply = await fetch(`${server.url}/admin/namespaces/default/snapshot`, { headers: { authorization: `Bearer ${ADMIN_TOKEN}` } });
  const file = new Uint8Array(await reply.arrayBuffer());
  const { header } = await readSnapshot(unsealing(streamOf([file]), createHash("sha256")));
  return header.rules;
}

/** Writes data of several kinds. */
async function write(server: ServerProcess, name: string): Promise<void> {
  await v3(server, "kv/put", { key: base64(name), value: base64(name) });
  await v3(server, "kv/put", { key: base64("last"), value: base64(name) });
  const { ID } = await v3<{ ID: string }>(server, "lease/grant", { TTL: "6000" });
  await v3(server, "kv/put", { key: base64(`${name} leased`), lease: ID });
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const node = await fetch(`${server.url}/v2/keys/${name}`, { method: "PUT", body: "value=1&ttl=6000", headers: form });
  expect(node.status).toBe(201);
}

/** The metadata of the only namespace of a stopped Worker. */
function factsOf({ dataDir }: ServerProcess): Record<string, unknown> {
  for (const file of readdirSync(dataDir, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".sqlite"))) {
    const database = new DatabaseSync(join(dataDir, file));
    try {
      if (database.prepare("SELECT 1 FROM sqlite_master WHERE name = 'facts'").get() === undefined) continue;
      return Object.fromEntries(database.prepare("SELECT name, body FROM facts").all().map(({ name, body }) => [name, body])); // prettier-ignore
    } finally {
      database.close();
    }
  }
  throw new Error(`there is no namespace in ${dataDir}`);
}

/** All keys at a revision, and all leases with their keys. */
async function contentOf(server: ServerProcess, revision: string): Promise<unknown[]> {
  const { kvs } = await v3<{ kvs: unknown }>(server, "kv/range", { key: "AA==", range_end: "AA==", revision });
  const { leases } = await v3<{ leases: readonly { ID: string }[] }>(server, "lease/leases", {});
  const keysOf = async ({ ID }: { ID: string }) => [ID, (await v3<{ keys: unknown }>(server, "lease/timetolive", { ID, keys: true })).keys];
  return [kvs, await Promise.all(leases.map(keysOf))];
}

const isPossible = workerd !== undefined && hasRelease(FIRST_RELEASE);

describe.skipIf(!isPossible)(`a Durable Object of the first release (${NEEDS_HISTORY}, and where workerd is not there)`, () => {
  test("is upgraded, and cannot be rolled back", async () => {
    const first = { entry: join(unpackRelease(FIRST_RELEASE), "runtime-worker", "worker.ts") };
    let server = await startQuorateWorker(first);
    servers.push(server);
    const replace = async (options: WorkerOptions): Promise<void> => {
      await server.kill("SIGKILL");
      server = await startQuorateWorker({ ...options, directory: server.dataDir, port: server.port });
      servers.push(server);
    };
    const names = ["one", "two"];
    await write(server, "one");
    await replace({});
    await write(server, "two");

    await replace({ vars: { UPGRADE_HOLD: "0", ADMIN_TOKEN } });
    await untilTrue(async () => (await stateVersionOf(server)) === GENERAL_STATE_VERSION, { what: () => "the upgrade is complete" });
    const after = await stateOf(server);
    await replace({ ...first, waitReady: false });
    const refused = async (): Promise<boolean> => {
      await fetch(`${server.url}/v1/kv/one`).catch(() => {});
      return server.output().includes("a newer release has written them");
    };
    await untilTrue(refused, { what: () => `the first release refuses the tables: ${server.output()}` });
    await replace({});
    expect(await stateOf(server)).toBe(after);
    for (const name of names) expect(await (await fetch(`${server.url}/v1/kv/${name}`)).text()).toBe(name);
  });

  const withoutPages = [FIRST_RELEASE, "7599b8fe"];
  test.each(withoutPages)("of %s is migrated to pages, also with a restart in the middle", async (commit) => {
    const released = { entry: join(unpackRelease(commit), "runtime-worker", "worker.ts") };
    const vars = { UPGRADE_HOLD: "0", ADMIN_TOKEN };
    let server = await startQuorateWorker({ ...released, vars });
    servers.push(server);
    /** @returns the metadata in between */
    const replace = async (options: WorkerOptions): Promise<Record<string, unknown>> => {
      await server.kill("SIGKILL");
      const facts = factsOf(server);
      server = await startQuorateWorker({ ...options, directory: server.dataDir, port: server.port });
      servers.push(server);
      return facts;
    };
    await write(server, "one");
    for (let txn = 0; txn < 25; txn++) {
      const success = Array.from({ length: 100 }, (_, n) => ({
        request_put: { key: base64(`k\0${txn % 20}/${n}`), value: base64(`${txn}`) },
      }));
      await v3(server, "kv/txn", { success });
    }

    const [revision] = (await stateOf(server)).split(" ") as [string];
    const content = await contentOf(server, revision);

    await replace({ entry: join(import.meta.dirname, "..", "..", "system", "upgrade", "stalling-worker.ts"), vars });
    await untilTrue(async () => (await stateOf(server), server.output().includes("stalled")), { what: () => "the migration has begun" });
    expect(await contentOf(server, revision)).toEqual(content);
    await write(server, "halfway");
    const [halfway, later] = [await stateOf(server), await contentOf(server, revision)];
    expect(await replace({ ...released, waitReady: false })).toMatchObject({ format: "3", boundary: expect.stringMatching(/^"h/) });
    const isRefused = async (): Promise<boolean> => {
      await fetch(`${server.url}/v1/kv/one`).catch(() => {});
      return server.output().includes("the tables have format 3: a newer release has written them");
    };
    await untilTrue(isRefused, { what: () => `the release refuses the tables: ${server.output()}` });

    await replace({ vars });
    await untilTrue(async () => (await stateOf(server), !("boundary" in (await replace({ vars })))), { what: () => "the migration ends" });
    expect([await stateOf(server), await contentOf(server, revision)]).toEqual([halfway, later]);
    for (const name of ["one", "halfway"]) expect(await (await fetch(`${server.url}/v1/kv/${name}`)).text()).toBe(name);
  });
});
