/** Events of the consensus in any order. For complete traces, see test/release/cluster/tracing.test.ts. */
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { expect, test } from "vitest";
import type { Entry } from "../../core/raft/types.ts";
import type { Consensus, ConsensusHost } from "../../core/replica/consensus/consensus-port.ts";
import type { LogStorage } from "../../core/replica/log-storage-port.ts";
import { TracedLog } from "./traced-replica.ts";
import { Tracer } from "./tracer.ts";

const entry = (index: number): Entry => ({ index, term: 1, kind: "data", data: new Uint8Array() });

async function begin() {
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const tracer = new Tracer(provider.getTracer("test"));
  const log = new TracedLog(tracer);
  let host: ConsensusHost | undefined;
  const requested: unknown[] = [];
  const consensus = log.consensus({
    start: (given: ConsensusHost) => Promise.resolve(void (host = given)),
    propose: () => ({ ok: true, term: 1, index: 5 }),
    callLeader: (request: unknown) => Promise.resolve(requested.push(request)).then(() => ({ index: 5 })),
  } as unknown as Consensus);
  const storage = log.storage({ append: () => Promise.resolve() } as unknown as LogStorage);
  await consensus.start({ apply: () => {}, leadershipChanged: () => {} } as unknown as ConsensusHost);
  const names = (): string[] => exporter.getFinishedSpans().map(({ name }) => name);
  return { tracer, consensus, storage, host: host!, asked: requested, names };
}

test("an entry proposed by this member has spans from the queue to the store", async () => {
  const { tracer, consensus, storage, host, names } = await begin();
  await tracer.span("request", { headers: () => undefined }, async () => {
    consensus.propose(new Uint8Array());
    await storage.append({ entries: [entry(4), entry(5)] }, true);
    host.apply([entry(4), entry(5)]);
  });
  expect(names()).toEqual(["queue", "write log", "commit", "apply", "request"]);
});

test("a follower waits for an entry that the leader has proposed, even if the response arrives before the entry", async () => {
  const { tracer, consensus, storage, host, asked: requested, names } = await begin();
  await tracer.span("request", { headers: () => undefined }, async () => {
    await consensus.callLeader({ propose: 1 }, 1_000);
    await storage.append({ entries: [entry(5)] }, true);
    host.apply([entry(5)]);
  });
  expect(names()).toEqual(["ask leader", "catch up", "request"]);
  expect(requested).toEqual([{ propose: 1, trace: { traceparent: expect.stringMatching(/^00-\w{32}-\w{16}-01$/) } }]);
});

test("proposals of a leader that loses leadership are dropped, whatever takes their index", async () => {
  const { tracer, consensus, host, names } = await begin();
  await tracer.span("request", { headers: () => undefined }, async () => {
    consensus.propose(new Uint8Array());
    host.leadershipChanged(false, 2, "7");
    host.apply([entry(5)]);
  });
  expect(names()).toEqual(["request"]);
});

test("outside of a traced request, a request to the leader is sent unchanged", async () => {
  const { consensus, host, asked: requested, names } = await begin();
  const question = { propose: 1 };
  await consensus.callLeader(question, 1_000);
  consensus.propose(new Uint8Array());
  host.apply([entry(5)]);
  expect(requested[0]).toBe(question);
  expect(names()).toEqual([]);
});
