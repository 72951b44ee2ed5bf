/** The decisions of `QuotaManager.admit`, case by case. quota-manager.test.ts tests them together with a real store. */
import { expect, test } from "vitest";
import { ascii } from "../../bytes/bytes.ts";
import { isQuorateError } from "../../errors.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import type { Alarm, CommandBody } from "../../store/command.ts";
import { QuotaManager, type QuotaManagerOptions } from "./quota-manager.ts";

const QUOTA_BYTES = 1_000;
const ALARM: Alarm = { memberId: "2", alarm: "nospace" };

const WRITE: CommandBody = { kind: "txn", ...txnOf([], [putOp(ascii("key"), ascii("value"))]) };
/** The store of this test regards this one as space-freeing. */
const MOVE: CommandBody = { ...WRITE };
const COMPACTION: CommandBody = { kind: "compact", revision: 2 };
const request = (action: "claim" | "refuse" | "record"): CommandBody => ({ kind: "request", action, text: ascii("") });

interface Situation {
  readonly isFollower?: boolean;
  readonly usedBytes?: number;
  readonly lacksDisk?: "here" | "elsewhere";
  /** An alarm of another member. */
  readonly alarm?: "raised" | "proposed";
}

/** @returns what has happened, in order */
function admit(command: CommandBody, { isFollower = false, usedBytes = 0, lacksDisk, alarm }: Situation): string[] {
  const events: string[] = [];
  const manager = new QuotaManager({
    store: {
      quotaBytes: QUOTA_BYTES,
      revision: 1,
      compactedRevision: 1,
      sizeBytes: () => usedBytes,
      sizeInUseBytes: () => usedBytes,
      alarms: () => (alarm === "raised" ? [ALARM] : []),
      isSpaceFreeing: (one: CommandBody) => one === MOVE,
      compactStep: () => true,
    },
    alarms: {
      raiseNoSpace: (cause: string) => events.push(`alarm: ${cause}`),
      disarmNoSpace: () => events.push("alarm reviewed"),
    },
    autoCompaction: { compactableRevision: () => 0 },
    room: { isDiskFull: lacksDisk === "here", majorityLacksDisk: lacksDisk !== undefined, othersMayHaveRoom: false },
    isLeading: () => !isFollower,
    appliedIndex: () => 1,
    hasReplayed: () => true,
    monotonicMs: () => 0,
  } as unknown as QuotaManagerOptions);
  if (alarm === "proposed") manager.alarmProposed(2, { kind: "alarm", action: "activate", alarm: ALARM });
  try {
    events.push(manager.admit(command, 10) ? "admitted" : "deferred");
  } catch (error) {
    events.push(isQuorateError(error) ? error.reason : String(error));
  }
  return events;
}

test.each<[string, CommandBody, Situation, string[]]>([
  ["a write near the quota", WRITE, { usedBytes: 900 }, ["admitted"]],
  ["a write beyond the quota", WRITE, { usedBytes: 995 }, ["alarm: the space quota is exceeded", "noSpace"]],
  ["a write on a full disk", WRITE, { lacksDisk: "here" }, ["alarm: the disk is almost full", "noSpace"]],
  ["a write if other disks are full", WRITE, { lacksDisk: "elsewhere" }, ["alarm: the disks of other members are almost full", "noSpace"]],
  ["a write that fits during an alarm", WRITE, { alarm: "raised" }, ["alarm reviewed", "noSpace"]],
  ["a write that fits while an alarm is proposed", WRITE, { alarm: "proposed" }, ["alarm reviewed", "noSpace"]],
  ["a compaction on a full disk", COMPACTION, { lacksDisk: "here" }, ["admitted"]],
  ["a move beyond the quota", MOVE, { usedBytes: 995 }, ["admitted"]],
  ["a move far beyond the quota", MOVE, { usedBytes: 5_000 }, ["alarm: the space quota is exceeded", "noSpace"]],
  ["a move during an alarm", MOVE, { alarm: "raised" }, ["alarm reviewed", "admitted"]],
  ["a claim on a full disk", request("claim"), { lacksDisk: "here" }, ["noSpace"]],
  ["a refusal on a full disk", request("refuse"), { lacksDisk: "here" }, ["noSpace"]],
  ["a reply's record on a full disk", request("record"), { lacksDisk: "here" }, ["admitted"]],
  ["a claim during an alarm of the quota", request("claim"), { alarm: "raised", usedBytes: 995 }, ["admitted"]],
])("the leader decides %s", (_, command, situation, expected) => {
  expect(admit(command, situation)).toEqual(expected);
});

test.each<[string, CommandBody, Situation, string]>([
  ["a write beyond the quota", WRITE, { usedBytes: 995 }, "admitted"],
  ["a claim during an alarm", request("claim"), { alarm: "raised" }, "admitted"],
  ["a write if a majority has full disks", WRITE, { lacksDisk: "here" }, "noSpace"],
  ["a move if a majority has full disks", MOVE, { lacksDisk: "here" }, "admitted"],
])("a follower decides %s", (_, command, situation, expected) => {
  expect(admit(command, { ...situation, isFollower: true })).toEqual([expected]);
});
