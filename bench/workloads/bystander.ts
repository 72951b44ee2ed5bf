/**
 * How long a small write waits, at most, while another client does the worst that it may: it reads, counts, sorts, watches, writes and deletes
 * 200,000 keys at once, and lets 100,000 leases expire in the same second.
 */
import http from "node:http";
import { connect } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { grpcMessage } from "../../core/api/v3/grpc-message.ts";
import { LEASE_GRANT_REQUEST, LEASE_GRANT_RESPONSE, RANGE_REQUEST } from "../../core/api/v3/messages.ts";
import { protobufEncoder } from "../../core/api/v3/protobuf-codec.ts";
import { ascii } from "../../core/bytes/bytes.ts";
import { GrpcClient } from "../../test/helpers/grpc-client.ts";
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
/** How long the bystander goes on writing after the other client has its answer, because some work is done later. */
const AFTER_MS = 500;
const WAIT_MS_MAX = 100;

const ALL = { key: base64("/bench/"), range_end: base64("/bench0") };
const range = (more: object = {}): string => JSON.stringify({ ...ALL, ...more });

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
  { name: "recursive GET /v2/keys", onlyOurs: true, do: (server) => ask(server, "/v2/keys/bench?recursive=true") },
  { name: "watch from the first revision", do: watchFromStart },
  { name: "snapshot", do: (server) => ask(server, "/v3/maintenance/snapshot", "{}") },
  { name: "writing all keys again", do: fill },
  { name: "compaction", do: compactAll },
  { name: "delete of all keys", do: (server) => ask(server, "/v3/kv/deleterange", range()) },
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
  }
  const [ours, etcd] = figures;
  return WORKS.map(({ name }) => ({
    workload: name,
    measure: "longest wait of a write ms",
    ours: ours!.get(name)!,
    etcd: etcd?.get(name),
    target: { of: "ours", atMost: WAIT_MS_MAX },
  }));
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
  const request = { ...RANGE_REQUEST.defaults, key: ascii("/bench/"), rangeEnd: ascii("/bench0") };
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Range", "content-type": "application/grpc", te: "trailers" };
  const stream = session.request(headers);
  stream.end(grpcMessage(protobufEncoder(RANGE_REQUEST)(request)), "latin1");
  const status = await new Promise((resolve, reject) => {
    stream.on("trailers", (trailers) => resolve(trailers["grpc-status"]));
    stream.on("error", reject).resume();
  });
  session.close();
  if (status !== "0") throw new Error(`range over gRPC: ${String(status)}`);
}

/** Reads the events of all keys. */
function watchFromStart({ port }: ServerProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = http.request({ host: "127.0.0.1", port, path: "/v3/watch", method: "POST" }, (reply) => {
      let bytes = 0;
      reply.on("error", () => {}); // the request is broken off
      reply.on("data", (chunk: Buffer) => {
        if ((bytes += chunk.length) < KEYS * 256) return;
        request.destroy();
        resolve();
      });
    });
    request.on("error", reject);
    request.end(JSON.stringify({ create_request: { ...ALL, start_revision: 2 } }));
  });
}

/** Deletes the history of all keys, which were written twice. */
async function compactAll(server: ServerProcess): Promise<void> {
  const reply = await fetch(`${server.url}/v3/kv/range`, { method: "POST", body: JSON.stringify({ key: base64("a") }) });
  const { header } = (await reply.json()) as { header: { revision: string } };
  await ask(server, "/v3/kv/compaction", JSON.stringify({ revision: header.revision, physical: true }));
}

async function expireLeases(server: ServerProcess): Promise<void> {
  const began = performance.now();
  const client = new GrpcClient(server.url);
  const tables = { request: LEASE_GRANT_REQUEST, reply: LEASE_GRANT_RESPONSE };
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
