/** The v1 API refuses every duration without a unit except zero, and the client sends none. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type FullClient, connect } from "../../../client/all.ts";
import { parseDuration } from "../../../core/recipes/durations.ts";
import { TestStore } from "../../../testing/test-store.ts";
import { INPUTS, type Input } from "../../support/v1/inputs.ts";
import { PROGRAMS } from "../client/operations/programs.ts";

const NAMES = new Set("wait ttl delay visibility per for every timeout stableFor drain keep maxAge interval overlap".split(" "));
const isDuration = ({ schema, field }: Input): boolean => schema.examples?.[0] === "15s" || field === "ttl";
const DURATIONS = INPUTS.filter((input) => input.kind === "string" && isDuration(input));

let store: TestStore;
beforeAll(async () => void (store = await TestStore.start()));
afterAll(() => store[Symbol.asyncDispose]());

/** What some operations check before their durations. */
const VALID: Readonly<Record<string, { query?: string; headers?: Record<string, string>; body?: object }>> = {
  "POST /v1/rendezvous/{name}": { query: "parties=2" },
  "PATCH /v1/services/{name}/{id}": { headers: { "quorate-secret": "s".repeat(32) } },
  "PUT /v1/subscriptions/{name}": { body: { source: { prefix: "a" } } },
  "POST /v1/tokens": { body: { allow: ["kv:a:read"] } },
};

/** Sends the smallest request that has this value as the input. @returns the body of the response */
async function send(input: Input, value: string | number): Promise<string> {
  const [method, path] = input.operation.split(" ") as [string, string];
  const url = new URL(path.replaceAll("{ticket}", "1.1").replaceAll(/\{[^}]+\}/g, "1"), "http://store.test");
  const { query = "", headers = {}, body: fields } = VALID[input.operation] ?? {};
  url.search = query;
  if (input.place === "query") url.searchParams.set(input.field, `${value}`);
  const body = input.place === "body" ? JSON.stringify({ ...(input.around(value) as object), ...fields }) : undefined;
  const response = await store.run(store.client().network.fetch(url.href, { method, headers, ...(body && { body }) }));
  return store.run(response.text());
}

test("every duration of the API refuses a bare number, and says what to write", async () => {
  expect(DURATIONS.length).toBeGreaterThan(50);
  const accepted: string[] = [];
  for (const input of DURATIONS) {
    for (const value of input.place === "body" ? [30_000, "30000"] : [30_000]) {
      const reply = await send(input, value);
      if (!reply.includes('needs a unit: write \\"30000s\\"')) accepted.push(`${input.operation} ${input.field}: ${reply}`);
    }
  }
  expect(accepted).toEqual([]);
});

test.for([0, "0"])("%o needs no unit", async (zero) => {
  const delay = DURATIONS.find(({ operation, field }) => operation === "POST /v1/txn" && field.endsWith("delay"))!;
  expect(await send(delay, zero)).toContain('"succeeded":true');
});

const wait = "100ms";
/** Calls that wait, and further ones with a duration, which the programs do not make. */
const MORE_PROGRAMS: Readonly<Record<string, (q: FullClient) => Promise<unknown>>> = {
  "long polls": async (q) => {
    await q.lock("l");
    await q.barrier("b").close();
    await Promise.allSettled([
      q.lock("l", { wait: "1m" }),
      q.barrier("b").wait({ wait }),
      q.rendezvous("r", 2).enter({ wait }),
      q.queue("q", { visibility: "1m" }).take({ wait }),
    ]);
  },
  delays: async (q) => {
    await q.queue("q").put("a");
    await q.queue("q").put("b", { delay: "1s" });
    await q.txn().enqueue(q.queue("q"), "c", { delay: "1s" }).commit();
    await (await q.queue("q").take())[0]!.nack({ delay: "1s" });
  },
};

/** The durations in a query or in JSON, including the calls in a batch. */
function durationsIn(request: string): (readonly [name: string, value: string])[] {
  const pairs = request.matchAll(/[?&"](\w+)(?:=|\\*":\\*"?)([\w.]+)/g);
  return [...pairs].map(([, name, value]) => [name!, value!] as const).filter(([name, value]) => NAMES.has(name) && /^\d/.test(value));
}

test("no request of the client has a bare duration", async () => {
  const sent: (readonly [name: string, value: string])[] = [];
  for (const program of Object.values({ ...PROGRAMS, ...MORE_PROGRAMS })) {
    await using own = await TestStore.start();
    const { network, q: direct } = own.client();
    const fetch = async (url: string, init: RequestInit): Promise<Response> => {
      sent.push(...durationsIn(`${url} ${await new Response(init.body).text()}`));
      return network.fetch(url, init);
    };
    const platform = { ...direct.host, wallMs: () => direct.host.clockMs() };
    await own.run(program(connect({ url: "http://store.test", fetch, caller: "app", platform })));
  }
  expect(sent.filter(([, value]) => parseDuration(value) === undefined)).toEqual([]);
  expect(sent.map(([name]) => name)).toEqual(expect.arrayContaining(["wait", "ttl", "delay", "visibility", "per", "every"]));
});
