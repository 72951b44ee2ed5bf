import { beforeEach, expect, test } from "vitest";
import { FIRST_RULES, NAMESPACE_RULES, RULES } from "../store/state-machine-version.ts";
import { ALWAYS, type Consensus, type MemberMeta } from "./consensus-port.ts";
import { RulesKeeper } from "./version-monitor.ts";

const HOLD_MS = 3_600_000;
/** A clock tells the time since 1970, which is longer than any hold. */
const BEGIN_MS = 1_000 * HOLD_MS;

interface Known {
  meta: Pick<MemberMeta, "boot" | "start" | "rules" | "rulesSince">;
  active: boolean;
  /** Of the start that responds. */
  boot: number;
}

/** The members as the leader, member 1, sees them. */
let members: Record<string, Known>;
let store: { rules: number };
let now: number;
let notices: string[];
let keeper: RulesKeeper;
let atOnce: number;

beforeEach(() => {
  atOnce = FIRST_RULES;
  now = BEGIN_MS;
  store = { rules: 1 };
  notices = [];
  const upgraded = (): Known => ({ meta: { boot: 2, start: 5, rules: RULES, rulesSince: BEGIN_MS }, active: true, boot: 2 });
  members = { 1: upgraded(), 2: upgraded(), 3: upgraded() };
  keeper = keeperOf();
});

function keeperOf(): RulesKeeper {
  const consensus = {
    identity: { memberId: "1" },
    members: () => Object.entries(members).map(([id, { meta }]) => ({ id, learner: id === "3", meta })),
    raftStatus: () => ({ progress: Object.fromEntries(Object.entries(members).filter(([id]) => id !== "1")) }),
  } as unknown as Consensus;
  return new RulesKeeper({
    consensus,
    store,
    storeMs: () => now,
    newest: RULES,
    atOnce,
    holdMs: HOLD_MS,
    raise: (rules) => void (store.rules = rules),
    onNotice: (_level, message) => notices.push(message),
  });
}

/** Advances the clock by a second at a time. */
function run(ms: number, leading = true): void {
  for (const end = now + ms; now < end;) {
    now += 1_000;
    keeper.tick(now, leading);
  }
}

test("newer rules take effect when every member has known them for as long as the operator wants", () => {
  run(HOLD_MS - 1_000);
  expect([store.rules, notices]).toEqual([1, ["members can return to the earlier release for another 1 h"]]);
  run(2_000);
  expect([store.rules, notices.at(-1)]).toEqual([RULES, "the upgrade is complete: members can no longer return to the earlier release"]);
});

test("a new cluster has no release to return to, so it does not wait, and is not told about an upgrade", () => {
  for (const member of Object.values(members)) member.meta = { ...member.meta, rulesSince: ALWAYS };
  run(2_000);
  expect([store.rules, notices]).toEqual([RULES, []]);
});

test("a member that joins does not begin the time anew", () => {
  members[4] = { meta: { boot: 1, start: 6, rules: RULES, rulesSince: ALWAYS }, active: true, boot: 1 };
  run(HOLD_MS - 1_000);
  expect(store.rules).toBe(1);
  run(3_000);
  expect(store.rules).toBe(RULES);
});

test("the time goes on when the leader changes or is restarted", () => {
  run(HOLD_MS, false);
  expect(store.rules).toBe(1);
  keeper = keeperOf();
  run(1_000);
  expect(store.rules).toBe(RULES);
});

test.each<[string, () => void]>([
  ["has an earlier release, even a learner", () => (members[3]!.meta = { boot: 2 })],
  ["does not run", () => (members[2]!.active = false)],
  ["has never been started", () => (members[2]!.meta = {})],
  ["was restarted and has not said yet which release it runs", () => (members[2]!.boot = 3)],
])("they wait while a member %s", (_, change) => {
  change();
  run(3 * HOLD_MS);
  expect([store.rules, notices]).toEqual([1, []]);
});

test("rules that are needed take effect at once, and all later ones in their time", () => {
  atOnce = NAMESPACE_RULES;
  keeper = keeperOf();
  run(2_000);
  expect(store.rules).toBe(NAMESPACE_RULES);
  run(HOLD_MS);
  expect(store.rules).toBe(RULES);
});
