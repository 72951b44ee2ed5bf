/** Idempotency keys during a rolling upgrade from 0.9 and a rollback, while their share of the quota and then the whole store are full. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";
import { Cluster } from "../helpers/start-cluster.ts";
import { QUORATE_SCRIPT } from "../helpers/start-quorate.ts";
import { untilTrue } from "../helpers/until-ready.ts";

/** The last release that writes two records for each key, and does not limit them. */
const RELEASE = "ac7dc8f2";
const QUOTA_BYTES = 24_000;
const ROOT = { authorization: `Basic ${btoa("root:secret")}` };
const NAMES = ["m1", "m2", "m3"];

interface Reply {
  readonly status: number;
  readonly body: Record<string, unknown>;
}

test.skipIf(!hasRelease(RELEASE))(`members of ${RELEASE} and of this release honour each other's keys (${NEEDS_HISTORY})`, async () => {
  const earlier = join(unpackRelease(RELEASE), "runtime-node", "quorate.js");
  const scripts = new Map(NAMES.map((name) => [name, earlier]));
  const flags = [`--quota-backend-bytes=${QUOTA_BYTES}`];
  const cluster = await Cluster.start({ size: 3, flags, script: (name) => scripts.get(name)! });
  onTestFinished(() => cluster.stop());

  const send = async (name: string, method: string, path: string, body: unknown, headers = {}): Promise<Reply> => {
    const reply = await fetch(cluster.member(name).url + path, { method, headers, body: JSON.stringify(body) });
    return { status: reply.status, body: JSON.parse((await reply.text()) || "{}") as Reply["body"] };
  };
  await cluster.untilLeader();
  // A scoped token is a caller with its own keys.
  const signIn = async (entry: string) => {
    const { body } = await send("m1", "POST", "/v1/tokens", { allow: [entry], ttl: "1h" }, ROOT);
    return { authorization: `Bearer ${body["token"] as string}` };
  };
  await send("m1", "POST", "/v3/auth/user/add", { name: "root", password: "secret" });
  await send("m1", "POST", "/v3/auth/user/grant", { user: "root", role: "root" });
  expect((await send("m1", "POST", "/v3/auth/enable", {})).status).toBe(200);
  const [shop, billing] = [await signIn("queues:mail:put"), await signIn("queues:ma*:put")];
  /** By member. The tokens of the v3 API do not survive a restart. */
  const logins = new Map<string, unknown>();
  const callV3 = async (name: string, path: string, body: unknown): Promise<Reply["body"]> => {
    const logIn = async () => (await send(name, "POST", "/v3/auth/authenticate", { name: "root", password: "secret" })).body["token"];
    logins.set(name, logins.get(name) ?? (await logIn()));
    return (await send(name, "POST", `/v3/${path}`, body, { authorization: logins.get(name) })).body;
  };

  /** Repeats a request whose outcome is unknown, as a client does. */
  const put = async (name: string, key: string, caller = shop): Promise<Reply> => {
    let reply!: Reply;
    const isFinal = async (): Promise<boolean> => {
      reply = await send(name, "POST", "/v1/queues/mail", 1, { ...caller, "idempotency-key": key });
      return reply.status !== 503;
    };
    await untilTrue(isFinal, { what: () => `${name} answers` });
    return reply;
  };
  const recorded: { key: string; caller: typeof shop; reply: Reply }[] = [];
  const record = async (name: string, key: string, caller = shop): Promise<void> => {
    const reply = await put(name, key, caller);
    expect(reply.status).toBe(201);
    expect(recorded.map((one) => one.reply)).not.toContainEqual(reply);
    recorded.push({ key, caller, reply });
  };
  const expectAgreement = async (): Promise<void> => {
    for (const name of NAMES)
      for (const { key, caller, reply } of recorded) expect(await put(name, key, caller), `${key} at ${name}`).toEqual(reply);
    let hashes: unknown[] = [];
    const areEqual = async (): Promise<boolean> => {
      hashes = await Promise.all(NAMES.map(async (name) => (await callV3(name, "maintenance/hash", {}))["hash"]));
      return hashes[0] !== undefined && new Set(hashes).size === 1;
    };
    await untilTrue(areEqual, { what: () => `the hashes ${hashes.join()} are equal` });
  };
  const install = async (name: string, script: string): Promise<void> => {
    scripts.set(name, script);
    logins.delete(name);
    await cluster.restart(name, [], false);
    await untilTrue(
      () =>
        put(name, "old").then(
          ({ status }) => status === 201,
          () => false,
        ),
      { what: () => `${name} serves` },
    );
  };

  // While a member of the earlier release runs, all of them keep callers apart.
  await record("m1", "old");
  await install("m1", QUORATE_SCRIPT);
  for (const [first, second] of [
    ["m1", "m2"],
    ["m2", "m1"],
  ] as const) {
    await record(first, `mixed-${first}`);
    await record(second, `mixed-${first}`, billing);
  }
  await expectAgreement();

  await install("m2", QUORATE_SCRIPT);
  await install("m3", QUORATE_SCRIPT);
  const writesOneRecord = async (): Promise<boolean> => {
    await send("m3", "POST", "/v1/counters/probe", {}, { ...ROOT, "idempotency-key": "probe" });
    const records = { key: btoa("/quorate/dedup/counters/"), range_end: btoa("/quorate/dedup/counters0") };
    return (await callV3("m3", "kv/deleterange", records))["deleted"] === "1";
  };
  await untilTrue(writesOneRecord, { what: () => "a key takes one record" });
  await record("m3", "new");
  await record("m3", "new", billing);

  // The rollback begins when the share is full. Only the new release refuses keys then.
  let filler = 0;
  while ((await put("m3", `filler-${filler}`)).status === 201) filler++;
  const messages = await callV3("m3", "kv/deleterange", { key: btoa("/quorate/queues/"), range_end: btoa("/quorate/queues0") });
  expect(Number(messages["deleted"])).toBe(recorded.length + filler);
  await install("m1", earlier);
  expect(await put("m3", "beyond")).toMatchObject({ status: 507, body: { limit: "idempotencyKeys" } });
  await record("m1", "beyond");
  await expectAgreement();

  while ((await put("m1", `filler-${filler}`)).status === 201) filler++;
  for (const name of ["m2", "m3"]) {
    for (const at of NAMES) expect((await put(at, "full")).status).toBe(507);
    await expectAgreement();
    await install(name, earlier);
  }
  await expectAgreement();
});
