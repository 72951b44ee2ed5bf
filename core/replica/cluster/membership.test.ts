import { describe, expect, test } from "vitest";
import type { ConfigChange } from "../../raft/config-change.ts";
import { Membership, type MembershipOptions } from "./membership.ts";

const TICK_MS = 100;

/** A leader with one learner, which has caught up after some ticks, and the time that has passed. */
function withLearner({ active, ticksBehind }: { active: boolean; ticksBehind: number }) {
  let now = 0;
  const changes: ConfigChange[] = [];
  const learner = { id: "2", learner: true, meta: { name: "b", peerUrls: ["http://b:2380"], clientUrls: [] } };
  const status = () => ({
    role: "leader",
    config: { voters: ["1"], learners: ["2"], outgoing: [], removed: [] },
    progress: { "2": { active, caughtUp: active && now >= ticksBehind * TICK_MS } },
  });
  const consensus = {
    raftStatus: status,
    members: () => [learner],
    changeMembership: async (change: ConfigChange) => void changes.push(change),
  };
  const options = { consensus, monotonicMs: () => now, untilTick: async () => void (now += TICK_MS), onNotice: () => {} };
  const membership = new Membership(options as unknown as MembershipOptions);
  return { promote: () => membership.answer({ op: "promote", id: "2" }), changes, passed: () => now };
}

describe("promoting a learner", () => {
  test("waits until it has caught up, as it does shortly after its start", async () => {
    const { promote, changes, passed } = withLearner({ active: true, ticksBehind: 5 });
    await promote();
    expect(changes).toMatchObject([{ add: [{ id: "2", as: "voter" }] }]);
    expect(passed()).toBe(5 * TICK_MS);
  });

  test("is refused after a while if it is far behind, and at once if it does not answer", async () => {
    const behind = withLearner({ active: true, ticksBehind: Infinity });
    await expect(behind.promote()).rejects.toMatchObject({ reason: "learnerNotReady" });
    expect(behind.passed()).toBe(2_000);
    const silent = withLearner({ active: false, ticksBehind: 0 });
    await expect(silent.promote()).rejects.toMatchObject({ reason: "learnerNotReady" });
    expect([silent.passed(), silent.changes]).toEqual([0, []]);
  });
});
