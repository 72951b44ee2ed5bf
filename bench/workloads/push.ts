/**
 * Push delivery beside `consume()`, with the same handler, concurrency and server: the rate at which a backlog is drained, and the time from
 * `put` to the handler for one message at a time. Then the cost of idle subscriptions for unrelated puts.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type FullClient, connectAll } from "../../client/all.ts";
import { contenders, withServers } from "../contender.ts";
import { latencies, median } from "../load/load-result.ts";
import { requestsOf } from "../load/requests.ts";
import { hasWrk, runLoad } from "../load/run-load.ts";
import type { Row } from "../row.ts";
import { type ThroughputOptions, WARM_UP_SECONDS } from "./throughput.ts";

const BACKLOG = 10_000;
const BATCH = Array.from({ length: 50 }, () => "x".repeat(100));
const SINGLE_MESSAGES = 300;
const CONCURRENCY = 32;
const SUBSCRIPTIONS = 1_000;

/** Starts to deliver the messages of a queue to a handler. @returns a function that stops this */
type Delivery = (q: FullClient, queue: string, handle: () => void) => Promise<() => Promise<void>>;

const byConsume: Delivery = async (q, queue, handle) => {
  const ended = new AbortController();
  const consuming = q.queue(queue).consume(async () => handle(), { concurrency: CONCURRENCY, signal: ended.signal });
  return () => (ended.abort(), consuming);
};

const byPush: Delivery = async (q, queue, handle) => {
  const receiver = createServer((request, response) => {
    request.resume().on("end", () => {
      handle();
      response.writeHead(204).end();
    });
  }).listen(0, "127.0.0.1");
  await once(receiver, "listening");
  await q.queue(queue).pushTo({ url: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`, concurrency: CONCURRENCY });
  return async () => {
    await q.queue(queue).delete();
    receiver.close().closeAllConnections();
  };
};

async function measure(q: FullClient, queue: string, deliver: Delivery): Promise<{ rate: number; p50: number }> {
  let [left, done] = [0, (): void => {}];
  const untilHandled = (count: number): Promise<void> => new Promise((resolve) => ([left, done] = [count, resolve]));
  for (let put = 0; put < BACKLOG; put += BATCH.length) await q.queue(queue).putAll(BATCH);
  const [drained, begunMs] = [untilHandled(BACKLOG), performance.now()];
  const stop = await deliver(q, queue, () => void (--left === 0 && done()));
  await drained;
  const rate = (1_000 * BACKLOG) / (performance.now() - begunMs);
  const samples = new Float32Array(SINGLE_MESSAGES);
  for (let n = 0; n < SINGLE_MESSAGES; n++) {
    const sentMs = performance.now();
    await Promise.all([untilHandled(1).then(() => (samples[n] = performance.now() - sentMs)), q.queue(queue).put(BATCH[0]!)]);
  }
  await stop();
  return { rate, p50: latencies(samples).p50 };
}

function deliveries({ rounds, progress }: ThroughputOptions): Promise<Row[]> {
  return withServers([contenders()[0]], ["--push-hosts", "127.0.0.1"], async ([server]) => {
    const q = connectAll(`http://127.0.0.1:${server!.port}`);
    const results = { push: [] as { rate: number; p50: number }[], "consume()": [] as { rate: number; p50: number }[] };
    // Round 0 warms both up.
    for (let round = 0; round <= rounds; round++) {
      for (const [name, deliver] of [["push", byPush] as const, ["consume()", byConsume] as const]) {
        const result = await measure(q, `${name} ${round}`, deliver);
        if (round > 0) results[name].push(result);
        progress(`${name} round ${round}: ${result.rate.toFixed(0)}/s, p50 ${result.p50.toFixed(2)} ms`);
      }
    }
    const rowsOf = (measure: string, field: "rate" | "p50", target: NonNullable<Row["target"]>): Row[] => {
      const [push, pull] = Object.values(results).map((all) => median(all.map((one) => one[field]))) as [number, number];
      return [
        { workload: "push", measure, ours: push, etcd: undefined },
        { workload: "consume()", measure, ours: pull, etcd: undefined },
        { workload: "push ÷ consume()", measure, ours: push / pull, etcd: undefined, target },
      ];
    };
    return [
      ...rowsOf("messages/s", "rate", { of: "ours", atLeast: 0.5 }),
      ...rowsOf("median ms to the handler", "p50", { of: "ours", atMost: 2 }),
    ];
  });
}

function idleSubscriptions({ rounds, seconds, progress }: ThroughputOptions): Promise<Row[]> {
  const [quorate] = contenders();
  return withServers([quorate, quorate], [], async (servers) => {
    const url = `http://127.0.0.1:${servers[1]!.port}/v1/subscriptions`;
    for (let n = 0; n < SUBSCRIPTIONS; n++) {
      const reply = await fetch(`${url}/idle-${n}`, { method: "PUT", body: JSON.stringify({ source: { prefix: `idle/${n}/` } }) });
      if (!reply.ok) throw new Error(`a subscription was refused: ${await reply.text()}`);
    }
    const rates: number[][] = [[], []];
    for (let round = 0; round <= rounds; round++) {
      for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) {
        const order = {
          port: servers[at]!.port,
          connections: 64,
          requests: requestsOf("v1-put"),
          seconds: round === 0 ? WARM_UP_SECONDS : seconds,
        };
        const result = await runLoad(order, hasWrk() ? "wrk" : "node");
        const perSecond = result.replies / result.seconds;
        if (round > 0) rates[at]!.push(perSecond);
        progress(`put beside ${at * SUBSCRIPTIONS} subscriptions, round ${round}: ${perSecond.toFixed(0)}/s`);
      }
    }
    const [without, beside] = rates.map((all) => median(all)) as [number, number];
    const workload = "put beside 1,000 idle subscriptions";
    return [
      { workload, measure: "requests/s", ours: beside, etcd: undefined },
      { workload, measure: "÷ without them", ours: beside / without, etcd: undefined, target: { of: "ours", atLeast: 0.9 } },
    ];
  });
}

export async function push(options: ThroughputOptions): Promise<Row[]> {
  return [...(await deliveries(options)), ...(await idleSubscriptions(options))];
}
