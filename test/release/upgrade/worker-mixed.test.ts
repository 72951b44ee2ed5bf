/** After a deployment or a rollback, active Durable Objects keep their code for some minutes. A Worker then calls another release. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { attenuate, revokeToken } from "../../../client/tiny.ts";
import { NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { WORKER_VARS, startClosedWorker } from "../../support/servers/start-deployed.ts";
import { workerd } from "../../support/workers/start-quorate-worker.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import { quorate } from "../../system/remote/cli.ts";

const THIS_BUILD = "this build";
const OWNER: string = WORKER_VARS.ADMIN_TOKEN;

/** The release of each part. The app's client is that of this build, because clients are upgraded first. */
type Mix = Readonly<Record<"worker" | "namespaces" | "directory", string>>;

/** Writes the main module of a Worker. @returns its path */
function writeEntry({ worker, namespaces, directory }: Mix): string {
  const from = (release: string, file = "runtime-worker/worker.ts"): string =>
    JSON.stringify(join(release === THIS_BUILD ? PROJECT_ROOT : unpackRelease(release), file));
  const entry = join(tempDir("mixed"), "entry.js");
  writeFileSync(
    entry,
    `import * as sdk from ${from(THIS_BUILD, "client/all.ts")};
    import store from ${from(worker)};
    import { createApp } from ${from(THIS_BUILD, "test/release/upgrade/worker-app.ts")};
    export { QuorateNamespace } from ${from(namespaces)};
    export { QuorateDirectory } from ${from(directory)};
    export default createApp(sdk, store);`,
  );
  return entry;
}

describe.skipIf(workerd === undefined || !hasRelease(NEWEST_RELEASE)).each([
  [THIS_BUILD, NEWEST_RELEASE],
  [NEWEST_RELEASE, THIS_BUILD],
])(`a Worker of %s with namespaces of %s (${NEEDS_HISTORY}, and without workerd)`, (deployed, previous) => {
  let server: ServerProcess;
  const servers: ServerProcess[] = [];
  let signups = 0;

  async function deploy(mix: Mix): Promise<void> {
    const last = servers.at(-1);
    await last?.kill("SIGKILL");
    const place = last && { directory: last.dataDir, port: last.port };
    server = await startClosedWorker({ ...place, entry: writeEntry(mix), vars: { PUSH_HOSTS: "127.0.0.1" }, callsLoopback: true });
    servers.push(server);
  }
  const send = (method: string, path: string, body: string | ArrayBuffer | null = null, token = OWNER): Promise<Response> =>
    fetch(server.url + path, { method, body, headers: { authorization: `Bearer ${token}` } });
  async function call(...args: Parameters<typeof send>): Promise<string> {
    const reply = await send(...args);
    const text = await reply.text();
    expect(reply.ok, `${args[1]}: ${text} ${server.output()}`).toBe(true);
    return text;
  }
  const statusWith = async (token: string, path = "services/orders"): Promise<number> =>
    (await send("GET", `/ns/shop/v1/${path}`, null, token)).status;

  /** Runs `quorate app`. @returns the token that it prints */
  const app = async (...args: string[]): Promise<string> =>
    parseEnv(await quorate(server.url, "app", ...args, "--token", OWNER))["QUORATE_TOKEN"]!;

  async function expectAppWorks(): Promise<void> {
    signups++;
    expect(JSON.parse(await call("POST", "/app/signup"))).toEqual({ customers: signups, remaining: 10 - signups });
    for (const name of ["welcome", "nightly", "prices"]) {
      const path = `/ns/shop/v1/kv/done/${name}`;
      await untilTrue(async () => (await send("GET", path)).ok, { what: () => `the job ${name} has run: ${server.output()}` });
      await call("DELETE", path);
    }
  }

  beforeAll(async () => {
    // A release need not open a namespace that a later one has created.
    await deploy({ worker: previous, namespaces: NEWEST_RELEASE, directory: NEWEST_RELEASE });
    await app("create", "shop");
    await call("POST", "/app/sync");
    await deploy({ worker: deployed, namespaces: previous, directory: deployed });
  });
  afterAll(() => Promise.all(servers.map((one) => one.stop())));

  test("runs recipes and jobs through the binding, and syncs without a change", async () => {
    await expectAppWorks();
    expect(JSON.parse(await call("POST", "/app/sync"))).toEqual({ added: [], changed: [], removed: [] });
  });

  test("serves a watch", async () => {
    const socket = new WebSocket(`${server.url}/ns/shop/v1/watch?key=watched&token=${OWNER}`);
    let received = "";
    socket.addEventListener("message", ({ data }) => void (received += String(data)));
    await once(socket, "message");
    await call("PUT", "/ns/shop/v1/kv/watched", "news");
    await untilTrue(async () => received.includes("news"), { what: () => `the event arrives: ${received}` });
    socket.close();
  });

  test("creates, restores and deletes a namespace", async () => {
    await call("PUT", "/ns/trial/v1/kv/a", "saved");
    const snapshot = await (await send("GET", "/admin/namespaces/trial/snapshot")).arrayBuffer();
    await call("DELETE", "/admin/namespaces/trial");
    expect(await call("GET", "/admin/namespaces")).not.toContain("trial");
    await call("PUT", "/admin/namespaces/trial/snapshot", snapshot);
    expect(await call("GET", "/ns/trial/v1/kv/a")).toBe("saved");
  });

  test("gives a service its own token, and revokes it", async () => {
    const token = await app("create", "shop", "--service", "orders", "--allow", "services:orders:register,read");
    await call("PUT", "/ns/shop/v1/services/orders/a?ttl=1h", '{"address":"127.0.0.1","port":1}', token);
    expect(await statusWith(token, "kv/customers")).toBe(403);
    const next = await app("rotate", "shop", "--service", "orders", "--revoke");
    expect([await statusWith(token), await statusWith(next)]).toEqual([401, 200]);
  });

  test("revokes a derived token, and keeps its parent valid", async () => {
    const allow = ["services:orders:read"];
    const issued = await call("POST", "/ns/shop/v1/tokens", JSON.stringify({ user: "app", allow, ttl: "1h" }));
    const parent = (JSON.parse(issued) as { token: string }).token;
    const derived = await attenuate(parent, { allow });
    const outcome = await revokeToken(`${server.url}/ns/shop`, derived).then(() => "revoked", String);
    expect([outcome, await statusWith(derived)]).toEqual(["revoked", 401]);
    expect(await statusWith(parent)).toBe(200);
  });

  test("takes an instance out of traffic", async () => {
    await call("PUT", "/ns/shop/v1/services/mail/a?ttl=1h", '{"address":"127.0.0.1","port":1}');
    const command = quorate(`${server.url}/ns/shop`, "service", "maintenance", "mail", "a", "--token", OWNER);
    const outcome = await command.then(() => "done", String);
    const isListed = (await call("GET", "/ns/shop/v1/services/mail?status=passing")).includes("127.0.0.1");
    expect([outcome, isListed]).toEqual(["done", false]);
  });

  test("continues when the namespaces get the deployed code before the directory", async () => {
    await deploy({ worker: deployed, namespaces: deployed, directory: previous });
    await expectAppWorks();
    await call("PUT", "/ns/later/v1/kv/a", "1");
    expect(await call("GET", "/admin/namespaces")).toMatch(/"later".*"shop"/);
  });
});
