import { describe, expect, test, vi } from "vitest";
import { EMPTY, ascii } from "../bytes/bytes.ts";
import { type QuorateError, errLeaderChanged, errNoSpace, errPermissionDenied, errTimeout } from "../errors.ts";
import type { Entry } from "../raft/types.ts";
import { EXPECTED_KEYS, type Command, type Outcome } from "../store/command.ts";
import { decodeCommand, encodeCommand } from "../store/command-codec.ts";
import type { Consensus } from "./consensus/consensus-port.ts";
import { HEAVY_BATCH_KEYS } from "./heavy-writes.ts";
import { FORWARD_MS_MAX } from "./limits.ts";
import { type Proposal, Proposals, type ProposalsOptions } from "./proposals.ts";

const TERM = 2;
const STAMP = 1_234;
const BODY = { kind: "delete", key: ascii("a"), end: EMPTY, prevKv: false, auth: { user: "alice", revision: 3 } } as const;
const DONE: Outcome = { ok: true, revision: 7, result: { op: "delete", deleted: 1, prev: [] } };
const LARGE: Outcome = { ...DONE, result: { op: "delete", deleted: 2_000, prev: Array(2_000).fill({ key: "a", value: "" }) } };

const encode = (body: Proposal): Uint8Array => encodeCommand({ ...body, time: 0 } as Command);
const entry = (index: number, term = TERM, body: Proposal = BODY): Entry => ({ index, term, data: encode(body) }) as Entry;
const failWith = (error: Error) => (): never => {
  throw error;
};

/** Returns a function that reports the value of a promise, the reason of its error, or "pending". */
function observe(promise: Promise<unknown>): () => Promise<unknown> {
  const settled = promise.catch((error: QuorateError) => error.reason);
  return () => Promise.race([settled, new Promise((resolve) => setImmediate(resolve, "pending"))]);
}

/** `Proposals` with stubs for the rest of the member. A follower's leader applies each command at index 5. */
function createProposals({ leading = true, cost = 0 } = {}) {
  const log: Command[] = [];
  const state = { appliedIndex: 0, nowMs: 0 };
  const stub = () => vi.fn<(...args: unknown[]) => unknown>();
  const checks = { stopped: stub(), cost: stub(), watchers: stub(), lease: stub(), auth: stub(), quota: stub().mockReturnValue(true) };
  const keyspace = {
    store: { cost: { check: checks.cost, admitForWatchers: checks.watchers, estimate: () => cost, prepare: () => [] } },
    lessor: { admit: checks.lease, proposed: stub() },
    quota: { admit: checks.quota, alarmProposed: stub() },
  };
  const propose = vi.fn<Consensus["propose"]>((data) =>
    leading ? { ok: true, term: TERM, index: log.push(decodeCommand(data)) } : { ok: false, why: "notLeader", leader: null },
  );
  const call = vi
    .fn<(request: { propose: Uint8Array }, here: () => Promise<unknown>) => Promise<unknown>>()
    .mockResolvedValue({ applied: DONE, index: 5 });
  const proposals = new Proposals({
    consensus: { propose },
    leadership: { leading, call },
    isCaughtUp: () => false,
    clock: { monotonicMs: () => state.nowMs },
    time: { now: () => STAMP, isKnown: () => true },
    keyspaceOf: () => keyspace,
    stats: { proposalsFailed: 0 },
    appliedIndex: () => state.appliedIndex,
    isHandingOver: () => false,
    admitAuth: checks.auth,
    pause: () => Promise.resolve(),
    throwIfStopped: checks.stopped,
  } as unknown as ProposalsOptions);
  const apply = (index: number, outcome: Outcome = DONE, term = TERM): void => {
    proposals.settle(entry(index, term), outcome);
    state.appliedIndex = index;
    proposals.release();
  };
  return {
    proposals,
    log,
    state,
    checks,
    keyspace,
    propose,
    call,
    apply,
    start: (body: Proposal = BODY) => observe(proposals.propose(body)),
  };
}

describe("on the leader", () => {
  test.each([0, HEAVY_BATCH_KEYS])(
    "a command of cost %i is proposed once, with its user and time, and completes when applied",
    async (cost) => {
      const { proposals, log, call, keyspace, apply, start } = createProposals({ cost });
      const outcome = start();
      expect(await outcome()).toBe("pending");
      expect(keyspace.lessor.proposed).toHaveBeenCalledWith(1, BODY);
      apply(1);
      expect(await outcome()).toBe(DONE);
      expect([log, call.mock.calls, proposals.pending]).toEqual([[{ ...BODY, time: STAMP }], [], 0]);
    },
  );

  test("another leader's entry at the same index is applied as it is, and the proposal fails", async () => {
    const { proposals, apply, start } = createProposals();
    const outcome = start();
    expect(proposals.commandOf(entry(1, TERM + 1, { ...BODY, key: ascii("other") }))).toMatchObject({ key: "other" });
    apply(1, DONE, TERM + 1);
    expect(await outcome()).toBe("leaderChanged");
  });

  test("failed, skipped and abandoned commands each get their own error", async () => {
    const { proposals, apply, start } = createProposals();
    const outcomes = [start(), start(), start()];
    apply(1, { ok: false, revision: 1, error: errPermissionDenied() });
    proposals.refuse(2, errNoSpace());
    expect(proposals.pending).toBe(1);
    proposals.abandon(errLeaderChanged());
    expect(await Promise.all(outcomes.map((outcome) => outcome()))).toEqual(["permissionDenied", "noSpace", "leaderChanged"]);
    expect(proposals.pending).toBe(0);
  });

  test("a pending proposal is not replaced by another with the same index", async () => {
    const { proposals, propose, start } = createProposals();
    start();
    propose.mockReturnValue({ ok: true, term: TERM, index: 1 });
    await expect(proposals.propose(BODY)).rejects.toThrow("already waits");
  });

  test.each(["stopped", "cost", "watchers", "lease", "auth", "quota"] as const)(
    "the %s check keeps local and forwarded commands out of the log",
    async (name) => {
      const { proposals, log, checks, start } = createProposals();
      checks[name].mockImplementation(failWith(errPermissionDenied()));
      expect(await start()()).toBe("permissionDenied");
      expect(await observe(proposals.answer(encode(BODY)))()).toBe("permissionDenied");
      expect(log).toEqual([]);
    },
  );

  test.each([
    ["overloaded", "tooManyRequests"],
    ["stopped", "stopped"],
  ] as const)("a consensus that is %s fails the command", async (why, reason) => {
    const { propose, start } = createProposals();
    propose.mockReturnValue({ ok: false, why, leader: null });
    expect(await start()()).toBe(reason);
  });

  test("a full store is reported only after earlier proposals are applied", async () => {
    const { proposals, checks, apply, start } = createProposals();
    start();
    checks.quota.mockImplementation(failWith(errNoSpace()));
    const [local, forwarded] = [start(), observe(proposals.answer(encode(BODY)))];
    expect([await local(), await forwarded()]).toEqual(["pending", "pending"]);
    apply(1);
    expect([await local(), await forwarded()]).toEqual(["noSpace", "noSpace"]);
  });

  test.each([
    { name: "a small result", outcome: DONE, applied: DONE },
    { name: "no large result", outcome: LARGE, applied: null },
  ])("a follower gets $name", async ({ outcome, applied }) => {
    const { proposals, log, apply } = createProposals();
    const response = proposals.answer(encode(BODY));
    apply(1, outcome);
    expect([await response, log]).toEqual([{ applied, index: 1 }, [{ ...BODY, time: STAMP }]]);
  });
});

describe("on a follower", () => {
  const createFollower = () => createProposals({ leading: false });

  test("a command is forwarded with its user, and completes when it is applied here", async () => {
    const { call, checks, apply, start } = createFollower();
    const outcome = start();
    expect(await outcome()).toBe("pending");
    apply(4);
    expect(await outcome()).toBe("pending");
    apply(5);
    expect(await outcome()).toBe(DONE);
    expect(call.mock.calls.map(([{ propose }]) => decodeCommand(propose))).toMatchObject([BODY]);
    expect(checks.auth).not.toHaveBeenCalled();
  });

  test.each(["lags", "stops"])("success is reported even if the member %s", async (event) => {
    const { proposals, state, start } = createFollower();
    const outcome = start();
    expect(await outcome()).toBe("pending");
    if (event === "lags") state.nowMs += FORWARD_MS_MAX + 1;
    proposals.release(event === "stops");
    expect(await outcome()).toBe(DONE);
  });

  test("a command with an unknown outcome is not sent again", async () => {
    const { call, start } = createFollower();
    call.mockRejectedValueOnce(errTimeout());
    expect([await start()(), call.mock.calls.length]).toEqual(["timeout", 1]);
  });

  test("the expiry of a lease is never forwarded, also in a namespace", async () => {
    const { call, start } = createFollower();
    const command = { kind: "leaseRevoke", id: "7", term: TERM } as const;
    expect(await start(command)()).toBe("notLeader");
    expect(await start({ kind: "namespace", name: "shop", command } as Proposal)()).toBe("notLeader");
    expect(call).not.toHaveBeenCalled();
  });

  test("a command from another follower is declined", async () => {
    const { proposals } = createFollower();
    expect(await observe(proposals.answer(encode(BODY)))()).toBeUndefined();
  });

  test("a large result comes from the local entry, and is unknown if a snapshot has replaced that", async () => {
    const { call, apply, start } = createFollower();
    let respond!: (response: unknown) => void;
    call.mockResolvedValueOnce({ applied: null, index: 4 }).mockReturnValueOnce(new Promise((resolve) => (respond = resolve)));
    const [skipped, applied] = [start(), start()];
    apply(5, LARGE);
    expect(await skipped()).toBe("timeout");
    respond({ applied: null, index: 5 });
    expect(await applied()).toBe(LARGE);
  });
});

test("a leader that has entries to apply checks the expected keys of a lease after a read barrier", async () => {
  const { keyspace, log, call, start } = createProposals();
  call.mockImplementation((_, here) => here());
  const keys = [ascii("lock")];
  const extras = { revokes: ["7"], [EXPECTED_KEYS]: [...keys] };
  Object.assign(keyspace, { readBarrier: async () => keys.push(ascii("another lock")) });
  Object.assign(keyspace.store, { lease: () => ({ keys }) });
  const outcome = start({ kind: "txn", compare: [], success: [], failure: [], extras });
  expect([await outcome(), log]).toEqual(["conflict", []]);
});
