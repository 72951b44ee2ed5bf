/**
 * Measures the cost of many idle watches over gRPC, and whether a client that does not read its events delays the others.
 *
 * First, 100 connections with one stream each carry 1,000 watches per stream: memory per watch. Then, on a new server, 100 streams per
 * connection have one watch each: memory per stream. One connection stops reading while 100 values of 1 kB are written to a key range that
 * all 10,000 streams watch.
 */
import type { ClientHttp2Stream } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import * as m from "../../core/api/v3/codec/messages.ts";
import { protobufEncoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { type Bytes, ascii } from "../../core/bytes/bytes.ts";
import { GrpcClient } from "../../test/helpers/grpc-client.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders, withServers } from "../contender.ts";
import { residentMegabytes } from "../resident-memory.ts";
import type { Progress, Row } from "../row.ts";

const CONNECTIONS = 100;
const WATCHES = 1_000;
const STREAMS = 100;
const PUTS = 100;
const VALUE_BYTES = 1_000;
/** Time for the server to release buffers and collect garbage. */
const SETTLE_MS = 3_000;
/** Four times the memory per watch that etcd publishes: https://etcd.io/docs/v3.4/benchmarks/etcd-3-watch-memory-benchmark/ */
const WATCH_BYTES_MAX = 1_400;

const WATCH = "/etcdserverpb.Watch/Watch";
const watchOf = (key: string): Bytes =>
  grpcMessage(
    protobufEncoder(m.WATCH_REQUEST)({
      ...m.WATCH_REQUEST.defaults,
      createRequest: { ...m.WATCH_CREATE_REQUEST.defaults, key: ascii(key) },
    }),
  );

export async function watchScale({ progress }: { readonly progress: Progress }): Promise<Row[]> {
  const list = contenders();
  const measure = async (title: string, work: (server: ServerProcess) => Promise<number>) => {
    const figures: number[] = [];
    for (const contender of list) {
      figures.push(await withServers([contender], [], ([server]) => work(server!)));
      progress(`${title} ${contender.name}: ${figures.at(-1)}`);
    }
    return { ours: figures[0]!, etcd: figures[1] };
  };
  const watches = `${(CONNECTIONS * WATCHES).toLocaleString("en-US")} idle watches on ${CONNECTIONS} streams`;
  const streams = `${(CONNECTIONS * STREAMS).toLocaleString("en-US")} watch streams on ${CONNECTIONS} connections`;
  return [
    {
      workload: watches,
      measure: "bytes per watch",
      ...(await measure(watches, (server) => idle(server, 1, WATCHES))),
      target: { of: "ours", atMost: WATCH_BYTES_MAX },
    },
    { workload: streams, measure: "bytes per stream", ...(await measure(streams, (server) => idle(server, STREAMS, 1))) },
    { workload: `${streams}, one unread`, measure: "events/s to the others", ...(await measure(`${streams}, one unread`, unread)) },
  ];
}

/** @returns bytes of resident memory per watch */
async function idle(server: ServerProcess, streams: number, watches: number): Promise<number> {
  const clients = connect(server);
  try {
    // Excludes one-time costs, such as the buffers of connections.
    await open(clients, 1, 10);
    await sleep(SETTLE_MS);
    const before = residentMegabytes(server.pid);
    await open(clients, streams, watches);
    await sleep(SETTLE_MS);
    return Math.round(((residentMegabytes(server.pid) - before) * 1024 * 1024) / (CONNECTIONS * streams * watches));
  } finally {
    for (const client of clients) client.close();
  }
}

/** @returns events per second on the connections that are read */
async function unread(server: ServerProcess): Promise<number> {
  const clients = connect(server);
  try {
    const opened = clients.flatMap((client) => Array.from({ length: STREAMS }, () => new CountedWatch(client, "watched")));
    await Promise.all(opened.map((watch) => watch.confirmed));
    for (const { stream } of opened.slice(0, STREAMS)) stream.pause(); // the streams of the first connection
    const read = opened.slice(STREAMS);
    const put = protobufEncoder(m.PUT_REQUEST)({
      ...m.PUT_REQUEST.defaults,
      key: ascii("watched"),
      value: "v".repeat(VALUE_BYTES) as Bytes,
    });
    const begun = performance.now();
    for (let at = 0; at < PUTS; at++) await clients.at(-1)!.unary("/etcdserverpb.KV/Put", put);
    while (!read.every(({ bytes }) => bytes > PUTS * VALUE_BYTES)) await sleep(5);
    return Math.round((read.length * PUTS * 1_000) / (performance.now() - begun));
  } finally {
    for (const client of clients) client.close();
  }
}

/** A watch stream that discards its events, since ten thousand streams would fill the memory. */
class CountedWatch {
  bytes = 0;
  readonly stream: ClientHttp2Stream;
  readonly confirmed: Promise<unknown>;

  constructor(client: GrpcClient, key: string) {
    const headers = { ":method": "POST", ":path": WATCH, "content-type": "application/grpc", te: "trailers" };
    this.stream = client.session.request(headers);
    this.confirmed = new Promise((resolve) => this.stream.once("data", resolve));
    this.stream.on("data", ({ length }: Buffer) => void (this.bytes += length));
    this.stream.on("error", () => {}); // closed at the end
    this.stream.write(Buffer.from(watchOf(key), "latin1"));
  }
}

const connect = (server: ServerProcess): GrpcClient[] => Array.from({ length: CONNECTIONS }, () => new GrpcClient(server.url));

/** Resolves when all watches are confirmed. */
async function open(clients: readonly GrpcClient[], streams: number, watches: number): Promise<void> {
  let n = 0;
  const opened = clients.flatMap((client) => Array.from({ length: streams }, () => client.call(WATCH)));
  for (const call of opened) for (let at = 0; at < watches; at++) call.send(watchOf(`idle/${n++}`));
  await Promise.all(opened.map((call) => call.until(watches)));
}
