/** `quorate app`, on a member and on a Worker. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { serve } from "@hono/node-server";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect, defineJobs, job } from "../../../client/all.ts";
import { runCommand } from "../../support/host/run-command.ts";
import { QUORATE_SCRIPT, startQuorate } from "../../support/servers/start-quorate.ts";
import { startQuorateWorker, workerd } from "../../support/workers/start-quorate-worker.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

type Env = Partial<Record<string, string>>;

const JOBS = {
  "queues/mail/target": { url: "http://127.0.0.1/jobs" },
  "schedules/nightly": { queue: "unread", cron: "0 3 * * *", body: "" },
};

const run = (url: string, line: string) => runCommand(process.execPath, [QUORATE_SCRIPT, ...line.split(" "), "--endpoints", url]);

function send(env: Env, path: string, method = "GET", body?: object): Promise<Response> {
  const headers = env["QUORATE_TOKEN"] === undefined ? {} : { authorization: `Bearer ${env["QUORATE_TOKEN"]}` };
  return fetch(`${env["QUORATE_URL"]}/v1/${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) });
}

const statuses = (...envs: Env[]) => Promise.all(envs.map(async (env) => (await send(env, "locks")).status));
const problems = (env: Env) =>
  Promise.all(Object.keys(JOBS).map(async (path) => ((await (await send(env, path)).json()) as { problem?: string }).problem ?? "none"));

async function declareJobs(env: Env): Promise<void> {
  for (const [path, body] of Object.entries(JOBS)) {
    const reply = await send(env, path, "PUT", body);
    expect(reply.ok, await reply.text()).toBe(true);
  }
}

async function secure({ url }: ServerProcess): Promise<void> {
  for (const line of ["user add root:pw", "auth enable"]) expect((await run(url, line)).code).toBe(0);
}

describe.each(["a member", ...(workerd === undefined ? [] : ["a Worker"])])("on %s", (place) => {
  const isNode = place === "a member";
  let server: ServerProcess;
  const admin = (line: string, path = "") => run(server.url + path, `${line} ${isNode ? "--user root:pw" : "--token owner"}`);

  async function app(line: string): Promise<Env> {
    const { code, stdout, stderr } = await admin(`app ${line}`);
    expect(code, stderr).toBe(0);
    return parseEnv(stdout);
  }

  beforeAll(async () => {
    if (isNode) return secure((server = await startQuorate({ flags: ["--namespaces", "*", "--push-hosts", "127.0.0.1"] })));
    server = await startQuorateWorker({ waitReady: false, vars: { ADMIN_TOKEN: "owner", OPEN: "false", PUSH_HOSTS: "127.0.0.1" } });
    // A closed store also refuses the usual health check.
    await untilTrue(
      () =>
        fetch(`${server.url}/health`).then(
          () => true,
          () => false,
        ),
      { what: () => "the Worker responds" },
    );
  });
  afterAll(() => server?.stop());

  test("a token works only in its own app, and administers nothing", async () => {
    const [shop, preview] = [await app("create shop"), await app("create shop-preview")];
    const { QUORATE_URL } = shop;
    expect(await statuses(shop, preview, { ...preview, QUORATE_URL }, { QUORATE_URL }, { ...shop, QUORATE_URL: server.url })).toEqual([
      200, 200, 401, 401, 401,
    ]);
    expect((await send(shop, "tokens", "POST", { user: "root", allow: ["kv:*:read"], ttl: "1h" })).status).toBe(403);
    expect((await send(shop, "tokens/revoke", "POST", { user: "app" })).status).toBe(403);
    expect((await admin("token revoke --all-of ap", "/ns/shop")).stderr).toContain("not found");
    await admin("token revoke --all-of app", "/ns/shop");
    expect(await statuses(shop, preview)).toEqual([401, 200]);
  });

  test("a rotation ends earlier tokens after the overlap, and only a revocation stops their jobs and streams", async () => {
    const first = await app("create mail --ttl 10d");
    await declareJobs(first);
    const doctor = async () => (await admin("doctor", isNode ? "" : "/ns/mail")).stdout;
    const warning = `warning ${isNode ? "app mail" : "app"}: a token that is still being sent, last at \\S+,`;
    expect(await doctor()).toMatch(new RegExp(`${warning} expires at `));
    const second = await app("rotate mail");
    expect(await statuses(first, second)).toEqual([200, 200]);
    expect(await doctor()).toMatch(new RegExp(`${warning} is from before the last rotation`));
    const [third, fourth] = [await app("rotate mail --overlap 0s"), await app("rotate mail")];
    expect(await statuses(first, second, third, fourth)).toEqual([401, 401, 200, 200]);
    expect(await problems(fourth)).toEqual(["none", "none"]);
    expect(fourth["QUORATE_SIGNING_SECRET"]).toBe(first["QUORATE_SIGNING_SECRET"]);

    const waiting = send(fourth, "watch?key=a&wait=50s");
    const last = await app("rotate mail --revoke");
    expect([(await waiting).status, ...(await statuses(third, fourth, last))]).toEqual([401, 401, 401, 200]);
    expect(last["QUORATE_SIGNING_SECRET"]).not.toBe(first["QUORATE_SIGNING_SECRET"]);
    expect(await problems(last)).toEqual([expect.stringContaining("revoked"), expect.stringContaining("revoked")]);
    await declareJobs(last);
    expect(await problems(last)).toEqual(["none", "none"]);
  });

  test("a file's token is replaced if a rotation is about to end it", async () => {
    const file = join(tempDir("app"), ".env");
    async function create(): Promise<Env> {
      await app(`create blog --out ${file}`);
      return parseEnv(readFileSync(file, "utf8"));
    }
    const first = await create();
    await app("rotate blog");
    const { stderr } = await admin(`app create blog --out ${file}`);
    const second = parseEnv(readFileSync(file, "utf8"));
    expect(second["QUORATE_TOKEN"]).not.toBe(first["QUORATE_TOKEN"]);
    expect(stderr).toContain("token was rotated or revoked. Deploy the new one");
    expect(await statuses(first, second)).toEqual([200, 200]);
    expect(await create()).toEqual(second);
  });

  test("a file's token is replaced if it expires within 30 days, unless the new one would too", async () => {
    const file = join(tempDir("app"), ".env");
    const saved = (): Env => parseEnv(readFileSync(file, "utf8"));
    const create = `create renewed --out ${file}`;
    await app(`${create} --ttl 29d`);
    const first = saved();
    await app(`${create} --ttl 29d`);
    expect(saved()).toEqual(first);
    expect((await admin("doctor", "/ns/renewed")).stdout).toMatch(/^warning app.*expires at .*Run quorate app create /m);
    expect((await admin(`app ${create}`)).stderr).toContain("token has ended or ends within 30 days. Deploy the new one");
    expect(saved()["QUORATE_TOKEN"]).not.toBe(first["QUORATE_TOKEN"]);
    expect(await statuses(first, saved())).toEqual([200, 200]);
  });

  test("a service keeps its grants, and is rotated and revoked on its own", async () => {
    const orders = await app("create shared --service orders --allow services:orders:register --ttl 10d");
    const mail = await app("create shared --service mail --allow queues:mail.*:manage");
    const whole = await app("create shared");
    expect(Object.keys(orders)).not.toContain("QUORATE_SIGNING_SECRET");
    const { stdout } = await admin("doctor", isNode ? "" : "/ns/shared");
    expect(stdout).toMatch(/warning service orders.*: one of its tokens expires at .* --service orders\b/);

    const rotated = await app("rotate shared --service orders");
    const register = async (name: string) => (await send(rotated, `services/${name}/a?ttl=1m`, "PUT", { url: server.url })).status;
    expect([await register("orders"), await register("mail")]).toEqual([201, 403]);
    const newMail = await app("rotate shared --service mail --revoke");
    expect(await statuses(orders, rotated, mail, newMail, whole)).toEqual([200, 200, 401, 200, 200]);
    const secrets = [mail, newMail, whole].map((env) => env["QUORATE_SIGNING_SECRET"]);
    expect(new Set(secrets).size).toBe(3);
    expect((await app("rotate shared --service mail --overlap 0s"))["QUORATE_SIGNING_SECRET"]).toBe(secrets[1]);
    await app("rotate shared --revoke");
    expect(await statuses(orders, rotated, newMail, whole)).toEqual([200, 200, 401, 401]);
  });

  test("the user of an app is deleted only with --force, and is created again", async () => {
    const earlier = await app("create userless");
    expect((await admin("user delete app", "/ns/userless")).stderr).toContain("run as the user app");
    expect(await statuses(earlier)).toEqual([200]);
    expect((await admin("user delete app --force", "/ns/userless")).code).toBe(0);
    expect(await statuses(earlier, await app("create userless"))).toEqual([401, 200]);
  });

  test("a service that is deleted and created again has none of its earlier grants, tokens or secrets", async () => {
    const create = "create again --service mail --allow queues:mail.*:manage";
    const earlier = await app(`${create} --allow kv:cards/*:write`);
    expect((await admin("user delete app.mail", "/ns/again")).code).toBe(0);
    const later = await app(create);
    expect((await send(later, "kv/cards/1", "PUT", {})).status).toBe(403);
    expect(await statuses(earlier, later)).toEqual([401, 200]);
    expect(later["QUORATE_SIGNING_SECRET"]).not.toBe(earlier["QUORATE_SIGNING_SECRET"]);
    const extended = await admin("app create again --service mail --allow kv:sent/*:write");
    expect(extended.stderr).toContain("keeps its earlier grants: queues:mail.*:manage.");
  });

  test("a service's file never has the credentials of the whole app", async () => {
    const file = join(tempDir("app"), ".env");
    const saved = (): Env => parseEnv(readFileSync(file, "utf8"));
    expect((await admin(`app create split --out ${file}`)).stderr).toContain("created the namespace split");
    await app(`create split --service web --allow kv:a:write --out ${file}`);
    const first = saved();
    expect([first["QUORATE_SIGNING_SECRET"], (await send(first, "kv/b")).status]).toEqual([undefined, 403]);
    expect(await admin(`app create split --service web --out ${file}`)).toMatchObject({ code: 0, stderr: "" });
    expect((await admin(`app rotate split --out ${file}`)).stderr).toContain("pass --service web");
    expect(saved()).toEqual(first);
    expect((await admin(`app create split --service web --allow kv:b:read --out ${file}`)).stderr).toContain("earlier grants: kv:a:write");
    expect((await send(saved(), "kv/b")).status).toBe(404);
    expect((await admin("app rotate split --service wbe")).stderr).toContain("has no service wbe (it has web)");
  });

  test("doctor fails for a mistyped namespace, and the command that creates it says so", async () => {
    expect(await admin("get a", "/ns/typo")).toMatchObject({ code: 0, stderr: "" });
    expect(await admin("doctor", "/ns/typo")).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/bad +namespace typo: does not exist/),
    });
    expect((await admin("lease grant 60", "/ns/typo")).stderr).toBe("Note: created the namespace typo, which did not exist.\n");
    expect((await admin("doctor", "/ns/typo")).stdout).not.toContain("does not exist");
    expect((await admin("put a 1", "/ns/typo")).stderr).toBe("");
  });

  test("sync declares the jobs of a running app, and moves them only with --move", async () => {
    const file = join(tempDir("app"), ".env");
    await app(`create synced --out ${file}`);
    let hasRun = false;
    const jobs = defineJobs({ mail: job({}, () => (hasRun = true)) }, { env: parseEnv(readFileSync(file, "utf8")) });
    async function listen(): Promise<string> {
      const fetch = (request: Request) =>
        request.headers.get("x-key") === "a:b" ? jobs.fetch(request) : new Response("", { status: 401 });
      const listener = serve({ fetch, hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false });
      onTestFinished(() => void listener.close());
      await once(listener, "listening");
      return `http://127.0.0.1:${(listener.address() as AddressInfo).port}/jobs`;
    }
    const sync = (line: string) => run(server.url, `app sync ${line} --from ${file} --header X-Key:a:b`);
    const first = await sync(await listen());
    if (!isNode) {
      // By default, workerd does not let a Worker reach loopback addresses.
      expect(first).toMatchObject({ code: 1, stdout: expect.stringMatching(/^\+ job jobs.mail\n! .* cannot run jobs.mail/) });
      return;
    }
    expect(first).toEqual({ code: 0, stdout: "+ job jobs.mail\n", stderr: "" });
    await jobs.mail.enqueue();
    await untilTrue(async () => hasRun, { what: () => "the job has run" });
    const other = await listen();
    expect(await sync(other)).toMatchObject({ code: 1, stderr: expect.stringContaining("pass --move") });
    expect(JSON.parse((await sync(`${other} --move -w json`)).stdout)).toMatchObject({ changed: ["job mail"] });
  });

  test("a namespace that is in use is not taken over", async () => {
    await admin("put a 1", "/ns/used");
    expect((await admin("app create used")).stderr).toContain("is not an app");
  });

  test("dead letters are reported until they are deleted", async () => {
    const env = await app("create failing");
    const queue = connect({ url: env["QUORATE_URL"]!, token: env["QUORATE_TOKEN"]! }).queue("mail");
    await queue.put("a");
    for (const message of await queue.take({ max: 1 })) await message.nack({ dead: true });
    expect((await admin("doctor", "/ns/failing")).stdout).toContain("warning queue mail: 1 dead letter");
    expect((await admin("namespace list -w table")).stdout).toMatch(isNode ? /failing .* 1 dead letter/ : /failing .* not checked/);
    if (!isNode) return;
    expect((await admin("doctor")).stdout).toContain("warning namespace failing: 1 dead letter");
    const metrics = async () => (await fetch(`${server.url}/metrics`, { headers: { authorization: `Basic ${btoa("root:pw")}` } })).text();
    expect(await metrics()).toContain('quorate_dead_letters{namespace="failing"} 1');
    expect(await metrics()).toContain('quorate_queue_dead_letters{name="mail",namespace="failing"} 1');
    await send(env, "queues/mail/dead", "DELETE");
    expect(await metrics()).not.toContain("dead_letters{");
  });

  if (!isNode) return;

  test("an app whose token has ended with its administrator is reported until it has a new one", async () => {
    for (const line of ["user add ann:pw", "user grant-role ann root"]) await admin(line);
    await run(server.url, "app create of-ann --user ann:pw");
    const advice = /app of-ann: its token was revoked.*quorate app create of-ann/;
    expect(await admin("user delete ann --force")).toMatchObject({ code: 0, stdout: "User ann deleted\n" });
    expect((await admin("doctor")).stdout).toMatch(new RegExp(`^warning ${advice.source}`, "m"));
    expect((await admin("namespace list")).stderr).toContain("of-ann: a revoked token");
    await app("create of-ann");
    expect((await admin("doctor")).stdout).not.toContain("of-ann");
  });

  test("deleting an administrator names the apps whose jobs an earlier token has declared, until they are declared again", async () => {
    for (const line of ["user add bea:pw", "user grant-role bea root"]) await admin(line);
    const jobs = { ...JOBS, "subscriptions/changes": { source: { prefix: "orders/" } } };
    const declare = async (env: Env, [path, body]: [string, object]) => expect((await send(env, path, "PUT", body)).ok).toBe(true);
    const apps = [];
    for (const [at, declaration] of Object.entries(jobs).entries()) {
      await declare(parseEnv((await run(server.url, `app create of-bea-${at} --user bea:pw`)).stdout), declaration);
      apps.push({ env: await app(`rotate of-bea-${at} --overlap 0s`), declaration });
    }
    const { code, stderr } = await admin("user delete bea");
    const named = Array.from(stderr.matchAll(/jobs of the app (of-bea-\d)/g), ([, name]) => name);
    expect([code, named.toSorted()]).toEqual([1, ["of-bea-0", "of-bea-1", "of-bea-2"]]);
    await admin("user delete bea --force");
    expect((await admin("doctor")).stdout).toContain("app of-bea-0: jobs have stopped");
    for (const { env, declaration } of apps) await declare(env, declaration);
    expect((await admin("doctor")).stdout).not.toMatch(/^(bad|warning) .*app of-bea/m);
  });

  test("deleting a user names the jobs that it has declared in the store", async () => {
    for (const line of ["user add cy:pw", "user grant-role cy root"]) await admin(line);
    const url = `${server.url}/v1/schedules/of-cy`;
    const headers = { authorization: `Basic ${btoa("cy:pw")}` };
    expect((await fetch(url, { method: "PUT", headers, body: JSON.stringify(JOBS["schedules/nightly"]) })).ok).toBe(true);
    onTestFinished(async () => void (await fetch(url, { method: "DELETE", headers: { authorization: `Basic ${btoa("root:pw")}` } })));
    expect((await admin("user delete cy")).stderr).toMatch(/schedule of-cy: its author cy no longer exists/);
  });

  test("a namespace that is in use is not taken over if it has a user root", async () => {
    for (const line of ["put a 1", "user add root:own"]) expect((await admin(line, "/ns/owned")).code).toBe(0);
    expect((await admin("app create owned")).stderr).toContain("is not an app");
  });

  test("a restore neither brings back a replaced signing secret nor gives it to a copy", async () => {
    const secretOf = async (line: string) => (await app(line))["QUORATE_SIGNING_SECRET"];
    const file = join(tempDir("app"), "backup.snap");
    const leaked = await secretOf("create restored");
    await admin(`snapshot save ${file}`);
    const current = await secretOf("rotate restored --revoke");
    for (const line of [`restored ${file} --overwrite`, `restored-copy ${file} --from restored`]) {
      expect(await admin(`namespace restore ${line}`)).toMatchObject({ code: 0 });
    }
    expect.soft(await secretOf("create restored")).toBe(current);
    expect.soft(await secretOf("create restored-copy")).not.toBe(leaked);
  });

  test("an import brings back neither revoked tokens nor their signing secret", async () => {
    const file = join(tempDir("app"), "backup.snap");
    const leaked = await app("create imported");
    await admin(`snapshot save ${file}`);
    const current = await app("rotate imported --revoke");
    expect(await admin(`import ${file}`, "/ns/imported")).toMatchObject({ code: 0 });
    expect.soft(await statuses(leaked, current)).toEqual([401, 200]);
    expect.soft((await app("create imported"))["QUORATE_SIGNING_SECRET"]).toBe(current["QUORATE_SIGNING_SECRET"]);
  });

  test("a signing secret that the app has overwritten is not printed", async () => {
    const env = await app("create overwritten");
    const value = `${env["QUORATE_SIGNING_SECRET"]}\nOTHER=1`;
    await send(env, "txn", "POST", { success: [{ op: "put", key: "/quorate/app/signing-secret", value }] });
    expect(await admin("app create overwritten")).toMatchObject({ stdout: "", stderr: expect.stringContaining("was overwritten") });
  });

  test("a file keeps its other lines, stays out of Git, and is unchanged by a second run", async () => {
    const folder = tempDir("app");
    const file = join(folder, ".env.local");
    writeFileSync(file, "QUORATE_TOKEN=old\nOTHER=1");
    await app(`create saved --out ${file}`);
    const text = readFileSync(file, "utf8");
    expect(text).toMatch(/^QUORATE_TOKEN=q1\..*\nOTHER=1\nQUORATE_URL=.*\/ns\/saved\nQUORATE_SIGNING_SECRET=whsec_.*\n$/);
    await app(`create saved --out ${file}`);
    expect([readFileSync(file, "utf8"), readFileSync(join(folder, ".gitignore"), "utf8")]).toEqual([text, "/.env.local\n"]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    for (const args of [
      ["init", "-q"],
      ["add", "-f", file],
    ])
      execFileSync("git", args, { cwd: folder });
    expect((await admin(`app rotate saved --out ${file}`)).stderr).toContain("tracked by Git");
  });

  test("a file that loses addresses for failover is reported", async () => {
    const file = join(tempDir("app"), ".env");
    await app(`create failover --out ${file}`);
    writeFileSync(file, readFileSync(file, "utf8").replace(/^QUORATE_URL=.*/m, "$&,http://127.0.0.1:1/ns/failover"));
    expect((await admin(`app rotate failover --out ${file}`)).stderr).toContain("had 2 addresses, and now has 1");
    expect((await admin(`app rotate failover --out ${file}`)).stderr).not.toContain("addresses");
  });

  test("a file that was saved on Windows keeps its line endings", async () => {
    const file = join(tempDir("app"), ".env");
    writeFileSync(file, "\uFEFFQUORATE_URL=old\r\nOTHER=Grüße");
    await app(`create windows --out ${file}`);
    expect(readFileSync(file, "utf8")).toMatch(/^QUORATE_URL=http.*\r\nOTHER=Grüße\r\n(QUORATE_.*\r\n){2}$/);
  });

  test("of the default store's users, only administrators have access", async () => {
    const { QUORATE_URL: url } = await app("create closed");
    await admin("user add app:pw");
    const status = async (login: string) => (await fetch(`${url}/v1/locks`, { headers: { authorization: `Basic ${btoa(login)}` } })).status;
    expect([await status("root:pw"), await status("root:"), await status("app:pw")]).toEqual([200, 401, 401]);
  });
});

test("all missing settings are named at once", async () => {
  const server = await startQuorate();
  onTestFinished(async () => await server.stop());
  const { stderr } = await run(server.url, "app create shop");
  expect(stderr).toContain("  quorate serve --namespaces '*' --push-hosts 127.0.0.1,localhost\n");
  expect(stderr).toContain(`  quorate user add root --endpoints ${server.url} && quorate auth enable --endpoints ${server.url}\n`);
});

test("the suggested settings keep the listed namespaces, and an app needs no --push-hosts", async () => {
  const server = await startQuorate({ flags: ["--namespaces", "blog"] });
  onTestFinished(async () => await server.stop());
  await secure(server);
  const create = (name: string) => run(server.url, `app create ${name} --user root:pw`);
  const { stderr } = await create("shop");
  expect(stderr).toContain("quorate serve --namespaces blog,shop --push-hosts");
  expect(stderr).not.toContain("auth enable");
  expect(await create("blog")).toMatchObject({ code: 0, stderr: expect.stringContaining("quorate serve --push-hosts") });
});
