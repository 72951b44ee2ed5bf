import { describe, expect, test } from "vitest";
import type { PeerInfo } from "../replica/member.ts";
import { type IncidentInput, incidentReport } from "./incident-report.ts";

const STATUS = {
  leaderId: "1",
  term: 2,
  raftIndex: 9,
  appliedIndex: 9,
  diskBytes: 1,
  learner: false,
  problems: [],
  startedAt: 1,
  leaderSince: 5,
};
const member = (id: string, learner = false): PeerInfo => ({ id, name: "abcde"[Number(id) - 1]!, peerUrls: [], clientUrls: [], learner });
const link = (peer: string, problem: string | null = null, changedAt = 7): IncidentInput["links"][number] => {
  const counts = { sentBytes: 0, sentFrames: 0, receivedBytes: 0, dropped: 0, reconnects: 0, roundTripMs: null };
  return { peer, connected: problem === null, problem, changedAt, ...counts };
};
const facts = (more: Partial<IncidentInput> = {}): IncidentInput => ({
  memberId: "1",
  status: STATUS,
  members: ["1", "2", "3"].map((id) => member(id)),
  links: [link("2"), link("3")],
  alarms: [],
  ...more,
});

test.each<readonly [string, Partial<IncidentInput>, string, RegExp]>([
  ["a healthy cluster", {}, "ok", /^Nothing is wrong/],
  ["a single member", { members: [member("1")], links: [] }, "ok", /^Nothing is wrong/],
  ["a member that is away", { links: [link("2"), link("3", "refused")] }, "warning", /^c cannot be reached from a\. .*cannot lose another/],
  [
    "one of five",
    { members: ["1", "2", "3", "4", "5"].map((id) => member(id)), links: [link("2"), link("3"), link("4"), link("5", "refused")] },
    "warning",
    /can lose 1 more/,
  ],
  [
    "no majority here, but perhaps among the others",
    { status: { ...STATUS, leaderId: "0" }, links: [link("2", "refused", 20), link("3", "refused", 30)] },
    "bad",
    /^b and c cannot be reached from a, so nothing can be written through a\.$/,
  ],
  ["a learner without its voters", { members: [member("1", true), member("2")], links: [link("2", "refused")] }, "bad", /through a\.$/],
  [
    "no majority anywhere",
    { members: [member("1"), member("2")], links: [link("2", "refused")] },
    "bad",
    /^b cannot be reached from a, so there is no majority/,
  ],
  ["an election", { status: { ...STATUS, leaderId: "0" } }, "bad", /^There is no leader, although/],
  [
    "a learner that is away",
    { members: [member("1"), member("2", true)], links: [link("2", "refused")] },
    "warning",
    /^b cannot be reached from a\. It has no vote/,
  ],
  ["a full store", { alarms: [{ memberId: "1", alarm: "nospace" }] }, "bad", /^The store is full/],
  ["damaged data", { alarms: [{ memberId: "3", alarm: "corrupt" }] }, "bad", /^The data of c differs/],
  ["a hanging disk", { status: { ...STATUS, problems: ["the disk hangs"] } }, "bad", /^a has a problem: the disk hangs\./],
])("%s", (_, more, state, summary) => {
  const found = incidentReport(facts(more));
  expect([found.state, found.summary]).toEqual([state, expect.stringMatching(summary)]);
  expect(found.next.length > 0).toBe(state !== "ok");
});

test("quorum loss is dated by the failure that caused it, not by later ones", () => {
  const links = [link("2", "refused", 40), link("3", "refused", 20), link("4", "refused", 30), link("5", "refused", 10)];
  const members = ["1", "2", "3", "4", "5"].map((id) => member(id));
  expect(incidentReport(facts({ status: { ...STATUS, leaderId: "0" }, members, links })).since).toBe(30);
});

test("a member that is connected but unresponsive does not count as reachable", () => {
  const linksAt = (heardAt: number) => [link("2"), { ...link("3"), heardAt }];
  const polled = { askedMs: 9_050, nowMs: 10_050, facts: new Map() };
  expect(incidentReport(facts({ ...polled, links: linksAt(9_000) }))).toMatchObject({
    state: "warning",
    since: 9_000,
    members: [{}, { reachable: true }, { reachable: false, problem: "does not answer", since: 9_000 }],
  });
  // A member of a release before 0.2 rejects the request immediately, while another member is still awaited.
  expect(incidentReport(facts({ ...polled, links: linksAt(9_060) })).state).toBe("ok");
  // Without a timeout, silence proves nothing: idle members only send a message every few seconds.
  expect(incidentReport(facts({ ...polled, askedMs: 10_040, links: linksAt(8_000) })).state).toBe("ok");
});

test("silence says nothing about a member that has reported its status, or that is not connected", () => {
  const polled = { askedMs: 9_050, nowMs: 10_050 };
  const status = { ...STATUS, version: "1", tookMs: 1, clockMs: 1, freeBytes: null, slowestWriteMs: 0, aheadMs: 0 };
  const reported = facts({ ...polled, facts: new Map([["3", status]]), links: [link("2"), { ...link("3"), heardAt: 9_000 }] });
  expect(incidentReport(reported).members[2]).toMatchObject({ reachable: true });
  const refused = facts({ ...polled, links: [link("2"), { ...link("3", "refused"), heardAt: 9_000 }] });
  expect(incidentReport(refused).members[2]).toMatchObject({ reachable: false, problem: "refused", since: 7 });
});

test("a full disk is distinguished from a full store, with the time and the member", () => {
  const reported = {
    version: "1",
    tookMs: 1,
    clockMs: 1,
    appliedIndex: 9,
    raftIndex: 9,
    diskBytes: 1,
    slowestWriteMs: 1,
    aheadMs: 0,
    startedAt: 1,
    problems: [],
  };
  const alarms = [{ memberId: "2", alarm: "nospace" }] as const;
  const report = (freeBytes: number, more = {}) => incidentReport(facts({ facts: new Map([["2", { ...reported, freeBytes }]]), ...more }));
  // One full disk of three raises no alarm.
  expect(report(0, { alarms, alarmedSince: 77 })).toMatchObject({
    state: "bad",
    summary: "The store is full, so it accepts no more data.",
    since: 77,
    members: [{}, { problem: "its disk is nearly full" }, {}],
  });
  expect(report(2 ** 40, { alarms }).summary).toBe("The store is full, so it accepts no more data.");
  expect(report(100 * 2 ** 20).summary).toBe("The disk of b is nearly full: 100 MiB are left.");

  const full = (...ids: string[]) => new Map(ids.map((id) => [id, { ...reported, freeBytes: 0, directory: `/disk${id}` }]));
  expect(incidentReport(facts({ facts: full("2") })).summary).toBe("The disk of b (/disk2) is nearly full: 0 MiB are left.");
  const ofLeader = { namespaceAlarms: [{ memberId: "1", alarm: "nospace", namespace: "shop" }] } as const;
  expect(incidentReport(facts({ facts: full("2"), ...ofLeader })).state).toBe("warning");
  const status = { ...STATUS, isStalled: true, problems: ["the disk is full"] };
  expect(incidentReport(facts({ facts: full("1"), status })).next[0]).toBe("Free space on the disk of /disk1, or enlarge it.");
  expect(incidentReport(facts({ facts: full("1", "2"), status })).summary).toMatch(/^The disks of a \(.disk1\) and b/);
  expect(incidentReport(facts({ facts: full("2", "3"), ...ofLeader }))).toMatchObject({
    state: "bad",
    summary: "The disks of b (/disk2) and c (/disk3) are full, so the store accepts no more data.",
  });
});

describe("with a log that cannot grow", () => {
  const FULL = "the disk is full: the log needs 32 MiB of free space";
  const BASE = {
    version: "1",
    tookMs: 1,
    clockMs: 1,
    appliedIndex: 9,
    raftIndex: 9,
    diskBytes: 1,
    slowestWriteMs: 1,
    aheadMs: 0,
    startedAt: 1,
  };
  /** All disks have 5 MiB left. */
  const reportWith = (fullIds: readonly string[], more: Partial<IncidentInput> = {}) => {
    const problemsOf = (id: string) => (fullIds.includes(id) ? [FULL] : []);
    const reported = new Map(["1", "2", "3"].map((id) => [id, { ...BASE, freeBytes: 5 * 2 ** 20, problems: problemsOf(id) }]));
    const status = { ...STATUS, isStalled: fullIds.includes("1"), problems: problemsOf("1") };
    return incidentReport(facts({ facts: reported, status, ...more }));
  };
  const withoutC = { links: [link("2"), link("3", "refused")] };

  test.each<readonly [string, string[], Partial<IncidentInput>]>([
    ["The disks of b and c are full, so no majority can write.", ["2", "3"], {}],
    ["The disks of b and c are full, so no majority can write.", ["2", "3"], { alarms: [{ memberId: "1", alarm: "nospace" }] }],
    ["The disk of b is full, and c cannot be reached from a, so no majority can write.", ["2"], withoutC],
    ["The disk of a is full, and c cannot be reached from a, so no majority can write, unless the others reach c.", ["1"], withoutC],
    ["The disk of a is full, so nothing can be written.", ["1"], { members: [member("1")], links: [] }],
  ])("%s", (summary, fullIds, more) => {
    expect(reportWith(fullIds, more)).toMatchObject({ state: "bad", summary, works: expect.stringContaining("even deletions") });
  });

  test("a stalled member does not claim to know that the others refuse writes", () => {
    expect(reportWith(["1"]).summary).toBe(
      "The disks of a, b, and c are full or nearly full, so the store may refuse new data at any time.",
    );
    expect(reportWith(["2"]).state).toBe("warning");
  });
});

test.each<Partial<IncidentInput>>([
  { alarms: [{ memberId: "1", alarm: "nospace" }] },
  { namespace: "shop", namespaceAlarms: [{ memberId: "1", alarm: "nospace" }] },
])("the advice for a full store leaves the alarm to an administrator: %j", (more) => {
  expect(incidentReport(facts(more)).next.at(-1)).toMatch(/ends by itself.* An administrator can .*`quorate alarm disarm/);
});

test("a hung member should be restarted, because starting it has no effect", () => {
  const [hangs, refuses] = ["does not answer: no handshake within 5000 ms", "refused"];
  const next = (...problems: string[]) =>
    incidentReport(facts({ links: problems.map((problem, at) => link(String(at + 2), problem)) })).next[0];
  expect(next(hangs!, refuses!)).toMatch(
    /^Start c, .*`systemctl start quorate`.* b runs, but does not answer: .*`systemctl restart quorate`\./,
  );
  expect(next(hangs!, hangs!)).toMatch(/^b and c run, but do not answer: /);
  expect(next(refuses!, refuses!)).not.toContain("restart");
});

test("unreachable members are reported with the reason and the time", () => {
  const links = [link("2", "connect ECONNREFUSED", 20), link("3", "timed out", 30)];
  const found = incidentReport(facts({ status: { ...STATUS, leaderId: "0" }, links }));
  expect(found).toMatchObject({
    since: 30,
    members: [{ role: "follower", reachable: true }, { problem: "connect ECONNREFUSED", since: 20 }, {}],
  });
});

test("the alarms of namespaces and a lost member do not hide each other", () => {
  const namespaceAlarms = ["a", "b", "c", "d", "e"].map((namespace) => ({ namespace, memberId: "1", alarm: "nospace" as const }));
  const { state, summary, works, next } = incidentReport(facts({ links: [link("2"), link("3", "refused")], namespaceAlarms }));
  expect(summary).toMatch(/^c cannot be reached.* The namespaces a, b, c, and 2 more have an alarm/);
  expect([state, works, next.length]).toEqual(["warning", "The default store and the other namespaces work.", 2]);
});

test("in a namespace, only the cluster's alarm CORRUPT advises replacing a member", () => {
  const alarms = [{ memberId: "1", alarm: "corrupt" as const }];
  const adviceFor = (more: Partial<IncidentInput>): string => incidentReport(facts({ namespace: "orders", ...more })).next.join(" ");
  expect(adviceFor({ alarms })).toContain("member remove");
  expect(adviceFor({ namespaceAlarms: alarms })).toMatch(/^If the namespace has moved.*alarm disarm --endpoints URL\/ns\/orders`\.$/);
});

test("the alarm CORRUPT may be from a mirror, which is said before the advice to remove a member and accept writes again", () => {
  const { summary, works, next } = incidentReport(facts({ alarms: [{ memberId: "1", alarm: "corrupt" }] }));
  expect(summary).toMatch(/cut-over of a mirror.*writes are refused/);
  expect(works).toMatch(/^Reads and watches work/);
  expect(next[0]).toMatch(/^If the store has moved.*--thaw/);
});

test.each([
  [79, 100, "ok", "accepts all requests"],
  [80, 100, "warning", "accepts all requests"],
  [90, 100, "bad", "keys without a TTL work"],
  [100, 100, "bad", "locks and sessions are refused"],
  [1, 2, "bad", "keys without a TTL work"],
  [0, 0, "ok", "accepts all requests"],
])("a namespace that uses %i of its %i leases is %s", (used, max, state, works) => {
  const report = incidentReport(facts({ namespaceLeases: [{ namespace: "shop", used, max }] }));
  expect(report).toMatchObject({ state, works: expect.stringContaining(works) });
});

test("the namespaces with the fewest free leases come first, and only administrators learn their names", () => {
  const namespaceLeases = [80, 81, 82, 83, 100].map((used) => ({ namespace: `shop${used}`, used, max: 100 }));
  expect(incidentReport(facts({ namespaceLeases, isAdmin: true })).summary).toMatch(/shop100.*shop83.*shop82.* 5 namespaces/);
  expect(JSON.stringify(incidentReport(facts({ namespaceLeases })))).not.toContain("shop");
});
