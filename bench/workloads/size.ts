/**
 * What a server costs when it is empty, full of history, and ten times as large as usual: its memory, how long a new start takes, and how
 * long writes wait while 100,000 clients watch and 10,000 connections are open.
 */
import { type Socket, connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { grpcMessage } from "../../core/api/v3/codec/grpc-message.ts";
import * as m from "../../core/api/v3/codec/messages.ts";
import { protobufEncoder } from "../../core/api/v3/codec/protobuf-codec.ts";
import { ascii } from "../../core/bytes/bytes.ts";
import { GrpcClient } from "../../test/helpers/grpc-client.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { type Contender, contenders } from "../contender.ts";
import { type PlainRequest, fillRequest, keyOf, putRequest, requestsOf } from "../load/requests.ts";
import { hasWrk, runLoad } from "../load/run-load.ts";
import { metric, readMetrics } from "../metrics-page.ts";
import { residentMegabytes } from "../resident-memory.ts";
import type { Progress, Row } from "../row.ts";

const USUAL_KEYS = 100_000;
const OVERWRITES = 4;
const OVERWRITE_BYTES = 80;
const KEYS = 1_000_000;
const LEASES = 100_000;
const WATCHES = 100_000;
const CONNECTIONS = 10_000;
/** Number of gRPC streams that share the watches. */
const STREAMS = 100;
/** Number of puts in a transaction that fills the store. */
const FILL = 100;
const LOAD_CONNECTIONS = 64;
const LOAD_SECONDS = 5;
const WARM_UP_SECONDS = 1;
/** Time for a server to release buffers and to give back the memory of garbage. */
const SETTLE_MS = 12_000;
const READY_MS_MAX = 120_000;

interface Figures {
  readonly emptyMB: number;
  readonly historyMB: number;
  readonly historyReadyMs: number;
  readonly largeMB: number;
  readonly largeReadyMs: number;
  /** With the writes of the load in the log, and mostly in the middle of a snapshot. */
  readonly busyReadyMs: number;
  readonly writesASecond: number;
  readonly writeP99Ms: number;
  /** etcd does not report it. */
  readonly pauseMs: number | undefined;
}

export async function size({ progress }: { readonly progress: Progress }): Promise<Row[]> {
  const measured: Figures[] = [];
  for (const contender of contenders()) {
    measured.push({ ...(await usual(contender)), ...(await large(contender)) });
    progress(`size ${contender.name}: ${JSON.stringify(measured.at(-1))}`);
  }
  const [ours, etcd] = measured as [Figures, Figures?];
  const row = (workload: string, measure: string, of: keyof Figures, target?: Row["target"]): Row => ({
    workload,
    measure,
    ours: ours[of] ?? Number.NaN,
    etcd: etcd?.[of],
    ...(target && { target }),
  });
  const count = (n: number): string => n.toLocaleString("en-US");
  const history = `${count(USUAL_KEYS)} keys of 256 B, ${count(OVERWRITES * USUAL_KEYS)} overwrites of ${OVERWRITE_BYTES} B`;
  const store = `${count(KEYS)} keys of 256 B, ${count(LEASES)} leases`;
  const loaded = `the same, ${count(WATCHES)} watches, ${count(CONNECTIONS)} connections`;
  return [
    row("empty member", "memory MB", "emptyMB"),
    row(history, "memory MB", "historyMB", { of: "ratio", atMost: 1.5 }),
    row(history, "kill -9 to ready ms", "historyReadyMs", { of: "ratio", atMost: 1 }),
    row(store, "memory MB", "largeMB", { of: "ratio", atMost: 1 }),
    row(store, "kill -9 to ready ms", "largeReadyMs", { of: "ratio", atMost: 0.5 }),
    row(`${loaded}: put`, "requests/s", "writesASecond"),
    row(`${loaded}: put`, "p99 ms", "writeP99Ms", { of: "ratio", atMost: 1 }),
    row(`${loaded}: put`, "longest pause ms", "pauseMs", { of: "ours", atMost: 100 }),
    row(`${loaded}: put`, "kill -9 to ready ms", "busyReadyMs", { of: "ratio", atMost: 1 }),
  ];
}

/** An empty server, and one whose keys were overwritten again and again. */
async function usual(contender: Contender): Promise<Pick<Figures, "emptyMB" | "historyMB" | "historyReadyMs">> {
  const server = await contender.start();
  try {
    await sleep(SETTLE_MS);
    const emptyMB = residentMegabytes(server.pid);
    await fill(server, USUAL_KEYS);
    for (let time = 0; time < OVERWRITES; time++) {
      const value = `${time}`.repeat(OVERWRITE_BYTES);
      await send(
        server,
        Array.from({ length: USUAL_KEYS }, (_, n) => putRequest(keyOf(n), value)),
      );
    }
    await sleep(SETTLE_MS);
    const historyMB = residentMegabytes(server.pid);
    return await afterKill(contender, server, async (historyReadyMs) => ({ emptyMB, historyMB, historyReadyMs }));
  } finally {
    await server.stop();
  }
}

/** A server with ten times as much of everything. */
async function large(contender: Contender): Promise<Omit<Figures, "emptyMB" | "historyMB" | "historyReadyMs">> {
  const server = await contender.start();
  try {
    await fill(server, KEYS);
    await send(
      server,
      Array.from({ length: LEASES }, () => ({
        method: "POST",
        path: "/v3/lease/grant",
        contentType: "application/json",
        body: '{"TTL":"3600"}',
      })),
    );
    await sleep(SETTLE_MS);
    const largeMB = residentMegabytes(server.pid);
    return await afterKill(contender, server, async (largeReadyMs, again) => ({
      largeMB,
      largeReadyMs,
      ...(await busy(contender, again)),
    }));
  } finally {
    await server.stop();
  }
}

/** Writes while many clients watch or are connected, and kills the server right after the last write. */
async function busy(
  contender: Contender,
  server: ServerProcess,
): Promise<Pick<Figures, "writesASecond" | "writeP99Ms" | "pauseMs" | "busyReadyMs">> {
  const watchers = Array.from({ length: STREAMS }, () => new GrpcClient(server.url));
  let idle: readonly Socket[] = [];
  try {
    const order = { port: server.port, connections: LOAD_CONNECTIONS, requests: requestsOf("put"), seconds: LOAD_SECONDS };
    const generator = hasWrk() ? "wrk" : "node";
    await runLoad({ ...order, seconds: WARM_UP_SECONDS }, generator);
    await Promise.all(watchers.map((client, n) => watch(client, n)));
    idle = await Promise.all(Array.from({ length: CONNECTIONS }, () => open(server.port)));
    const isOurs = contender.name === "quorate";
    const { replies, seconds, p99 } = await runLoad(order, generator);
    // That of the last minute, in which the watches and connections were opened too.
    const pauseMs = isOurs ? metric(await readMetrics(server.url), "quorate_longest_pause_seconds") * 1_000 : undefined;
    return await afterKill(contender, server, async (busyReadyMs) => ({
      writesASecond: replies / seconds,
      writeP99Ms: p99,
      pauseMs,
      busyReadyMs,
    }));
  } finally {
    for (const socket of idle) socket.destroy();
    for (const client of watchers) client.close();
  }
}

/** Writes keys of the usual size, a portion at a time, so that the generator needs little memory. */
async function fill(server: ServerProcess, keys: number): Promise<void> {
  for (let from = 0; from < keys; from += USUAL_KEYS) {
    await send(
      server,
      Array.from({ length: USUAL_KEYS / FILL }, (_, n) => fillRequest(from + n * FILL, FILL)),
    );
  }
}

async function send({ port }: ServerProcess, requests: readonly PlainRequest[]): Promise<void> {
  await runLoad({ port, connections: LOAD_CONNECTIONS, requests, once: true }, "node");
}

/** Kills the server and starts it again. @param work gets the time until it answers a linearizable read */
async function afterKill<T>(
  contender: Contender,
  server: ServerProcess,
  work: (readyMs: number, again: ServerProcess) => Promise<T>,
): Promise<T> {
  await server.kill("SIGKILL");
  const begun = performance.now();
  const again = await contender.start(server, { waitReady: false });
  try {
    await again.untilReady(READY_MS_MAX);
    return await work(performance.now() - begun, again);
  } finally {
    await again.stop();
  }
}

/** Opens watches on one stream, each for another key that nobody writes. */
async function watch(client: GrpcClient, stream: number): Promise<void> {
  const call = client.call("/etcdserverpb.Watch/Watch");
  const encode = protobufEncoder(m.WATCH_REQUEST);
  for (let n = 0; n < WATCHES / STREAMS; n++) {
    const createRequest = { ...m.WATCH_CREATE_REQUEST.defaults, key: ascii(`idle/${stream}/${n}`) };
    call.send(grpcMessage(encode({ ...m.WATCH_REQUEST.defaults, createRequest })));
  }
  await call.until(WATCHES / STREAMS);
}

function open(port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.once("error", reject);
    socket.once("connect", () => {
      socket.off("error", reject);
      socket.on("error", () => {}); // the server is killed at the end
      resolve(socket);
    });
  });
}
