/** Quorate in a namespace, with a scoped token. */
import { equal, ok } from "node:assert/strict";
import { type FullClient, connect } from "../../client/all.ts";
import { PASSWORD, USER, enableAuthentication } from "../authentication.ts";
import type { Defer } from "../cleanup.ts";
import { contenders } from "../contender.ts";
import { jsonSender } from "../load/json-sender.ts";
import { base64 } from "../load/requests.ts";
import { type FleetSystem, type Follow, type List, TTL_SECONDS, flagOf, instanceOf } from "./system.ts";

const GRANTS = ["services:*:read,register", "config:*:read,publish"];

/** What a client needs to connect. */
export interface QuorateAccess {
  readonly url: string;
  readonly token: string;
}

/** @param instancePort where all instances listen */
export async function startFleetQuorate(instancePort: number, defer: Defer): Promise<FleetSystem & QuorateAccess> {
  const server = await contenders()[0].start(undefined, { flags: ["--namespaces=shop"] });
  defer(() => server.stop());
  const url = `${server.url}/ns/shop`;
  await enableAuthentication(url, (send) => send("POST", `/v1/roles/${USER}/grant`, { allow: GRANTS }));
  const asUser = jsonSender(url, { authorization: `Basic ${base64(`${USER}:${PASSWORD}`)}` });
  const newAccess = async (): Promise<QuorateAccess> => {
    const { token } = await asUser<{ token: string }>("POST", "/v1/tokens", { allow: GRANTS, ttl: "1d" });
    return { url, token };
  };
  // Clients with different tokens share no cache and no batch, as if they were in separate processes.
  const newClient = async (): Promise<FullClient> => connect({ ...(await newAccess()), retry: { attemptMs: 30_000 } });
  const [access, q] = [await newAccess(), await newClient()];
  return {
    ...access,
    name: "quorate",
    pid: server.pid,
    watchers: { quorate: withClient(newClient), "Quorate, event streams": withEvents(access) },
    pollers: { "Quorate, long polls": withPolls(access) },
    put: ({ kind, name }, n, version) =>
      kind === "config"
        ? q.config(name).set(`flag${n}`, flagOf(version))
        : q.services.announce(name, `i${n}`, instanceOf(n, version, instancePort), { ttl: "1h" }),
    async register(service, n, deferLeave) {
      const client = await newClient();
      const registration = await client.services.register(service, `i${n}`, instanceOf(n, 0), { ttl: `${TTL_SECONDS}s` });
      deferLeave(() => registration.leave());
    },
    count: async (service) => (await q.services.list(service)).length,
    async checker(list) {
      const first = await get(access, pathOf(list), {});
      await first.arrayBuffer();
      const known = { "if-none-match": first.headers.get("etag")! };
      return async () => equal((await get(access, pathOf(list), known)).status, 304);
    },
  };
}

const pathOf = ({ kind, name }: List): string => `/v1/${kind}/${name}`;

async function get({ url, token }: QuorateAccess, path: string, headers: object, signal: AbortSignal | null = null): Promise<Response> {
  const response = await fetch(url + path, { headers: { authorization: `Bearer ${token}`, ...headers }, signal });
  if (response.status >= 400) throw new Error(`GET ${path}: ${response.status} ${await response.text()}`);
  return response;
}

function withClient(newClient: () => Promise<FullClient>): Follow {
  return async ({ kind, name }, onState, signal) => {
    const q = await newClient();
    if (kind === "services") {
      for await (const _ of q.services.watch(name, { signal })) onState();
      return;
    }
    for await (const { entries, changed } of q.config(name).subscribe({ signal })) {
      // A value is copied when it is read, which is part of the cost.
      for (const key of changed === "reset" ? entries.keys() : changed) ok(entries.get(key)?.value);
      onState();
    }
  };
}

function withEvents(access: QuorateAccess): Follow {
  return async (list, onState, signal) => {
    const { body } = await get(access, pathOf(list), { accept: "text/event-stream" }, signal);
    let unfinished = "";
    for await (const text of body!.pipeThrough(new TextDecoderStream())) {
      const events = (unfinished + text).split("\n\n");
      unfinished = events.pop()!;
      for (const event of events) if (event.startsWith("event:")) onState();
    }
  };
}

function withPolls(access: QuorateAccess): Follow {
  return async (list, onState, signal) => {
    for (let etag = '"none"'; ;) {
      const response = await get(access, `${pathOf(list)}?wait=50s`, { "if-none-match": etag }, signal);
      if (response.status === 304) continue;
      await response.json();
      etag = response.headers.get("etag")!;
      onState();
    }
  };
}
