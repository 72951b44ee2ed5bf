/**
 * How long a small write waits, at most, while another client does the worst that it may: it reads, counts, sorts, watches, writes and deletes
 * 200,000 keys at once, asks for many such things at the same time, sends 100,000 renewals and new watches at once, and lets 100,000 leases
 * expire in the same second. The last row has three members, and a writer at each.
 */
import http from "node:http";
import { connect } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { GRPC_PREFIX_BYTES, grpcMessage } from "../../core/api/v3/grpc-message.ts";
import * as m from "../../core/api/v3/messages.ts";
import { protobufEncoder } from "../../core/api/v3/protobuf-codec.ts";
import { type Bytes, ascii } from "../../core/bytes/bytes.ts";
import { GrpcClient } from "../../test/helpers/grpc-client.ts";
import { Cluster } from "../../test/helpers/start-cluster.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders, withServers } from "../contender.ts";
import { startLoneWriter } from "../load/lone-writer.ts";
import { base64, fillRequest } from "../load/requests.ts";
import { runLoad } from "../load/run-load.ts";
import { metric, readMetrics } from "../metrics-page.ts";
import type { Progress, Row } from "../row.ts";

const KEYS = 200_000;
/** Number of puts per transaction while filling the store. */
const FILL = 100;
const LEASES = 100_000;
const LEASE_SECONDS = 30;
/** Messages that are sent without waiting for replies, as after a reconnect, and the number of their streams. */
const BURST = 100_000;
const BURST_STREAMS = 100;
const RENEWALS = "/etcdserverpb.Lease/LeaseKeepAlive";
const WATCHES = "/etcdserverpb.Watch/Watch";
/** How long the bystander goes on writing after the other client has its answer, because some work is done later. */
const AFTER_MS = 500;
const WAIT_MS_MAX = 100;
const IN_CLUSTER = "three members: range of all keys at the leader";

const GRPC_HEADERS = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
const ALL = { key: base64("/bench/"), range_end: base64("/bench0") };
const range = (more: object = {}): string => JSON.stringify({ ...ALL, ...more });
const PUT = { request_put: { key: base64("written") } };
const atOnce = async (count: number, work: (n: number) => Promise<void>): Promise<void> =>
  void (await Promise.all(Array.from({ length: count }, (_, n) => work(n))));

interface Work {
  readonly name: string;
  /** Left out for work that etcd does not have. */
  readonly onlyOurs?: true;
  readonly do: (server: ServerProcess) => Promise<void>;
}

/** In this order, because the last ones leave fewer keys behind. */
const WORKS: readonly Work[] = [
  { name: "nothing", do: () => sleep(1_000) },
  { name: "range of all keys", do: (server) => ask(server, "/v3/kv/range", range()) },
  { name: "range of all keys, gRPC", do: rangeOverGrpc },
  { name: "range sorted by value", do: (server) => ask(server, "/v3/kv/range", range({ sort_target: "VALUE", sort_order: "DESCEND" })) },
  {
    name: "10 keys sorted by value",
    do: (server) => ask(server, "/v3/kv/range", range({ sort_target: "VALUE", sort_order: "ASCEND", limit: 10 })),
  },
  { name: "count at an old revision", do: (server) => ask(server, "/v3/kv/range", range({ count_only: true, revision: 1_500 })) },
  {
    name: "transaction of 10 ranges",
    do: (server) => ask(server, "/v3/kv/txn", JSON.stringify({ success: Array.from({ length: 10 }, () => ({ request_range: ALL })) })),
  },
  {
    name: "transaction that writes, with a range of all keys",
    do: (server) => ask(server, "/v3/kv/txn", JSON.stringify({ success: [PUT, { request_range: ALL }] })),
  },
  {
    name: "20 such that compare all keys, at once",
    do: (server) => {
      const compare = [{ ...ALL, target: "VERSION", result: "GREATER" }];
      return atOnce(20, () => ask(server, "/v3/kv/txn", JSON.stringify({ compare, success: [PUT] })));
    },
  },
  { name: "200 ranges of 1,000 keys at once", do: (server) => atOnce(200, () => ask(server, "/v3/kv/range", range({ limit: 1_000 }))) },
  {
    name: "10 sorted ranges at once",
    do: (server) => atOnce(10, () => ask(server, "/v3/kv/range", range({ sort_target: "MOD", sort_order: "DESCEND", limit: 10_000 }))),
  },
  {
    name: "POST /v1/txn with all keys",
    onlyOurs: true,
    do: (server) => ask(server, "/v1/txn", JSON.stringify({ success: [{ op: "get", prefix: "/bench/" }] })),
  },
  { name: "recursive GET /v2/keys", onlyOurs: true, do: (server) => ask(server, "/v2/keys/bench?recursive=true") },
  { name: "watch from the first revision", do: watchFromStart },
  { name: "10 such streams of SSE at once", onlyOurs: true, do: (server) => atOnce(10, () => eventsFromStart(server)) },
  {
    name: "20 new users at once",
    do: (server) => atOnce(20, (n) => ask(server, "/v3/auth/user/add", JSON.stringify({ name: `user${n}`, password: "secret" }))),
  },
  { name: "snapshot", do: (server) => ask(server, "/v3/maintenance/snapshot", "{}") },
  { name: "writing all keys again", do: fill },
  { name: "compaction", do: compactAll },
  { name: "delete of all keys", do: (server) => ask(server, "/v3/kv/deleterange", range()) },
  { name: `${BURST.toLocaleString("en-US")} renewals at once`, do: (server) => sendBurst(server, RENEWALS, renewal) },
  { name: `${BURST.toLocaleString("en-US")} new watches at once`, do: (server) => sendBurst(server, WATCHES, newWatch) },
  { name: `${LEASES.toLocaleString("en-US")} leases that expire at once`, do: expireLeases },
];

export async function bystander({ progress }: { readonly progress: Progress }): Promise<Row[]> {
  const figures: Map<string, number>[] = [];
  for (const contender of contenders()) {
    const ours = contender.name === "quorate";
    figures.push(
      await withServers([contender], [], async ([server]) => {
        const longest = new Map<string, number>();
        await fill(server!);
        for (const work of WORKS) {
          if (work.onlyOurs === true && !ours) continue;
          const found = await longestWait(server!, work);
          longest.set(work.name, found);
          const pause = ours ? `, longest pause ${Math.round(await longestPause(server!))} ms` : "";
          progress(`${contender.name}, ${work.name}: a write waited ${Math.round(found)} ms${pause}`);
        }
        return longest;
      }),
    );
    if (contender.name !== "earlier") figures.at(-1)!.set(IN_CLUSTER, await inCluster(contender.name));
  }
  const [ours, etcd] = figures;
  return [...WORKS.map(({ name }) => name), IN_CLUSTER].map((name) => ({
    workload: name,
    measure: "longest wait of a write ms",
    ours: ours!.get(name)!,
    etcd: etcd?.get(name),
    target: { of: "ours", atMost: WAIT_MS_MAX },
  }));
}

/** @returns the longest wait at any member @throws Error if the leader was replaced */
async function inCluster(kind: "quorate" | "etcd"): Promise<number> {
  const cluster = await Cluster.start({ size: 3, kind });
  try {
    const leader = cluster.member(await cluster.untilLeader()).process;
    await fill(leader);
    await sleep(4 * AFTER_MS);
    const stops = await Promise.all(cluster.members.map(({ process }) => startLoneWriter(process.port)));
    const read = ask(leader, "/v3/kv/range", range()).then(() => sleep(AFTER_MS));
    await read.catch(() => {}); // thrown when the writers have ended
    const waits = await Promise.all(stops.map((stop) => stop()));
    await read;
    if (cluster.member(await cluster.untilLeader()).process !== leader) throw new Error(`${kind} has lost its leader`);
    return Math.max(...waits);
  } finally {
    await cluster.stop();
  }
}

async function fill(server: ServerProcess): Promise<void> {
  const requests = Array.from({ length: KEYS / FILL }, (_, n) => fillRequest(n * FILL, FILL));
  await runLoad({ port: server.port, connections: 8, requests, once: true }, "node");
}

/** The longest wait of a write while a client works. */
async function longestWait(server: ServerProcess, work: Work): Promise<number> {
  await sleep(AFTER_MS);
  await longestPause(server).catch(() => 0); // starts a new measurement
  const stop = await startLoneWriter(server.port);
  try {
    await work.do(server);
    await sleep(AFTER_MS);
  } catch (error) {
    await stop();
    throw error;
  }
  return stop();
}

async function longestPause(server: ServerProcess): Promise<number> {
  return metric(await readMetrics(server.url), 'quorate_event_loop_delay_seconds{quantile="1"}') * 1_000;
}

/** Sends a request and drops the reply as it arrives. @throws Error unless it succeeds */
function ask({ port }: ServerProcess, path: string, body?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? "GET" : "POST";
    const request = http.request({ host: "127.0.0.1", port, path, method }, (reply) => {
      if (reply.statusCode !== 200) reject(new Error(`${path}: ${reply.statusCode}`));
      reply.on("error", reject).on("end", resolve).resume();
    });
    request.on("error", reject).end(body);
  });
}

/** Drops the reply as it arrives, which `GrpcClient` would collect. */
async function rangeOverGrpc({ url }: ServerProcess): Promise<void> {
  const session = connect(url, { settings: { initialWindowSize: 1024 * 1024 } });
  const request = { ...m.RANGE_REQUEST.defaults, key: ascii("/bench/"), rangeEnd: ascii("/bench0") };
  const stream = session.request({ ":path": "/etcdserverpb.KV/Range", ...GRPC_HEADERS });
  stream.end(grpcMessage(protobufEncoder(m.RANGE_REQUEST)(request)), "latin1");
  const status = await new Promise((resolve, reject) => {
    stream.on("trailers", (trailers) => resolve(trailers["grpc-status"]));
    stream.on("error", reject).resume();
  });
  session.close();
  if (status !== "0") throw new Error(`range over gRPC: ${String(status)}`);
}

/** Reads the events of all keys. */
function watchFromStart({ port }: ServerProcess): Promise<void> {
  return readEvents({ port, path: "/v3/watch", method: "POST" }, JSON.stringify({ create_request: { ...ALL, start_revision: 2 } }));
}

function eventsFromStart({ port }: ServerProcess): Promise<void> {
  return readEvents({ port, path: "/v1/watch?prefix=/bench/&after=1", headers: { accept: "text/event-stream" } });
}

function readEvents(options: http.RequestOptions, body?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = http.request({ host: "127.0.0.1", ...options }, (reply) => {
      if (reply.statusCode !== 200) reject(new Error(`${options.path}: ${reply.statusCode}`));
      let bytes = 0;
      reply.on("error", () => {}); // the request is broken off
      reply.on("data", (chunk: Buffer) => {
        if ((bytes += chunk.length) < KEYS * 256) return;
        request.destroy();
        resolve();
      });
    });
    request.on("error", reject);
    request.end(body);
  });
}

/** Deletes the history of all keys, which were written twice. */
async function compactAll(server: ServerProcess): Promise<void> {
  const reply = await fetch(`${server.url}/v3/kv/range`, { method: "POST", body: JSON.stringify({ key: base64("a") }) });
  const { header } = (await reply.json()) as { header: { revision: string } };
  await ask(server, "/v3/kv/compaction", JSON.stringify({ revision: header.revision, physical: true }));
}

const encodeRenewal = protobufEncoder(m.LEASE_KEEP_ALIVE_REQUEST);
const renewal = (n: number): Bytes => encodeRenewal({ id: String(n + 1) });
const encodeWatch = protobufEncoder(m.WATCH_REQUEST);
const newWatch = (n: number): Bytes =>
  encodeWatch({ ...m.WATCH_REQUEST.defaults, createRequest: { ...m.WATCH_CREATE_REQUEST.defaults, key: ascii(`/watched/${n}`) } });

/** Sends all messages at once, and waits until each has a reply. */
async function sendBurst({ url }: ServerProcess, path: string, message: (n: number) => Bytes): Promise<void> {
  const session = connect(url);
  const count = BURST / BURST_STREAMS;
  const send = (first: number): Promise<void> =>
    new Promise((resolve, reject) => {
      const stream = session.request({ ":path": path, ...GRPC_HEADERS });
      let [replies, rest]: [number, Buffer] = [0, Buffer.alloc(0)];
      stream.on("error", reject).on("end", () => reject(new Error(`${path} has ended after ${replies} replies`)));
      stream.on("data", (chunk: Buffer) => {
        rest = Buffer.concat([rest, chunk]);
        for (; rest.length >= GRPC_PREFIX_BYTES && rest.length >= GRPC_PREFIX_BYTES + rest.readUInt32BE(1); replies++)
          rest = rest.subarray(GRPC_PREFIX_BYTES + rest.readUInt32BE(1));
        if (replies === count) resolve();
      });
      stream.write(Array.from({ length: count }, (_, n) => grpcMessage(message(first + n))).join(""), "latin1");
    });
  await Promise.all(Array.from({ length: BURST_STREAMS }, (_, n) => send(n * count))).finally(() => session.destroy());
}

async function expireLeases(server: ServerProcess): Promise<void> {
  const began = performance.now();
  const client = new GrpcClient(server.url);
  const tables = { request: m.LEASE_GRANT_REQUEST, reply: m.LEASE_GRANT_RESPONSE };
  let next = 1;
  const grant = async (): Promise<void> => {
    while (next <= LEASES) {
      const ttl = Math.max(2, Math.ceil(LEASE_SECONDS - (performance.now() - began) / 1_000));
      await client.ask("/etcdserverpb.Lease/LeaseGrant", tables, { id: String(next++), ttl });
    }
  };
  await Promise.all(Array.from({ length: 64 }, grant));
  client.close();
  await sleep(Math.max(0, (LEASE_SECONDS + 3) * 1_000 - (performance.now() - began)));
}
