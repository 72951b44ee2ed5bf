import { expect, test } from "vitest";
import { ascii, successor } from "../../../bytes/bytes.ts";
import { putOp, txnOf } from "../../../recipes/requests.ts";
import type { CommandBody } from "../../../store/command.ts";
import { StateMachine } from "../../../store/state-machine.ts";
import { MemoryLimits } from "../../../local-store/memory-limits.ts";
import type { Call } from "../framework/operation.ts";
import { pastChanges } from "./past-changes.ts";

/** A store with some changes, which changes further whenever a reader yields. */
function storeWith(
  changes: number,
  onYield: (store: { readonly put: () => void; readonly compact: () => void }) => void,
  key = ascii("a"),
) {
  const machine = new StateMachine({ quotaBytes: 100_000_000 });
  let index = 0;
  const apply = (body: CommandBody): void => {
    index++;
    machine.apply({ ...body, time: 1_000 }, { index, term: 1 });
  };
  const value = ascii("v".repeat(1_000));
  const put = (): void => apply({ kind: "put", key, value, lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false });
  const compact = (): void => apply({ kind: "compact", revision: machine.revision });
  for (let count = 0; count < changes; count++) put();
  const call = {
    member: { store: machine },
    store: { range: () => Promise.resolve() },
    services: { scheduler: { pause: () => Promise.resolve(onYield({ put, compact })) } },
    signal: new AbortController().signal,
  } as unknown as Call;
  const range = { key, end: successor(key) };
  return { call, range, machine, apply };
}

const revisions = ({ changes }: Awaited<ReturnType<typeof pastChanges>>) => changes.map(({ kv }) => kv.modRevision);

test("the changes end with the revision of the reply, although others are made meanwhile", async () => {
  let yields = 0;
  const { call, range } = storeWith(200, ({ put }) => {
    if (++yields > 1_000) throw new Error("the reader follows the writers for ever");
    for (let count = 0; count < 100; count++) put();
  });
  const found = await pastChanges(call, range, { max: 3 });
  expect([found.revision, revisions(found)]).toEqual([201, [201, 200, 199]]);
});

test("the changes of one large revision are scanned in slices", async () => {
  let [sinceYield, most] = [0, 0];
  const { call, apply } = storeWith(0, () => void (sinceYield = 0));
  const keys = Array.from({ length: 2_500 }, (_, n) => ascii(`k${1_000 + n}`));
  apply({
    kind: "txn",
    ...txnOf(
      [],
      keys.map((key) => putOp(key, key)),
    ),
  });
  const isWanted = (): boolean => (most = Math.max(most, ++sinceYield)) > 0;
  const { changes } = await pastChanges(call, { key: ascii("k"), end: ascii("l") }, { max: 2_000, isWanted });
  expect([changes.map(({ kv }) => kv.key), most]).toEqual([keys.slice(500).toReversed(), 1_000]);
});

test("retains no values and at most 8 MiB of keys", async () => {
  const { call, range } = storeWith(12, () => {}, ascii("k".repeat(1024 * 1024)));
  const found = await pastChanges(call, range, { max: 100 });
  expect([revisions(found), found.changes.map(({ kv }) => kv.value.length)]).toEqual([[13, 12, 11, 10, 9, 8, 7, 6], Array(8).fill(0)]);
});

test("a compaction while the changes are read hides none that came after it", async () => {
  let isCompacted = false;
  const { call, range } = storeWith(200, ({ put, compact }) => {
    if (isCompacted) return;
    isCompacted = true;
    compact();
    put();
    put();
  });
  const found = await pastChanges(call, range, { max: 3 });
  expect([found.compactRevision, revisions(found)]).toEqual([201, [203, 202]]);
});

test("readers of a long history start through the scheduler, and only within the memory budget", async () => {
  let [yields, most] = [0, 0];
  const { call, range, machine } = storeWith(200, () => {
    if (yields++ === 0) expect(machine.watchStats().historyReads).toBe(0);
    most = Math.max(most, machine.watchStats().watchers);
  });
  const memoryLimits = new MemoryLimits(1024 * 1024);
  Object.assign(call.services, { memoryLimits });
  const found = await Promise.all(Array.from({ length: 10 }, () => pastChanges(call, range, { max: 1 })));
  expect([found.flatMap(revisions), most <= 3, memoryLimits.budget.used]).toEqual([Array(10).fill(201), true, 0]);
});
