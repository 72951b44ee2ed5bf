/**
 * The server's CPU time for the requests of a deployed application: the SDK with a scoped token of a user who has a role, in a namespace.
 * The peers are etcd with authentication on, and Redis with `appendfsync always`. Only on Linux.
 */
import { rejects } from "node:assert/strict";
import { connect } from "../../client/client.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders } from "../contender.ts";
import { ETCD_PREFIXES, GRANTS, PRODUCTION_OPERATIONS, type ProductionOperation } from "../load/production-operations.ts";
import type { Send } from "../load/recipe-operations.ts";
import { base64 } from "../load/requests.ts";
import { CLIENTS, type Measured, costsOf, redisCosts } from "../load/server-cpu.ts";
import type { Row } from "../row.ts";
import type { ThroughputOptions } from "./throughput.ts";

const NAMESPACE = "shop";
const USER = "app";
const PASSWORD = "password of the benchmark";
/** The just-in-time compiler needs some thousand requests of each kind. */
const QUORATE_WARM_UP_SECONDS = 4;

type Load = Omit<Measured<ProductionOperation>, "name" | "pid">;

export async function production(options: ThroughputOptions): Promise<Row[]> {
  const [ours, etcd] = await contenderCosts(options);
  const redis = await redisCosts(PRODUCTION_OPERATIONS, options);
  return PRODUCTION_OPERATIONS.flatMap(({ title: workload }, at): Row[] => [
    { workload, measure: "CPU µs", ours: ours![at]!, etcd: etcd?.[at] },
    ...(redis === undefined ? [] : [{ workload, measure: "Redis CPU µs", ours: redis[at]!, etcd: undefined }]),
  ]);
}

async function contenderCosts(options: ThroughputOptions): Promise<number[][]> {
  const servers: ServerProcess[] = [];
  const measured: Measured<ProductionOperation>[] = [];
  try {
    for (const contender of contenders()) {
      const isEtcd = contender.api === "etcd";
      const server = await contender.start(undefined, { flags: isEtcd ? [] : [`--namespaces=${NAMESPACE}`] });
      servers.push(server);
      const url = `http://127.0.0.1:${server.port}`;
      const load = isEtcd ? await etcdLoad(url) : await quorateLoad(`${url}/ns/${NAMESPACE}`);
      measured.push({ name: contender.name, pid: server.pid, ...load });
    }
    return await costsOf(PRODUCTION_OPERATIONS, measured, options);
  } finally {
    for (const server of servers) await server.stop();
  }
}

async function quorateLoad(url: string): Promise<Load> {
  await enableAuthentication(url, (send) => send("POST", `/v1/roles/${USER}/grant`, { allow: GRANTS }));
  const asUser = senderTo(url, { authorization: `Basic ${base64(`${USER}:${PASSWORD}`)}` });
  const { token } = await asUser<{ token: string }>("POST", "/v1/tokens", { allow: GRANTS, ttl: "1d" });
  // Separate clients, as in separate processes: a shared one would batch concurrent calls into one request.
  const clients = Array.from({ length: CLIENTS }, () => connect({ url, token }));
  return { warmUpSeconds: QUORATE_WARM_UP_SECONDS, clients: clients.map((q) => (operation, n) => operation.sdk(q, n)) };
}

async function etcdLoad(url: string): Promise<Load> {
  await enableAuthentication(url, async (send) => {
    for (const prefix of ETCD_PREFIXES) {
      const perm = { permType: "READWRITE", key: base64(prefix), range_end: base64(`${prefix}~`) };
      await send("POST", "/v3/auth/role/grant", { name: USER, perm });
    }
  });
  const { token } = await senderTo(url)<{ token: string }>("POST", "/v3/auth/authenticate", { name: USER, password: PASSWORD });
  const send = senderTo(url, { authorization: token });
  return { clients: Array.from({ length: CLIENTS }, () => (operation, n) => operation.etcd(send, n)) };
}

/**
 * @param grant gives the user's role its permissions
 * @throws AssertionError if the server still accepts a write without credentials
 */
async function enableAuthentication(url: string, grant: (send: Send) => Promise<unknown>): Promise<void> {
  const send = senderTo(url);
  for (const name of ["root", USER]) {
    await send("POST", "/v3/auth/user/add", { name, password: PASSWORD });
    await send("POST", "/v3/auth/role/add", { name });
    await send("POST", "/v3/auth/user/grant", { user: name, role: name });
  }
  await grant(send);
  await send("POST", "/v3/auth/enable", {});
  await rejects(send("POST", "/v3/kv/put", { key: base64("key") }), /user name is empty/);
}

/** Uses `fetch` like the SDK, because the speed of the client affects how many writes a server syncs at once. */
function senderTo(url: string, headers: Record<string, string> = {}): Send {
  return async <T>(method: string, path: string, body: string | object = {}): Promise<T> => {
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  };
}
