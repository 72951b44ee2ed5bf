/** What depends on authentication and namespaces. */
import { ok } from "node:assert/strict";
import { type FullClient, connect } from "../../client/all.ts";
import { PASSWORD, USER, enableAuthentication } from "../authentication.ts";
import { jsonSender } from "../load/json-sender.ts";
import { base64 } from "../load/requests.ts";
import { type Case, VALUE } from "./case.ts";
import { type Cost, type MeasuredMember, forEachOf } from "./measured-member.ts";

const NAMESPACE = "shop";
const FLAGS = [`--namespaces=${NAMESPACE}`];
const AS_USER = { authorization: `Basic ${base64(`${USER}:${PASSWORD}`)}` };
const CALLERS = 64;
/** Of each operation in a turn. */
const CALLS = 5_000;
const TAKE = `limiter.take, ${CALLERS} callers`;
const OF_PUT = "server ÷ put";

/** Enables authentication in the namespace. @returns a client with a scoped token for the first grants of the user's role */
async function secure({ url: origin }: MeasuredMember, allow: readonly string[], inToken = allow.length): Promise<FullClient> {
  const url = `${origin}/ns/${NAMESPACE}`;
  await enableAuthentication(url, (send) => send("POST", `/v1/roles/${USER}/grant`, { allow }));
  const { token } = await jsonSender(url, AS_USER)<{ token: string }>("POST", "/v1/tokens", { allow: allow.slice(0, inToken), ttl: "1h" });
  return connect({ url, token });
}

const perCall = ({ serverMs, clientMs }: Cost, calls: number) => ({ "server ms": serverMs / calls, "client ms": clientMs / calls });

const limits: Case = {
  name: "rate limits",
  size: 300,
  unit: "subjects",
  flags: FLAGS,
  targets: { [TAKE]: { [OF_PUT]: 2 } },
  async run(member, size) {
    const q = await secure(member, ["kv:key*:write", "limits:api:take"]);
    const limiter = q.limiter("api", { limit: 100_000, per: "1h", timeout: "20s" });
    const turn = (call: (name: string) => Promise<unknown>) =>
      member.costOf(() => forEachOf(CALLS, CALLERS, (at) => call(`key${at % size}`)));
    const turns: { readonly put: Cost; readonly take: Cost }[] = [];
    // Short turns, so that a change in the machine's speed affects both. The first half is the warm-up.
    while (turns.length < 8) {
      turns.push({ put: await turn((key) => q.kv.put(key, VALUE)), take: await turn(async (key) => ok((await limiter.take(key)).ok)) });
    }
    const [put, take] = (["put", "take"] as const).map((name) => {
      const costs = turns.slice(turns.length / 2).map((one) => one[name]);
      const total = costs.reduce((a, b) => ({ serverMs: a.serverMs + b.serverMs, clientMs: a.clientMs + b.clientMs }));
      return perCall(total, CALLS * costs.length);
    });
    member.record(`kv.put, ${CALLERS} callers`, put!);
    member.record(TAKE, { ...take, [OF_PUT]: take!["server ms"] / put!["server ms"] });
  },
};

const grants: Case = {
  name: "grants",
  size: 10,
  unit: "grants of a role",
  flags: FLAGS,
  async run(member, size) {
    const allow = Array.from({ length: size }, (_, at) => `counters:c${at}:add`);
    const q = await secure(member, allow, 1);
    const issue = ({ url }: { readonly url: string }) =>
      jsonSender(`${url}/ns/${NAMESPACE}`, AS_USER)("POST", "/v1/tokens", { allow: allow.slice(-1), ttl: "1h" });
    await member.measure("POST /v1/tokens", issue);
    const add = (): Promise<Cost> => member.costOf(() => forEachOf(200, 1, () => q.counter("c0").add(1n)));
    await add();
    member.record("counter.add with a token", perCall(await add(), 200));
  },
};

const namespaces: Case = {
  name: "namespaces",
  size: 7,
  unit: "namespaces",
  flags: ["--namespaces=*"],
  async run(member, size) {
    await forEachOf(size, 4, (at) => member.send("POST", `/ns/app${at}/v1/queues/mail`, VALUE));
    await member.measureGet("/metrics", { times: 5 });
    await member.measureCommand("namespace list");
    await member.measureCommand("doctor");
  },
};

export const ACCESS_CASES: readonly Case[] = [limits, grants, namespaces];
