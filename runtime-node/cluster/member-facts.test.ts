import { expect, test } from "vitest";
import type { MemberFacts } from "../../core/replica/cluster/member-facts.ts";
import { fetchMemberFacts, ownFacts } from "./member-facts.ts";

const STATUS = { startedAt: 1, raftIndex: 9, appliedIndex: 8, diskBytes: 7, problems: ["the disk hangs"] };
const status = () => ({ ...STATUS, leaderId: "1", term: 1, learner: false, leaderSince: 1 });
let now = 1_000;
const clock = { wallMs: () => now, monotonicMs: () => now };
const own = (): Promise<MemberFacts> => ownFacts({ clock, version: "1.2.3", directory: ".", slowestWriteMs: () => 1.6, status });

/** Queries member 2, which responds after 100 ms. */
const query = (respond: () => unknown, id = "2") =>
  fetchMemberFacts(id, {
    own,
    ownId: "1",
    clock,
    transport: {
      call: async () => {
        now += 100;
        return respond();
      },
    },
  });

test("a member reports its own status, with its free disk space", async () => {
  const facts = await query(() => expect.unreachable(), "1");
  expect(facts).toMatchObject({ ...STATUS, version: "1.2.3", slowestWriteMs: 2, aheadMs: 0 });
  expect(facts!.freeBytes).toBeGreaterThan(0);
});

test("a peer's clock is compared with the midpoint of the request", async () => {
  const reported = await own();
  expect(await query(() => ({ ...reported, clockMs: now + 4_950 }))).toMatchObject({ version: "1.2.3", aheadMs: 5_000, tookMs: 100 });
});

test.each([
  ["refuses the question", () => Promise.reject(new Error("not the leader"))],
  ["says something else", () => ({ version: 3 })],
  ["says nothing", () => null],
])("a member that %s has no status", async (_, respond) => {
  expect(await query(respond)).toBeUndefined();
});
