import { expect, test } from "vitest";
import { gate } from "../../../test/support/time/gate.ts";
import type { AccessChecks } from "../access-checks.ts";
import type { Consensus } from "../consensus/consensus-port.ts";
import { Leadership } from "./leadership.ts";

const MIB = 1024 * 1024;

test("without a leader, large requests leave memory for small ones, and all release it", async () => {
  let nowMs = 0;
  const leadership = new Leadership({
    access: {} as AccessChecks,
    consensus: {} as Consensus,
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    throwIfStopped: () => {},
    leaderlessBytesMax: 2 * MIB,
    onNewLeader: () => {},
    onNotice: () => {},
  });
  const failed: string[] = [];
  const ask = (name: string, contentBytes: number) =>
    leadership.call({}, () => Promise.resolve(), { contentBytes }).catch(() => failed.push(name));
  const barrier = gate();
  const read = (name: string) => leadership.admitRead(() => barrier.promise)!.catch(() => failed.push(name));
  const waiting = [ask("large", MIB), ...Array.from({ length: 62 }, () => ask("small", 0)), read("read")];
  await Promise.all([ask("one more", 0), read("one more read")]);
  expect(failed.splice(0).toSorted()).toEqual(["one more", "one more read"]);

  nowMs += 60_000;
  leadership.wake();
  barrier.resolve();
  await Promise.all(waiting);
  failed.length = 0;
  void ask("large", MIB);
  void ask("small", 0);
  await ask("second large", MIB);
  expect(failed).toEqual(["second large"]);
});
