/** A scoped token is tied to the user who obtained it, and to the store that issued it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { StoreAt, quorate } from "../../support/members/namespace-lab.ts";
import { startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

const FLAGS = ["--namespaces", "*"];
let server: ServerProcess;
let root: StoreAt;
let auditFile: string;

async function run(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await quorate(...args);
  expect(code, stderr).toBe(0);
}

async function addAdministrator(name: string): Promise<StoreAt> {
  await root.v3("auth/user/add", { name, password: "pw" });
  await root.v3("auth/user/grant", { user: name, role: "root" });
  return root.as(name, "pw");
}

/** @param usedAt the store to which the token is then sent */
async function issue(issuer: StoreAt, user?: string, usedAt = issuer): Promise<StoreAt> {
  const { token } = await issuer.json<{ token: string }>("POST", "/v1/tokens", { allow: ["kv:*:read,write"], ttl: "1h", user });
  return new StoreAt(usedAt.url, token);
}

const asRoot = (): string[] => ["--endpoints", server.url, "--user", "root:pw"];
const issueEachKind = (admin: StoreAt): Promise<StoreAt[]> =>
  Promise.all([issue(admin), issue(admin, "root"), issue(admin.in("shop")), issue(admin.in("shop"), "app")]);
const statuses = (...holders: readonly StoreAt[]): Promise<number[]> =>
  Promise.all(holders.map(async (holder) => (await holder.fetch("GET", "/v1/locks")).status));

beforeAll(async () => {
  auditFile = join(tempDir("audit"), "audit.log");
  server = await startQuorate({ flags: [...FLAGS, "--audit-log", auditFile] });
  root = await new StoreAt(server.url).secure("pw");
  await run("app", "create", "shop", "--endpoints", server.url, "--user", "root:pw");
});
afterAll(() => server.stop());

test.each(["revoked", "deleted"])("all that a user has obtained ends when the user is %s", async (name) => {
  let admin = await addAdministrator(name);
  const [tokens, others] = [await issueEachKind(admin), await issueEachKind(root)];
  await tokens[3]!.json("PUT", `/v1/schedules/${name}`, { every: "24h", queue: "daily", body: "" });
  const waiting = tokens[3]!.fetch("GET", "/v1/watch?key=a&wait=50s").catch(() => undefined);
  expect(await statuses(...tokens)).toEqual([200, 200, 200, 200]);
  const command = [...(name === "revoked" ? ["token", "revoke", "--all-of"] : ["user", "delete"]), name, ...asRoot()];
  expect(await quorate(...command)).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringMatching(/would stop the app shop.*--force/),
  });
  expect(await statuses(admin, ...tokens)).toEqual([200, 200, 200, 200, 200]);
  await run(...command, "--force");
  if (name === "deleted") admin = await addAdministrator(name);
  const later = await issueEachKind(admin);
  expect(await statuses(...tokens)).toEqual([401, 401, 401, 401]);
  expect(new Set(await statuses(...others, ...later))).toEqual(new Set([200]));
  expect((await waiting)?.status).toBe(401);
  expect(await root.in("shop").json("GET", `/v1/schedules/${name}`)).toMatchObject({ problem: expect.stringContaining("revoked") });
});

test("a new password ends the tokens that the user has made for themselves, and no others", async () => {
  const admin = await addAdministrator("changed");
  const [tokens, others] = [await issueEachKind(admin), [...(await issueEachKind(root)), await issue(root, "changed")]];
  const waiting = [tokens[0]!, tokens[2]!].map((holder) => holder.fetch("GET", "/v1/watch?key=a&wait=50s"));
  await tokens[0]!.json("PUT", "/v1/schedules/changed", { every: "24h", queue: "daily", body: "" });
  await root.v3("auth/user/changepw", { name: "changed", password: "new" });
  const later = await issueEachKind(await root.as("changed", "new"));
  await root.json("POST", "/v1/tokens", { allow: ["kv:*:read"], ttl: "1h", user: "changed", overlap: "1h" });
  expect(await statuses(...tokens)).toEqual([401, 200, 401, 200]);
  expect(new Set(await statuses(...others, ...later))).toEqual(new Set([200]));
  expect((await Promise.all(waiting)).map(({ status }) => status)).toEqual([401, 401]);
  expect(await root.json("GET", "/v1/schedules/changed")).toMatchObject({ problem: null });
});

test("only an administrator learns which apps depend on a user", async () => {
  await issueEachKind(await addAdministrator("needed"));
  await root.v3("auth/user/add", { name: "plain", password: "pw" });
  await expect((await root.as("plain", "pw")).v3("auth/user/delete", { name: "needed" })).rejects.toThrow("permission denied");
  await expect(root.v3("auth/user/delete", { name: "needed" })).rejects.toThrow("would stop the app shop");
});

test("a deletion names the namespace that it could not cover, and can be repeated", async () => {
  const tokens = await issueEachKind(await addAdministrator("bob"));
  await root.in("shop").raise("CORRUPT");
  expect.soft((await quorate("user", "delete", "bob", "--force", ...asRoot())).stderr).toMatch(/may still be valid in shop/);
  const { alarms } = await root.in("shop").v3<{ alarms: object[] }>("maintenance/alarm", { action: "GET" });
  await root.in("shop").v3("maintenance/alarm", { ...alarms[0], action: "DEACTIVATE" });
  await root.v3("auth/user/delete", { name: "bob" });
  expect(await statuses(...tokens)).toEqual([401, 401, 401, 401]);
});

test("the audit log names who obtained a token", async () => {
  const shop = (await addAdministrator("ann")).in("shop");
  for (const user of [undefined, "app"]) await (await issue(shop, user)).put("audited", "v");
  const records = (): string[] => readFileSync(auditFile, "utf8").match(/.*"audited".*\n/g) ?? [];
  await untilTrue(() => records().length === 2, { what: () => "both writes are recorded" });
  expect(records().map((line): unknown => JSON.parse(line))).toMatchObject([{ user: "ann" }, { user: "app", tokenOwner: "ann" }]);
});

test("a publication names the administrator whose token acts as root", async () => {
  const shop = (await addAdministrator("eve")).in("shop");
  const { token } = await shop.json<{ token: string }>("POST", "/v1/tokens", { allow: ["config:flags:publish"], ttl: "1h" });
  await new StoreAt(shop.url, token).json("PUT", "/v1/config/flags/color", { red: 255 });
  expect(await shop.json("GET", "/v1/config/flags/.history")).toMatchObject({ publications: [{ by: { user: "eve" } }] });
});

test("a copy accepts and can revoke the tokens of its original, which refuses those of the copy", async () => {
  const [file, dataDir] = [join(tempDir("backup"), "all.snap"), tempDir("copy")];
  await issue(root);
  await run("snapshot", "save", file, "--endpoints", server.url, "--user", "root:pw");
  await run("snapshot", "restore", file, "--drill", "--data-dir", dataDir);
  const restored = await startQuorate({ dataDir, flags: FLAGS });
  onTestFinished(async () => await restored.stop());
  const copy = await new StoreAt(restored.url).as("root", "pw");
  for (const [original, other, user] of [
    [root, copy, "root"],
    [root.in("shop"), copy.in("shop"), "app"],
  ] as const) {
    await original.json("POST", "/v1/tokens/revoke", { user, force: true });
    const ofOriginal = await issue(original, user, other);
    expect(await statuses(ofOriginal)).toEqual([200]);
    await other.json("POST", "/v1/tokens/revoke", { user, force: true });
    expect(await statuses(ofOriginal, await issue(other, user), await issue(other, user, original))).toEqual([401, 200, 401]);
  }
});
