import { beforeEach, expect, test } from "vitest";
import { FIRST_STATE_VERSION, MINIMUM_STATE_VERSION } from "../../store/state-machine-version.ts";
import { ALWAYS, type Consensus, type MemberMeta } from "../consensus/consensus-port.ts";
import { VersionMonitor } from "./version-monitor.ts";

const NEWEST = MINIMUM_STATE_VERSION + 1;
const HOLD_MS = 3_600_000;
/** Real timestamps are larger than any hold time. */
const BEGIN_MS = 1_000 * HOLD_MS;

interface Known {
  meta: Pick<MemberMeta, "boot" | "start" | "rules" | "rulesSince">;
  active: boolean;
  /** Boot number of the running process. */
  boot: number;
}

/** The members as the leader, member 1, sees them. */
let members: Record<string, Known>;
let store: { rules: number };
let now: number;
let logs: string[];
let monitor: VersionMonitor;
let holdMs: number;
/** The versions that the leader has proposed. */
let proposed: number[];
let losesProposals: boolean;

beforeEach(() => {
  holdMs = HOLD_MS;
  proposed = [];
  losesProposals = false;
  now = BEGIN_MS;
  store = { rules: MINIMUM_STATE_VERSION };
  logs = [];
  const upgraded = (): Known => ({ meta: { boot: 2, start: 5, rules: NEWEST, rulesSince: BEGIN_MS }, active: true, boot: 2 });
  members = { 1: upgraded(), 2: upgraded(), 3: upgraded() };
  monitor = monitorOf();
});

function monitorOf(): VersionMonitor {
  const consensus = {
    identity: { memberId: "1" },
    members: () => Object.entries(members).map(([id, { meta }]) => ({ id, learner: id === "3", meta })),
    raftStatus: () => ({ progress: Object.fromEntries(Object.entries(members).filter(([id]) => id !== "1")) }),
  } as unknown as Consensus;
  return new VersionMonitor({
    consensus,
    store,
    storeMs: () => now,
    newest: NEWEST,
    holdMs,
    background: (_what, job) => void job(),
    raise: async (rules) => {
      proposed.push(rules);
      if (!losesProposals) store.rules = rules;
    },
    onNotice: (_level, message) => logs.push(message),
  });
}

/** Advances the clock by a second at a time. */
function run(ms: number, leading = true): void {
  for (const end = now + ms; now < end;) {
    now += 1_000;
    monitor.tick(now, leading);
  }
}

test("a newer version takes effect when every member has supported it for the hold time", () => {
  run(HOLD_MS - 1_000);
  expect([store.rules, logs]).toEqual([MINIMUM_STATE_VERSION, ["members can return to the earlier release for another 1 h"]]);
  run(2_000);
  expect([store.rules, logs.at(-1)]).toEqual([NEWEST, "the upgrade is complete: members can no longer return to the earlier release"]);
});

test("a new cluster cannot be downgraded, so it neither waits nor logs an upgrade", () => {
  for (const member of Object.values(members)) member.meta = { ...member.meta, rulesSince: ALWAYS };
  expect(monitor.holdEndsAt()).toBeUndefined();
  run(2_000);
  expect([store.rules, logs]).toEqual([NEWEST, []]);
});

test("a member that joins a new cluster logs no upgrade when it catches up", () => {
  for (const member of Object.values(members)) member.meta = { ...member.meta, rulesSince: ALWAYS };
  members[4] = { meta: {}, active: true, boot: 1 };
  run(1_000, false);
  store.rules = NEWEST;
  run(1_000, false);
  expect(logs).toEqual([]);
});

test("the end of the hold is known from the upgrade of the last member until the upgrade is complete", () => {
  const upgraded = members[2]!.meta;
  members[2]!.meta = { boot: 1 };
  expect(monitor.holdEndsAt()).toBeUndefined();
  members[2]!.meta = { ...upgraded, rulesSince: BEGIN_MS + 1_000 };
  expect(monitor.holdEndsAt()).toBe(BEGIN_MS + 1_000 + HOLD_MS);
  run(HOLD_MS + 2_000);
  expect(monitor.holdEndsAt()).toBeUndefined();
});

test("a joining member does not restart the hold time", () => {
  members[4] = { meta: { boot: 1, start: 6, rules: NEWEST, rulesSince: ALWAYS }, active: true, boot: 1 };
  run(HOLD_MS - 1_000);
  expect(store.rules).toBe(MINIMUM_STATE_VERSION);
  run(3_000);
  expect(store.rules).toBe(NEWEST);
});

test("the hold time continues when the leader changes or restarts", () => {
  run(HOLD_MS, false);
  expect(store.rules).toBe(MINIMUM_STATE_VERSION);
  monitor = monitorOf();
  run(1_000);
  expect(store.rules).toBe(NEWEST);
});

test.each<[string, () => void]>([
  ["lacks the version, even a learner", () => (members[3]!.meta = { ...members[3]!.meta, rules: MINIMUM_STATE_VERSION })],
  ["does not run", () => (members[2]!.active = false)],
  ["has never been started", () => (members[2]!.meta = {})],
  ["was restarted and has not said yet which release it runs", () => (members[2]!.boot = 3)],
])("the upgrade waits while a member %s", (_, change) => {
  change();
  run(3 * HOLD_MS);
  expect([store.rules, logs]).toEqual([MINIMUM_STATE_VERSION, []]);
});

test("the minimum version takes effect immediately, and later ones after the hold time", () => {
  store.rules = FIRST_STATE_VERSION;
  run(2_000);
  expect([store.rules, logs]).toEqual([MINIMUM_STATE_VERSION, ["members can return to the earlier release for another 1 h"]]);
  run(HOLD_MS);
  expect(store.rules).toBe(NEWEST);
});

test("the minimum version waits for no member, and the next one follows as soon as it can", () => {
  store.rules = FIRST_STATE_VERSION;
  for (const member of Object.values(members)) member.meta = { ...member.meta, rulesSince: ALWAYS };
  members[2]!.active = false;
  run(1_000);
  members[2]!.active = true;
  run(1_000);
  expect(proposed).toEqual([MINIMUM_STATE_VERSION, NEWEST]);
});

test("an endless hold announces no end, and lets only the minimum version take effect", () => {
  store.rules = FIRST_STATE_VERSION;
  holdMs = Infinity;
  monitor = monitorOf();
  run(2 * HOLD_MS);
  expect([proposed, monitor.holdEndsAt(), logs]).toEqual([[MINIMUM_STATE_VERSION], undefined, []]);
});

test("a lost proposal is repeated every ten seconds", () => {
  losesProposals = true;
  now += HOLD_MS;
  run(21_000);
  expect(proposed).toHaveLength(3);
});

test("a member that does not know the others yet knows no end of the hold", () => {
  members = {};
  expect(monitor.holdEndsAt()).toBeUndefined();
});

test("the leader of a new cluster does not wait for its next regular check", () => {
  for (const member of Object.values(members)) member.meta = { ...member.meta, rulesSince: ALWAYS };
  monitor.tick(now, false);
  monitor.tick(now + 1, true);
  expect(proposed).toEqual([NEWEST]);
});

test("after the hold time, the minimum version is no separate step", () => {
  store.rules = FIRST_STATE_VERSION;
  now += HOLD_MS;
  run(20_000);
  expect(proposed).toEqual([NEWEST]);
});
