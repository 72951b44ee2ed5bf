/** Members that run on old copies of a disk, and messages from earlier starts. */
import { expect, test } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, MemoryTransport } from "../../../test/support/members/memory-transport.ts";
import { must } from "../../invariant.ts";
import type { ConsensusHost } from "../consensus/consensus-port.ts";
import type { Recovered } from "../log-storage-port.ts";
import { RaftConsensus } from "../consensus/raft-consensus.ts";
import type { TransportHost } from "../transport-port.ts";

class CapturingTransport extends MemoryTransport {
  kept: TransportHost | null = null;

  override async start(host: TransportHost): Promise<void> {
    this.kept = host;
    await super.start(host);
  }
}

/** Reports its disk as a copy taken after a clean shutdown. */
class CopiedStorage extends MemoryLogStorage {
  override async open(id = 0): Promise<Recovered> {
    const recovered = await super.open();
    const starts = [1, recovered.boot].map((boot) => ({ boot, id }));
    return { ...recovered, hard: { ...recovered.hard, amnesiac: true }, intact: true, starts };
  }
}

const identity = { clusterId: "7", memberId: "1", diskId: "9" };
const founding = ["1", "2", "3"].map((id) => ({ id, meta: { name: `m${id}`, peerUrls: [`http://m${id}:2380`], clientUrls: [] } }));
const REFUSAL = { kind: "stale", message: "an old copy" } as const;

const failures: Error[] = [];
const host: ConsensusHost = {
  apply: () => {},
  restore: () => Promise.resolve(),
  leadershipChanged: () => {},
  answer: async () => null,
  rules: () => 1,
  failed: (error) => void failures.push(error),
  removed: () => {},
};

/** Starts member 1. @param boot the latest start that member 2 has published */
async function start(storage: MemoryLogStorage, boot?: number) {
  const transport = new CapturingTransport("1", new MemoryNetwork());
  const members = founding.map(({ id, meta }) => ({ id, meta: id === "2" && boot !== undefined ? { ...meta, boot } : meta }));
  const begin = async () => ({ identity, founding: members, joinIndex: 0, bootstrapPeers: [] });
  const consensus = new RaftConsensus({ storage, transport, begin, seed: 1, onNotice: () => {} });
  await consensus.start(host);
  return { consensus, peers: must(transport.kept, () => "no host") };
}

test("refusals of several members at the same time do not stop it, but a later one does", async () => {
  const disk = new MemoryLogDisk();
  await (await start(new MemoryLogStorage(disk))).consensus.stop();

  const { consensus, peers } = await start(new CopiedStorage(disk));
  const claimed = consensus.starts.length;
  for (const by of ["2", "3"]) peers.refusedByPeer(by, REFUSAL, claimed);
  for (let step = 0; step < 100; step++) await Promise.resolve();
  expect([claimed, consensus.starts.length, failures]).toEqual([2, 1, []]);
  peers.refusedByPeer("2", REFUSAL, 1);
  for (let step = 0; step < 100; step++) await Promise.resolve();
  expect(failures).toMatchObject([{ reason: "notAdmitted" }]);
  await consensus.stop();
});

test("messages from an earlier start of a member are ignored once a later start is published", async () => {
  const { consensus, peers } = await start(new MemoryLogStorage(), 5);
  const receive = (boot: number): number => {
    peers.message("2", { kind: "heartbeat", from: "2", to: "1", term: 7, boot, commit: 0, readSeq: 0 });
    return consensus.status().term;
  };
  const { term } = consensus.status();
  expect([receive(4), receive(5)]).toEqual([term, 7]);
  await consensus.stop();
});
