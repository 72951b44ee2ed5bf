import { expect, test } from "vitest";
import { certificateLines, diagnose } from "./diagnosis.ts";
import type { Incident, IncidentMember } from "./incident.ts";

const DAY_MS = 86_400_000;

/** The report of `by`, which reaches the members in `reaches`. Members are named by letters, and their IDs are 1, 2, … */
function report(by: string, reaches: string, leader: string, more: Partial<Incident> = {}, all = "abc"): Incident {
  const idOf = (name: string): string => String(all.indexOf(name) + 1);
  const members = all.split("").map((name): IncidentMember => ({
    id: idOf(name),
    name,
    role: name === leader ? "leader" : "follower",
    ...(name === by || reaches.includes(name) ? { reachable: true, version: "1" } : { reachable: false, problem: "timed out", since: 7 }),
  }));
  const count = reaches.length + 1;
  const state = leader === "" || count <= all.length / 2 ? "bad" : count < all.length ? "warning" : "ok";
  return {
    state,
    summary: `As ${by} says.`,
    works: "Works.",
    next: ["Start them."],
    members,
    alarms: [],
    seenBy: idOf(by),
    time: 0,
    version: "1",
    ...more,
  };
}

test.each<readonly [string, readonly Incident[], string, boolean, string]>([
  ["all is well", [report("a", "bc", "a"), report("b", "ac", "a")], "ok", true, "As a says."],
  ["a member is down", [report("a", "b", "a"), report("b", "a", "a")], "warning", true, "As a says."],
  ["two members are down", [report("c", "", "")], "bad", false, "Quorum lost: As c says."],
  ["a leader has not noticed that it is alone", [report("c", "", "c")], "bad", false, "Quorum lost: As c says."],
  ["an election", [report("a", "bc", ""), report("b", "ac", "")], "bad", false, "A leader election is in progress. As a says."],
  [
    "a follower is isolated",
    [report("c", "", ""), report("a", "b", "a"), report("b", "a", "a")],
    "bad",
    true,
    "Network partition: c is running, but cut off from a and b. The cluster still has quorum.",
  ],
  [
    "the leader was isolated a moment ago",
    [report("c", "", "c"), report("a", "b", "c")],
    "bad",
    false,
    "Network partition: c cannot reach a and b; a cannot reach c. a and b are a majority, and their leader election is in progress.",
  ],
  [
    "one link is cut",
    [report("a", "bc", "a"), report("b", "a", "a")],
    "warning",
    true,
    "Network partition: b cannot reach c. The cluster still has quorum.",
  ],
  [
    "the leader cannot dial a member",
    [report("a", "b", "a"), report("c", "ab", "a")],
    "bad",
    true,
    "Network partition: a cannot reach c. The cluster still has quorum.",
  ],
  [
    "two of five are isolated together",
    [report("d", "e", "", {}, "abcde"), report("a", "bc", "b", {}, "abcde")],
    "bad",
    true,
    "Network partition: d and e are running, but cut off from a, b, and c. The cluster still has quorum.",
  ],
])("%s", (_, reports, state, hasQuorum, summary) => {
  const found = diagnose(reports);
  expect(found).toMatchObject({ state, hasQuorum, summary, isPartitioned: summary.includes("partition") });
  expect(found.next.includes("Start them.")).toBe(!found.isPartitioned);
});

test("a partition without a majority names the member that may be down, and no running one", () => {
  const { summary, next, since, hasQuorum } = diagnose([report("a", "", ""), report("b", "", "")]);
  expect({ since, hasQuorum }).toEqual({ since: 7, hasQuorum: false });
  expect(summary).toMatch(/^Quorum lost in a network partition: a cannot reach b; b cannot reach a\./);
  expect(next).toEqual([
    expect.stringContaining("For b, a reports: timed out."),
    "c answers nobody, and may be down: look at its machine.",
    expect.stringContaining("Do not use --force-new-cluster"),
  ]);
});

test("a partition does not hide a full store", () => {
  const full = { state: "bad", summary: "The store is full.", works: "Reads work.", next: ["Delete keys."] } as const;
  const { summary, works, next } = diagnose([report("c", "", ""), report("a", "b", "a", full)]);
  expect([summary, works, next.at(-1)]).toEqual([expect.stringMatching(/^Network partition.* is full\.$/), "Reads work.", "Delete keys."]);
});

test.each([
  [14, "ok", /^As a says\.$/, /^the first to expire, in --peer-cert-file of member c, is valid for 14 more days/],
  [13.9, "warning", /^The certificate in --peer-cert-file of c is only valid for 13 more days/, /^CN=c is valid for 13 more days/],
  [-0.1, "bad", /^The certificate in --peer-cert-file of c expired on 1969-12-31T/, /^CN=c expired on /],
])("a certificate that expires in %d days is %s", (days, state, summary, line) => {
  const view = report("a", "bc", "a");
  const members = view.members.map((one) => ({
    ...one,
    certificates: [{ setting: "peer-cert-file", subject: `CN=${one.name}`, expiresAt: (one.name === "c" ? days : 90) * DAY_MS }],
  }));
  const found = diagnose([{ ...view, members }]);
  expect(found).toMatchObject({ state, summary: expect.stringMatching(summary) });
  expect(certificateLines(found)).toMatchObject([{ state, found: expect.stringMatching(line) }]);
});
