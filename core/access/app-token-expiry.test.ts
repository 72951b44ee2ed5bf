/** The tokens of an app are reported by their use. Authentication is on. */
import { beforeEach, expect, test } from "vitest";
import { expiringAppLines } from "../../diagnosis/incident.ts";
import { localAuthenticator } from "../../test/support/members/local-authenticator.ts";
import { LocalMember } from "../../test/support/members/local-member.ts";
import { localServices } from "../../test/support/members/local-services.ts";
import type { MemberFacts } from "../replica/cluster/member-facts.ts";
import { attenuate } from "../tokens/scoped-token.ts";
import { createApp } from "../api/app/create-app.ts";
import type { V1Services } from "../api/v1/framework/services.ts";
import { reportApps } from "../health/incident-apps.ts";
import type { PeerFacts } from "../health/service-problems.ts";
import { usageFacts } from "../health/usage-facts.ts";
import { v1Routes } from "../api/v1/routes.ts";
import { APP_OWNER_ROLE } from "./app-namespace.ts";
import { TokenExpiryLog } from "./app-token-expiry.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

let member: LocalMember;
let services: V1Services;
let app: ReturnType<typeof createApp>["app"];

beforeEach(async () => {
  member = new LocalMember();
  for (const name of ["root", "app"]) {
    await member.propose({ kind: "auth", change: { op: "userAdd", name, hash: "plain:pw" } });
    await member.propose({ kind: "auth", change: { op: "userGrant", name, role: "root" } });
  }
  await member.propose({ kind: "auth", change: { op: "roleAdd", name: APP_OWNER_ROLE } });
  await member.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: APP_OWNER_ROLE } });
  await member.propose({ kind: "auth", change: { op: "enable" } });
  services = localServices(member, { authenticator: localAuthenticator(member, () => member.nowMs) });
  const onError = (error: unknown): never => expect.unreachable(String(error));
  app = createApp({ member, routes: v1Routes(services), access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: 1e6, onError }).app;
});

async function post(path: string, body: object, user = "root"): Promise<Response> {
  const headers = { authorization: `Basic ${btoa(`${user}:pw`)}` };
  return app.fetch(new Request(`http://store.test/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) }));
}

async function issue(ttl: string, fields: object = { user: "app" }, by?: string): Promise<{ token: string; id: string }> {
  return (await (await post("tokens", { allow: ["kv:*:read"], ttl, ...fields }, by)).json()) as { token: string; id: string };
}

const rotate = (overlap: string): Promise<{ token: string }> => issue("365d", { user: "app", overlap });

/** Sends a token every ten seconds. @returns the last status */
async function send({ token }: { token: string }, times = 1): Promise<number> {
  if (times > 1) await send({ token }, times - 1).then(() => member.advance(10_000));
  return (await app.fetch(new Request("http://store.test/v1/locks", { headers: { authorization: `Bearer ${token}` } }))).status;
}

/** Such as `warning sent rotation`. */
async function findings(peers?: PeerFacts): Promise<string[]> {
  const { expiringApps = [] } = await reportApps(services, { user: "root" }, peers);
  const lines = expiringAppLines({ expiringApps: JSON.parse(JSON.stringify(expiringApps)) as [], time: member.nowMs });
  for (const { found } of lines) expect(found).not.toContain("app rotate");
  return expiringApps.map(({ use, cause }, at) => `${lines[at]!.state} ${use} ${cause}`);
}

test("a replaced token is a warning while it is sent, and an outage once it keeps being refused", async () => {
  const old = await issue("365d");
  await rotate("1h");
  await send(old);
  expect(await findings()).toEqual(["warning sent rotation"]);
  member.advance(HOUR_MS);
  expect([await send(old), await findings()]).toEqual([401, ["warning refused rotation"]]);
  await send(old, 4);
  expect(await findings()).toEqual(["bad failing rotation"]);
  member.advance(15 * MINUTE_MS);
  expect(await findings()).toEqual([]);
});

test("a token counts as sent while a watch is open with it, until it ends", async () => {
  const { token } = await issue("365d");
  const headers = { authorization: `Bearer ${token}`, accept: "text/event-stream" };
  const { body } = await app.fetch(new Request("http://store.test/v1/watch?key=a", { headers }));
  const reader = body!.getReader();
  await reader.read();
  member.advance(HOUR_MS);
  await rotate("1h");
  expect(await findings()).toEqual(["warning sent rotation"]);
  await reader.cancel();
  member.advance(15 * MINUTE_MS);
  expect(await findings()).toEqual([]);
});

test("a complete rotation is quiet, also of a token that was about to expire", async () => {
  const old = await issue("20d");
  await send(old, 5);
  expect(await findings()).toEqual(["warning sent expiry"]);
  const current = await rotate("1d");
  member.advance(15 * MINUTE_MS);
  await send(current);
  expect(await findings()).toEqual([]);
  member.advance(2 * DAY_MS);
  expect(await findings()).toEqual([]);
});

test("a token for one deployment is quiet before and after its end, alone or beside the token of production", async () => {
  await send(await issue("1h"), 5);
  expect(await findings()).toEqual([]);
  const production = await issue("365d");
  await issue("7d");
  for (const ms of [0, 2 * HOUR_MS, 8 * DAY_MS]) {
    member.advance(ms);
    expect([await send(production), await findings()]).toEqual([200, []]);
  }
});

test("a token that expires before another one is reported while it is sent", async () => {
  await issue("365d");
  await send(await issue("7d"));
  expect(await findings()).toEqual(["warning sent expiry"]);
});

test("the last token is a warning until it was unused for a day, and a note after that and after its expiry", async () => {
  const only = await issue("20d");
  expect(await findings()).toEqual(["warning unknown expiry"]);
  member.advance(DAY_MS);
  expect(await findings()).toEqual(["ok unused expiry"]);
  await send(only);
  member.advance(HOUR_MS);
  expect(await findings()).toEqual(["warning unknown expiry"]);
  member.advance(20 * DAY_MS);
  expect(await findings()).toEqual(["ok unused expiry"]);
  await send(only, 4);
  expect(await findings()).toEqual(["bad failing expiry"]);
});

test("a token is unused only if every member has run for a day and says so", async () => {
  const only = await issue("20d");
  const peer = { startedAt: member.nowMs, tokenProblems: [] } as unknown as MemberFacts;
  await send(only);
  const sent = usageFacts([services]);
  member.advance(DAY_MS);
  expect(await findings([peer])).toEqual(["ok unused expiry"]);
  expect(await findings([{ ...peer, ...sent }])).toEqual(["warning sent expiry"]);
  const of08 = { startedAt: 0 } as MemberFacts;
  for (const other of [undefined, of08, { ...peer, startedAt: member.nowMs - HOUR_MS }])
    expect(await findings([peer, other])).toEqual(["warning unknown expiry"]);
});

test("a revoked token is reported while it is sent", async () => {
  await issue("365d");
  const leaked = await issue("365d");
  await post("tokens/revoke", { id: leaked.id });
  expect(await findings()).toEqual([]);
  await send(leaked, 4);
  expect(await findings()).toEqual(["bad failing revocation"]);
});

test("tokens that programs derive or get for themselves end without a report, but a derived one counts as its origin", async () => {
  const { token } = await issue("365d");
  const exp = Math.floor(member.nowMs / 1_000) + 60;
  const ending = [{ token: await attenuate(token, { exp }) }, await issue("1m", {}, "app")];
  member.advance(2 * MINUTE_MS);
  for (const one of ending) expect(await send(one, 5)).toBe(401);
  expect(await findings()).toEqual([]);
  await rotate("1d");
  await send({ token: await attenuate(token, { allow: ["kv:*:read"] }) });
  expect(await findings()).toEqual(["warning sent rotation"]);
});

test("a token in use is logged once a day during its last 30 days, and at once when it is refused", async () => {
  const [token, endMs] = [await issue("32d"), Math.floor(member.nowMs / 1_000) * 1_000 + 32 * DAY_MS];
  const lines: [hoursLeft: number, message: string][] = [];
  const onWarning = (message: string): void => void lines.push([Math.round((endMs - member.nowMs) / HOUR_MS), message]);
  const log = new TokenExpiryLog({ member, wallMs: () => member.nowMs, onWarning });
  for (member.advance(HOUR_MS); member.nowMs < endMs + 12 * HOUR_MS; member.advance(6 * HOUR_MS)) await send(token).then(() => log.check());
  expect(lines).toHaveLength(31);
  expect([lines[0], lines[30]]).toEqual([
    [30 * 24 - 1, expect.stringContaining("expires soon")],
    [-1, expect.stringContaining("has ended")],
  ]);
});
