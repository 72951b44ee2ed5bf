import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { scaled } from "../../support/runner/depth.ts";
import { likelyCommand } from "../../support/random/likely-command.ts";
import { framesOf, sealFrames } from "../../support/storage/snapshot-frames.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { withoutVerify } from "../../../core/invariant.ts";
import type { Command, CommandBody } from "../../../core/store/command.ts";
import { ROW_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { readSnapshotInto } from "../../../core/store/snapshot/snapshot-reader.ts";
import { ROWS, VERSIONS } from "../../../core/store/snapshot/snapshot.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { reverseWords } from "../../../core/store/mvcc/copied-versions.ts";
import { VersionTotaller } from "../../../core/store/mvcc/version-totals.ts";
import { writeForMembers } from "../../../core/store/snapshot/state-snapshots.ts";

const put = (key: string, value: string, more = {}): CommandBody => {
  return {
    kind: "put",
    key: key as Bytes,
    value: value as Bytes,
    lease: "0",
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...more,
  };
};

function run(bodies: readonly CommandBody[]): StateMachine {
  const state = new StateMachine({ quotaBytes: 1e9 });
  for (const [at, body] of [{ kind: "rules", rules: ROW_STATE_VERSION } as const, ...bodies].entries())
    state.apply({ ...body, time: 1000 + at } as Command, { index: at + 1, term: 2 });
  return state;
}

function written(state: StateMachine, write?: typeof writeForMembers): Uint8Array {
  const frozen = state.freeze({ clusterId: "1", index: state.appliedIndex, term: 2 });
  const data = new Uint8Array(Buffer.concat([...frozen.chunks(write)]));
  frozen.release();
  return data;
}

async function* inChunks(data: Uint8Array, size = 1000): AsyncIterable<Uint8Array> {
  for (let at = 0; at < data.length; at += size) yield data.subarray(at, at + size);
}

async function read(data: Uint8Array, isLocal: boolean, size?: number): Promise<StateMachine> {
  const state = new StateMachine({ quotaBytes: 1e9 });
  await state.restore(inChunks(data, size), undefined, isLocal);
  return state;
}

describe("a snapshot with raw copies of versions", () => {
  test("is the same whatever is written meanwhile, also with more keys and versions than one step visits", async () => {
    const remove = (key: string): CommandBody => ({ kind: "delete", key: key as Bytes, end: "" as Bytes, prevKv: false });
    const times = (count: number, body: (n: number) => CommandBody): CommandBody[] => Array.from({ length: count }, (_, n) => body(n));
    const state = withoutVerify(() =>
      run([
        ...times(3_000, (n) => put(`key/${n}`, "first")),
        ...times(1_500, (n) => remove(`key/${2 * n}`)),
        { kind: "compact", revision: 4_000 },
        ...times(25_000, (n) => put("key/1500", `${n}`)),
      ]),
    );
    const [quiet, plain] = [written(state, writeForMembers), written(state)];
    const frozen = state.freeze({ clusterId: "1", index: state.appliedIndex, term: 2 });
    const chunks: Uint8Array[] = [];
    for (const chunk of frozen.chunks(writeForMembers)) {
      const n = chunks.push(chunk) * 100;
      const later = [put(`key/${n + 1}`, "later"), put(`key/${n}/new`, "later"), remove(`key/${n + 3}`), put("key/1500", "later")];
      for (const body of later) state.apply({ ...body, time: 1e6 } as Command, { index: state.appliedIndex + 1, term: 2 });
    }
    frozen.release();
    // The writer yields even without output: twice while walking back through the long history, and after every 500 revisions.
    expect(chunks.filter(({ length }) => length === 0).length).toBeGreaterThanOrEqual(2 + 25_500 / 500);
    expect(Buffer.concat(chunks).equals(quiet)).toBe(true);
    expect(Buffer.from(written(await read(quiet, false, 100_000))).equals(plain)).toBe(true);
  });

  test("restores the same state as one without", async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(likelyCommand, { maxLength: 40 }),
        fc.boolean(),
        fc.integer({ min: 1, max: 3000 }),
        async (log, isLocal, size) => {
          const state = run(log);
          const data = written(state, writeForMembers);
          const tags = framesOf(data).map(([tag]) => tag);
          expect([tags.includes(VERSIONS), tags.includes(ROWS)]).toEqual([false, state.keyCount() > 0 || tags.includes(ROWS)]);
          const other = await read(data, isLocal, size);
          other.check();
          expect(written(other)).toEqual(written(state));
          expect(written(other, writeForMembers)).toEqual(data);
          // A member can resume a snapshot transfer from another member, whichever snapshot format each started from.
          const third = await read(written(state), false);
          expect(written(third, writeForMembers)).toEqual(data);
        },
      ),
      { numRuns: scaled(150) },
    );
  });

  test("can also be read by sinks that store no versions", async () => {
    const text = { contentType: "text/plain" as Bytes };
    const state = run([put("a", "1"), put("a", "\xff".repeat(300_000), text), put("b", ""), put("c", "3"), { kind: "delete", key: "b" as Bytes, end: "" as Bytes, prevKv: false }]); // prettier-ignore
    const totals = async (write?: typeof writeForMembers) =>
      (await readSnapshotInto(inChunks(written(state, write)), (options) => new VersionTotaller(options))).versions;
    expect(await totals(writeForMembers)).toEqual(await totals());
    expect((await totals()).keyCount).toBe(2);
  });

  test("matches docs/formats/snapshot.md", () => {
    const state = run([put("key", "value"), put("key", "2", { contentType: "a/b" }), { kind: "delete", key: "key" as Bytes, end: "" as Bytes, prevKv: false }]); // prettier-ignore
    const frame = framesOf(written(state, writeForMembers)).find(([tag]) => tag === ROWS)!;
    expect(Buffer.from(frame.subarray(9)).toString("hex").match(/.{16}/g)).toEqual([
      // revision 2, created then, version 1, hash; another key than before; 3 and 5 bytes
      ...["0200000002000000", "0100000000000000", "000000003edc48a8", "0000000000000000", "0300000005000000", "6b657976616c7565"],
      // revision 3, created at 2, version 2, hash; the same key as before; 3 bytes with a content type, and 1; 3 bytes of type
      ...["0300000002000000", "0200000000000000", "00000000f7209f15", "0100000000000000", "0300004001000000", "6b65793203000000", "612f620000000000"], // prettier-ignore
      // revision 4, deleted
      ...["0400000000000000", "0000000000000000", "0000000000000000", "0100000000000000", "0300000000000000", "6b65790000000000"],
    ]);
  });

  test("is refused with the reason if a copy is invalid", async () => {
    const frames = framesOf(written(run([put("a", "1"), put("a", "2"), put("b", "3")]), writeForMembers));
    const changed = (at: number, value: number): Promise<StateMachine> => {
      const copies = frames.map((frame) => frame.slice());
      copies.find(([tag]) => tag === ROWS)![9 + at] = value;
      return read(sealFrames(copies), false);
    };
    const size = 48; // of each copy
    await expect(changed(36, 1)).resolves.toBeInstanceOf(StateMachine); // unchanged
    await expect(changed(2 * size + 36, 8)).rejects.toThrow("truncated version");
    await expect(changed(2 * size + 35, 0x80)).rejects.toThrow("truncated version");
    await expect(changed(41, 0x39)).rejects.toThrow("version with a wrong hash");
    await expect(changed(size + 24, 0)).rejects.toThrow("key out of order");
    await expect(changed(2 * size + 24, 1)).rejects.toThrow("key that is not that of the version before");
    await expect(changed(size, 9)).rejects.toThrow("version with invalid revision 9");
  });
});

test("a big-endian machine swaps the bytes of each word", () => {
  const words = Uint32Array.of(0x01020304, 0xa0b0c0d0);
  reverseWords(words);
  expect([...words]).toEqual([0x04030201, 0xd0c0b0a0]);
});
