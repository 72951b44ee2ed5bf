import { expect, test } from "vitest";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { MemoryNetwork, MemoryTransport } from "../../../test/support/members/memory-transport.ts";
import { formatMemberMeta } from "./consensus-port.ts";
import { RaftConsensus } from "./raft-consensus.ts";

test("a snapshot may finish after its configuration was replaced", async () => {
  const meta = { name: "m1", peerUrls: ["http://m1:2380"], clientUrls: [] };
  const consensus = new RaftConsensus({
    storage: new MemoryLogStorage(new MemoryLogDisk()),
    transport: new MemoryTransport("1", new MemoryNetwork()),
    begin: async () => ({
      identity: { clusterId: "7", memberId: "1", diskId: "9" },
      founding: [{ id: "1", meta }],
      joinIndex: 0,
      bootstrapPeers: [],
    }),
    seed: 1,
    onNotice: () => {},
  });
  await consensus.start({
    apply: () => {},
    restore: () => Promise.resolve(),
    leadershipChanged: () => {},
    answer: async () => null,
    rules: () => 1,
    failed: () => {},
    removed: () => {},
  });
  for (let step = 0; step < 100; step++) await Promise.resolve(); // it elects itself
  const { applied: index, term } = consensus.status();
  const chunks = async function* (): AsyncIterable<Uint8Array> {
    await consensus.changeMembership({ add: [{ id: "1", meta: formatMemberMeta({ ...meta, name: "new" }), as: "voter" }] });
    yield new Uint8Array(1);
  };
  expect(await consensus.snapshot({ index, term, id: "s" }, chunks())).toMatchObject({
    index,
    config: { meta: { "1": formatMemberMeta(meta) } },
  });
  expect(consensus.status().applied).toBeGreaterThan(index);
  await consensus.stop();
});
