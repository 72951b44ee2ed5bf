import { expect, test } from "vitest";
import { type Incident, incidentLines, incidentText, incompleteLines, lineText } from "./incident.ts";

const SINCE = Date.UTC(2026, 11, 21, 3);
const AT = "2026-12-21T03:00:00.000Z";
const REPORT: Incident = {
  state: "warning",
  summary: "b cannot be reached from a.",
  since: SINCE,
  works: "Everything works.",
  next: ["Start b."],
  members: [
    {
      id: "1",
      name: "a",
      role: "leader",
      reachable: true,
      version: "0.9.0",
      lag: 3,
      diskBytes: 2 ** 20,
      freeBytes: 2 ** 31,
      slowestWriteMs: 12,
      aheadMs: -5_000,
      problem: "the disk hangs",
    },
    { id: "2", name: "b", role: "follower", reachable: false, since: SINCE, problem: "refused" },
    { id: "3", name: "c", role: "follower", reachable: true },
  ],
  alarms: [{ member: "2", alarm: "nospace" }],
  down: { count: 0, first: [] },
  failing: { count: 3, first: [{ service: "api", id: "1\n2", status: "critical", output: "timeout", since: SINCE }] },
  held: { count: 1, first: [{ kind: "locks", name: "deploy", owner: "ann", since: SINCE, waiting: 1, deadlock: true }] },
  still: {
    count: 3,
    first: [
      { kind: "queues", name: "mails", behind: 1_000, since: SINCE },
      { kind: "topics", name: "news", consumer: "reader", behind: 1 },
      { kind: "config", name: "web", consumer: "web-1" },
    ],
  },
  seenBy: "1",
  time: SINCE,
  version: "0.9.0",
};

test("each finding stays on one line, whatever characters names contain", () => {
  expect(incidentLines(REPORT).map(({ what, state, found }) => `${state} ${what}: ${found}`)).toEqual([
    `warning cluster: b cannot be reached from a. This began at ${AT}. Everything works. Start b.`,
    "bad alarm of member b: NOSPACE",
    "warning member a: leader, version 0.9.0, 3 log entries behind, 1 MiB allocated on disk, 2,048 MiB free, writes took up to 12 ms, clock 5.0 s behind; the disk hangs",
    `bad member b: not reachable since ${AT}: refused`,
    "ok member c: follower",
    `warning service api/1\ufffd2: critical: timeout since ${AT}`,
    "warning more: 2 other instances fail",
    `warning lock deploy: held by ann since ${AT}; 1 waits, and this is a deadlock`,
    `warning queue mails: nobody takes its 1,000 messages since ${AT}`,
    "warning topic news: reader has 1 event left, and does not go on",
    "warning configuration web: web-1 uses an old revision",
  ]);
});

test("the file names the reporting member and the time", () => {
  expect(incidentText(REPORT)).toMatch(new RegExp(`^Quorate, as seen by member a at ${AT}\\n\\nwarning cluster: `));
});

test("the upgrade hold is reported with its end, and with a warning if the upgrade is overdue", () => {
  const lineAt = (time: number) =>
    incidentLines({ ...REPORT, time, upgradeHoldEndsAt: 3_600_000 }).find(({ what }) => what === "upgrade hold");
  expect(lineAt(0)).toMatchObject({ state: "ok", found: expect.stringContaining("ends at 1970-01-01T01:00:00.000Z") as string });
  expect(lineAt(4_000_000)).toMatchObject({ state: "warning", found: expect.stringContaining("not complete") as string });
});

test("services that are down are bad, also those beyond the list, and one that is out of traffic is a warning", () => {
  const expired = [{ id: "a", address: "10.0.0.7", incarnation: 1, expiredAt: SINCE }];
  const linesOf = (cause: "critical" | "draining", downCount: number): string[] =>
    incidentLines({
      ...REPORT,
      downCount,
      down: { count: 2, first: [{ service: "web", cause, asked: downCount > 0, expired, omitted: 4 }] },
    })
      .filter(({ found }) => /down|out of traffic|usable/.test(found))
      .map(lineText);
  expect(linesOf("critical", 2)).toEqual([
    expect.stringContaining(`bad     service web: down, because its instances are critical or have expired: a at ${AT}, and 4 more.`),
    "bad     more: 1 other services have no usable instance",
  ]);
  expect(linesOf("draining", 0)).toEqual([
    expect.stringMatching(/^warning service web: out of traffic/),
    expect.stringMatching(/^warning more/),
  ]);
});

test("only a service that callers ask for is bad", () => {
  const web = { service: "web", cause: "removed", asked: true, since: SINCE, expired: [], omitted: 0 } as const;
  const preview = {
    service: "preview",
    cause: "expired",
    asked: false,
    expired: [{ id: "a", address: "10.0.0.7", incarnation: 1, expiredAt: SINCE }],
    omitted: 0,
  } as const;
  const unknownServices = { count: 1, first: ["wbe"] };
  const lines = incidentLines({ ...REPORT, downCount: 1, down: { count: 3, first: [web, preview] }, unknownServices }).map(lineText);
  expect(lines.filter((line) => line.includes("service") && !line.includes("api/"))).toEqual([
    expect.stringMatching(`^bad     service web: down, because no instance is registered. Callers ask for it, .* since ${AT}`),
    expect.stringMatching(/^warning service preview: unusable, because its instances have expired: a at .* ends after an hour/),
    expect.stringMatching(/^warning more: 1 other/),
    expect.stringMatching(/^warning unknown services: callers keep asking for wbe,/),
  ]);
});

test("a report says what it has not examined", () => {
  expect(incompleteLines(REPORT)).toEqual([]);
  expect(incompleteLines({ ...REPORT, incomplete: ["queues", "topics", "services"] }).map(({ found }) => found)).toEqual([
    expect.stringContaining("older ones may be missing"),
    expect.stringContaining("not all queues and topics were examined"),
  ]);
});

test("members of different builds are pointed out, and a Worker's member has the version of its report", () => {
  const member = { role: "follower", reachable: true, version: "0.9.0", commit: "0a1b2c3d" } as const;
  const linesOf = (...others: readonly object[]): string[] => {
    const members = [{ version: undefined }, ...others].map((one, at) => ({ ...member, id: `${at}`, name: `m${at}`, ...one }));
    const lines = incidentLines({ ...REPORT, seenBy: "0", commit: member.commit, members: members as [] });
    return lines.filter(({ what }) => what === "versions" || what === "member m0").map(lineText);
  };
  expect(linesOf({}, { version: undefined, commit: undefined })).toEqual(["ok      member m0: follower, version 0.9.0 (0a1b2c3d)"]);
  expect(linesOf({}, { version: "0.10.0", commit: undefined })[1]).toMatch(
    /^warning versions: the members differ: 0.9.0 \(0a1b2c3d\) on m0 and m1; 0.10.0 on m2\./,
  );
});
