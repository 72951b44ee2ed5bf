/** When the silence of a watch's connection is logged as an outage. All times are virtual. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { type ConnectOptions, connect, setLogger } from "../../client/all.ts";
import { etcdWire } from "../../client/etcd.ts";
import { TestStore } from "../../testing/test-store.ts";

let store: TestStore;
let lines: string[];
let stop: AbortController;
beforeEach(async () => {
  store = await TestStore.start();
  lines = [];
  stop = new AbortController();
  setLogger({ warn: (line) => lines.push(line), info: (line) => lines.push(line) });
});
afterEach(async () => {
  stop.abort();
  setLogger(undefined);
  await store[Symbol.asyncDispose]();
});

/** Starts a watch, and waits until it is open. `freeze` lets time pass for its process alone, so that its pending timers fire late. */
async function startWatch(options: ConnectOptions = {}) {
  const { q, network } = store.client();
  let frozenMs = 0;
  const platform: ConnectOptions["platform"] = {
    monotonicMs: () => q.host.monotonicMs() + frozenMs,
    wallMs: () => q.host.clockMs() + frozenMs,
    sleep: (ms, signal) => q.host.sleep(ms, signal),
    randomBytes: (count) => q.host.randomBytes(count),
  };
  const { kv } = connect({ url: "http://store.test", fetch: network.fetch, platform, ...options });
  const change = kv.watch({ after: 1, signal: stop.signal }).next();
  await store.advance(1_000);
  return { network, change, freeze: (ms: number): void => void (frozenMs += ms) };
}

/** Confirms a watch and then sends nothing, as etcd does for ten minutes. */
function idleEtcdStream({ signal }: RequestInit): Response {
  const created = `${JSON.stringify({ result: { header: { revision: "1" }, created: true } })}\n`;
  const start = (body: ReadableStreamDefaultController<Uint8Array>): void => {
    body.enqueue(new TextEncoder().encode(created));
    signal?.addEventListener("abort", () => body.error(signal.reason));
  };
  return new Response(new ReadableStream({ start }));
}

test("missing heartbeats are logged within ten seconds", async () => {
  const { network } = await startWatch();
  network.partition();
  await store.advance(10_000);
  expect(lines).toEqual([expect.stringContaining("is unavailable")]);
});

test("a process that was frozen connects again, and logs nothing", async () => {
  const { network, change, freeze } = await startWatch();
  network.stallConnections();
  freeze(60_000);
  await store.run(store.client().q.kv.put("a", "1"));
  expect(await store.run(change)).toMatchObject({ value: { changes: [{ key: "a" }] } });
  expect(lines).toEqual([]);
});

test("an idle watch at etcd logs nothing, until etcd fails to confirm the next connection", async () => {
  let connections = 0;
  let isHung = false;
  const fetch = async (_: string, init: RequestInit): Promise<Response> => {
    connections++;
    if (isHung) await store.time.sleep(3_600_000, init.signal ?? undefined);
    return idleEtcdStream(init);
  };
  await startWatch({ wire: etcdWire(), fetch });
  await store.advance(65_000);
  expect({ connections, lines }).toEqual({ connections: 2, lines: [] });
  isHung = true;
  await store.advance(135_000);
  expect(lines).toEqual([expect.stringContaining("is unavailable")]);
});
