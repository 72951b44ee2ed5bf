/** Tries every operation of every API as several callers, and compares who is refused with access-table.ts. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { WebSocket } from "ws";
import { SERIALIZABLE } from "../../../core/api/local-reads.ts";
import { hasSerializable } from "../../../core/api/v1/framework/openapi.ts";
import { OPERATIONS } from "../../../core/api/v1/operations.ts";
import { jsonDecoder } from "../../../core/api/v3/codec/json-codec.ts";
import { protobufEncoder } from "../../../core/api/v3/codec/protobuf-codec.ts";
import type { Method } from "../../../core/api/v3/services/services.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import { grpcMessage } from "../../../core/api/v3/codec/grpc-message.ts";
import { createLogger } from "../../../runtime-node/observability/logger.ts";
import { type RunningServer, startServer } from "../../../runtime-node/server.ts";
import { TOKEN_VERBS } from "../../../core/tokens/scope.ts";
import { GrpcClient } from "../../support/network/grpc-client.ts";
import { servedServices } from "../../support/members/served-services.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import type { SampleServer } from "../../support/v1/sample.ts";
import { SAMPLES } from "../../support/v1/samples.ts";
import { ACCESS_PAGE, accessPage } from "../../../scripts/pages/access-page.ts";
import {
  CONSOLE_ACTIONS,
  type Door,
  HTTP_DOORS,
  LEASE,
  type Right,
  SOCKET_DOORS,
  V1_DOORS,
  V3_DOORS,
  V3_LESSER,
} from "../../support/access/access-table.ts";

/** `user`: a user with permissions for another key · `token`: a scoped token of root for another key */
type CallerName = "nobody" | "user" | "token" | "root";

const REFUSED: Readonly<Record<Right, readonly CallerName[]>> = {
  anyone: [],
  user: ["nobody"],
  unscoped: ["nobody", "token"],
  keys: ["nobody", "user", "token"],
  root: ["nobody", "user", "token"],
};
const NARROW = ["nobody", "user", "token"] as const;
const REFUSAL =
  /user name is empty|credentials were sent|permission denied|invalid auth token|Insufficient credentials|insufficient|must not be a scoped token/i;

const PROGRESS = ascii('{"progress_request":{}}');

let server: RunningServer;
let url: string;
const tokens: Partial<Record<CallerName, string>> = {};
const basic: Partial<Record<CallerName, string>> = { user: `Basic ${btoa("u:pw")}`, root: `Basic ${btoa("root:pw")}` };

const headersFor = (caller: CallerName, isV2 = false): Record<string, string> => {
  const known = isV2 && basic[caller] !== undefined ? basic[caller] : tokens[caller];
  return known === undefined ? {} : { authorization: known };
};

/** Reads that a member answers alone must be refused to the same callers. */
async function isRefusedBothWays(...[method, path, init]: Parameters<typeof isRefused>): Promise<boolean> {
  const local = `${path}${path.includes("?") ? "&" : "?"}${SERIALIZABLE}`;
  return (await isRefused(method, path, init)) && isRefused(method, local, init);
}

/** Sends a request, and reads the reply as far as it shows whether the caller was refused. */
async function isRefused(method: string, path: string, init: { body?: unknown; headers: Record<string, string> }): Promise<boolean> {
  const { body, headers } = init;
  const sent = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
  const reply = await fetch(url + path, { method, headers, redirect: "manual", ...(sent === undefined ? {} : { body: sent }) });
  const reader = reply.body?.getReader();
  const { value } = (await reader?.read()) ?? {};
  void reader?.cancel();
  const text = Buffer.from(value ?? new Uint8Array()).toString();
  return reply.status === 401 || reply.status === 403 || (!/<html/i.test(text) && REFUSAL.test(text.slice(0, 1000)));
}

async function v3(path: string, body: object): Promise<Record<string, string>> {
  const reply = await fetch(`${url}/v3/${path}`, { method: "POST", headers: headersFor("root"), body: JSON.stringify(body) });
  return (await reply.json()) as Record<string, string>;
}

/** What the table's requests need. Locks and elections of earlier ones end with their lease. */
async function setUp(): Promise<void> {
  for (const ID of [LEASE, 816]) {
    await v3("lease/revoke", { ID });
    await v3("lease/grant", { ID, TTL: 3600 });
  }
  await v3("kv/put", { key: btoa("secret"), lease: LEASE });
}

beforeAll(async () => {
  const settings = { "listen-client-urls": ["http://127.0.0.1:0"], "data-dir": tempDir("access"), "push-hosts": ["push.test"] };
  server = await startServer(settings, { logger: createLogger("error", false) });
  url = server.urls[0]!;
  await server.serving;
  await setUp();
  await v3("auth/user/add", { name: "root", password: "pw" });
  await v3("auth/user/grant", { user: "root", role: "root" });
  await v3("auth/user/add", { name: "u", password: "pw" });
  await v3("auth/role/add", { name: "r" });
  await v3("auth/role/grant", { name: "r", perm: { permType: "READWRITE", key: btoa("own") } });
  await v3("auth/user/grant", { user: "u", role: "r" });
  await v3("auth/enable", {});
  await signIn();
});
afterAll(() => server.close());

async function signIn(): Promise<void> {
  tokens.root = (await v3("auth/authenticate", { name: "root", password: "pw" }))["token"]!;
  tokens.user = (await v3("auth/authenticate", { name: "u", password: "pw" }))["token"]!;
  tokens.token = await scoped("kv:own:read,write");
}

async function scoped(entry: string, second?: string): Promise<string> {
  const body = JSON.stringify({ allow: second === undefined ? [entry] : [entry, second], ttl: "1h" });
  const reply = await fetch(`${url}/v1/tokens`, { method: "POST", headers: { authorization: basic.root! }, body });
  return ((await reply.json()) as { token: string }).token;
}

/** Entries for everything of a kind with a verb that does not allow to enter. All verbs include `read`, and `manage` includes all. */
function otherVerbs({ token }: Door): string[] {
  const [kind, name, verb] = (token ?? "").split(":");
  if (verb === undefined || verb === "read") return [];
  return TOKEN_VERBS[kind!]!.filter((other) => other !== verb && other !== "manage").map((other) => `${kind}:${name}:${other}`);
}

/** Who was refused, by call, and who should have been. */
class Walk {
  readonly #refused: Record<string, readonly CallerName[]> = {};
  readonly #expected: Record<string, readonly CallerName[]> = {};

  /** Calls an operation as each caller. Callers that should be refused come first, since they change nothing. */
  async try(name: string, { right }: Door, ask: (caller: CallerName) => Promise<boolean>): Promise<void> {
    const refused: CallerName[] = [];
    for (const caller of [...NARROW, "root"] as const) if (await ask(caller)) refused.push(caller);
    this.#refused[name] = refused;
    this.#expected[name] = REFUSED[right];
  }

  check(): void {
    expect(this.#refused).toEqual(this.#expected);
    expect(Object.keys(this.#refused).length).toBeGreaterThan(0);
  }
}

test("every operation is in the table, and nothing else", () => {
  const operations = [...OPERATIONS.map(({ method, path }) => `${method} ${path}`), "GET /v1/openapi.json"];
  expect(Object.keys(V1_DOORS).toSorted()).toEqual(operations.toSorted());
  expect(Object.keys(V3_DOORS).toSorted()).toEqual([...new Set(methods().map(([name]) => name))].toSorted());
  const methodPaths = methods().flatMap(([, , { paths }]) => paths.flatMap((path) => [`/v3${path}`, `/v3beta${path}`]));
  const tried = Object.keys({ ...HTTP_DOORS, ...V1_DOORS }).map((door) => door.split(" ")[1]!.split("?")[0]!);
  const isTried = (path: string): boolean =>
    path.endsWith("/*") ? tried.some((one) => one.startsWith(path.slice(0, -1))) : tried.includes(path);
  const others = server.paths.filter((path) => !methodPaths.includes(path) && !/^\/(v1|v3|v3beta|v2)(\/\*)?$/.test(path));
  expect(others.filter((path) => !isTried(path))).toEqual([]);
  expect(others.length).toBeGreaterThan(10);
});

test("every v1 operation has a sample that succeeds, without which its permission is not tested", () => {
  const sampled = new Set(SAMPLES.filter(({ status }) => status < 400).map(({ method, path }) => `${method} ${path}`));
  expect(OPERATIONS.map(({ method, path }) => `${method} ${path}`).filter((name) => !sampled.has(name))).toEqual([]);
});

test("every v1 operation of a recipe has a `token` in the table, without which its verb is not tested", () => {
  const recipes = Object.keys(TOKEN_VERBS).filter((kind) => kind !== "kv");
  const lacking = Object.keys(V1_DOORS).filter((name) => recipes.includes(name.split("/")[2]!) && V1_DOORS[name]!.token === undefined);
  // These two also need permissions for the resources that the schedule or subscription names.
  expect(lacking.toSorted()).toEqual(["POST /v1/schedules/{name}/run", "PUT /v1/subscriptions/{name}"]);
});

test("every action of the console is in the table, and nothing else", () => {
  const found = new Set<string>();
  const folder = join(PROJECT_ROOT, "console");
  for (const file of readdirSync(folder, { recursive: true, encoding: "utf8" }).filter(
    (name) => /\.tsx?$/.test(name) && name !== "api.ts",
  )) {
    const text = readFileSync(join(folder, file), "utf8").replace(/^const EXAMPLE\b.*/m, ""); // shown, but never sent
    if (text.includes("writeIfUnchanged(")) found.add("KV.Txn");
    for (const [, path] of text.matchAll(/\bv3Write\("([^"]+)"/g)) {
      found.add(methods().find(([, , { paths }]) => paths.includes(`/${path}`))?.[0] ?? path!);
    }
    for (const [, method, path] of text.matchAll(/method: "(POST|PUT|PATCH|DELETE)",\s*path: ["`]([^"`?]+)/g)) {
      const whole = path!.replace(/^\$\{path\}/, () => /const path = `([^`]+)`/.exec(text)?.[1] ?? "");
      const sent = `${method} ${whole.replaceAll(/\$\{[^}]*\}/g, "x")}`;
      found.add(Object.keys(V1_DOORS).find((door) => new RegExp(`^${door.replaceAll(/\{[^}]*\}/g, "x")}$`).test(sent)) ?? sent);
    }
  }
  expect([...found].toSorted()).toEqual([...new Set(Object.values(CONSOLE_ACTIONS))].toSorted());
});

test("docs/reference/access.md is up to date; otherwise run npm run docs:generate", () => {
  expect(readFileSync(ACCESS_PAGE, "utf8")).toBe(accessPage());
});

test("v1", async () => {
  const walk = new Walk();
  const seen = new Set<string>();
  const tooMuch: string[] = [];
  const call: SampleServer["call"] = async (method, path, body, headers = {}) => {
    const sent = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
    const init = { method, headers: { ...headers, ...headersFor("root") }, ...(sent === undefined ? {} : { body: sent }) };
    const reply = await fetch(url + path, init);
    const text = await reply.text();
    return text === "" ? {} : (JSON.parse(text) as Record<string, unknown>);
  };
  for (const sample of SAMPLES) {
    const name = `${sample.method} ${sample.path}`;
    const { path, body, headers = {} } = await sample.request({ call });
    const door = V1_DOORS[name]!;
    const ask = (caller: CallerName) => {
      // Leases of samples have no keys.
      const own = caller !== "root" && sample.path === "/v1/leases/{lease}" ? `/v1/leases/${LEASE}` : path;
      const isLocal = OPERATIONS.some((one) => `${one.method} ${one.path}` === name && hasSerializable(one.build()));
      return (isLocal ? isRefusedBothWays : isRefused)(sample.method, own, { body, headers: { ...headers, ...headersFor(caller) } });
    };
    if (seen.has(name) || sample.status >= 400 || name === "POST /v1/tokens/void") {
      expect({ name, refused: await ask("root") }).toEqual({ name, refused: sample.status === 403 });
      if (name === "POST /v1/tokens/void") tokens.token = await scoped("kv:own:read,write");
      continue;
    }
    seen.add(name);
    // Before any call succeeds, so that the operation still has an effect.
    for (const other of otherVerbs(door)) {
      const authorization = await scoped(other, door.withToken);
      if (!(await isRefused(sample.method, path, { body, headers: { ...headers, authorization } }))) tooMuch.push(`${other}: ${name}`);
    }
    await walk.try(name, door, ask);
    if (door.token === undefined) continue;
    const authorization = await scoped(door.token, door.withToken);
    expect({ name, refused: await isRefused(sample.method, path, { body, headers: { ...headers, authorization } }) }).toEqual({
      name,
      refused: false,
    });
  }
  walk.check();
  expect(tooMuch, 'these tokens must be refused: see "Adding a v1 operation" in docs/internals/contributing.md').toEqual([]);
});

test("WebSockets", async () => {
  const walk = new Walk();
  for (const [path, door] of Object.entries(SOCKET_DOORS)) {
    await walk.try(path, door, async (caller) => {
      const socket = new WebSocket(`${url.replace("http", "ws")}${path}?key=secret`, { headers: headersFor(caller) });
      const refused = await new Promise<boolean>((resolve) => {
        socket.on("open", () => resolve(false));
        socket.on("unexpected-response", (_, reply) => resolve(reply.statusCode === 401 || reply.statusCode === 403));
        socket.on("error", () => {});
      });
      socket.terminate();
      return refused;
    });
  }
  walk.check();
});

/** All methods that are served, by service and method without the package. */
function methods(): (readonly [name: string, path: string, method: Method])[] {
  return servedServices().flatMap(({ name, methods: all }) =>
    all.map((method) => [`${name.split(".").at(-1)!}.${method.name}`, `/${name}/${method.name}`, method] as const),
  );
}

describe.each(["JSON", "gRPC"])("v3 over %s", (protocol) => {
  test("every method", async () => {
    const walk = new Walk();
    const client = new GrpcClient(url);
    const ask = (path: string, method: Method, request: object) => async (caller: CallerName) => {
      if (protocol === "JSON") return isRefusedBothWays("POST", `/v3${method.paths[0]}`, { body: request, headers: headersFor(caller) });
      const message = jsonDecoder(method.request as never)(ascii(JSON.stringify(request)));
      const call = client.call(path, headersFor(caller));
      call.send(grpcMessage(protobufEncoder(method.request as never)(message)));
      if (method.kind !== "watch") call.end();
      if (method.kind === "watch") {
        // A watch is created before it is canceled. The progress that is requested comes after both.
        call.send(grpcMessage(protobufEncoder(method.request as never)(jsonDecoder(method.request as never)(PROGRESS))));
      }
      const first = call.until(method.kind === "watch" ? 2 : 1).then((messages) => ({ text: "", messages }));
      const { text, messages } = await Promise.race([call.outcome, first]);
      call.cancel();
      return REFUSAL.test(text) || (method.kind === "watch" && messages.some((one) => REFUSAL.test(one)));
    };
    await setUp();
    for (const [name, known] of Object.entries(V3_DOORS)) {
      const door = protocol === "JSON" ? { ...known, right: known.json ?? known.right } : known;
      for (const [, path, method] of methods().filter(([one]) => one === name)) {
        if (protocol === "JSON" && method.paths.length === 0) continue;
        const lesser = V3_LESSER[name];
        if (lesser !== undefined) await walk.try(`${name} ${JSON.stringify(lesser.request)}`, lesser, ask(path, method, lesser.request));
        await walk.try(name, door, ask(path, method, door.request));
      }
    }
    client.close();
    delete tokens.root; // it was voided when authentication was disabled
    await v3("auth/enable", {});
    await signIn();
    walk.check();
  });
});

test("everything else over HTTP", async () => {
  const walk = new Walk();
  for (const [door, right] of Object.entries(HTTP_DOORS)) {
    const [method, path] = door.split(" ") as [string, string];
    const headers = method === "GET" ? {} : { "content-type": "application/json" };
    const isV2 = path.startsWith("/v2/");
    await walk.try(door, right, (caller) =>
      isRefused(method, path, { headers: { ...headers, ...headersFor(caller, isV2) }, ...(method === "GET" ? {} : { body: "{}" }) }),
    );
  }
  walk.check();
});
