import { expect, test } from "vitest";
import { gate } from "../../test/helpers/gate.ts";
import { settle } from "../../test/helpers/stream-call.ts";
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { ENTRIES_PER_TURN, LIST_READS_AT_ONCE, ListReads } from "./list-reads.ts";
import { PieceLine } from "./piece-line.ts";

const [A, B] = [ascii("a/"), ascii("b/")];

const short = <T>(reads: ListReads, key: Bytes, signal: AbortSignal | undefined, read: () => T | Promise<T>): Promise<T> =>
  reads.run({ key, signal, read, entriesOf: () => 0 }, settle);

test("few read the same list at a time, in order, and none whose client is gone; another list does not wait for them", async () => {
  const reads = new ListReads(new PieceLine());
  const end = gate();
  const begun: number[] = [];
  const read = (n: number, signal?: AbortSignal): Promise<unknown> =>
    short(reads, A, signal, () => (begun.push(n), end.promise.then(() => (n === 0 ? Promise.reject("failed") : n)))).catch(String);
  const first = Array.from({ length: LIST_READS_AT_ONCE }, (_, n) => read(n));
  const later = [read(10), read(11, AbortSignal.abort("gone")), read(12)];
  expect(await short(reads, B, undefined, () => "other")).toBe("other");
  expect(begun).toHaveLength(LIST_READS_AT_ONCE);
  end.resolve();
  expect([await first[0], ...(await Promise.all(later))]).toEqual(["failed", 10, "gone", 12]);
  expect([await read(13), begun.slice(LIST_READS_AT_ONCE)]).toEqual([13, [10, 12, 13]]);
});

test("a list is not read while replies wait to be made", async () => {
  const pieces = new PieceLine(1);
  const made = gate();
  void pieces.open().next(() => made.promise);
  let isRead = false;
  const read = short(new ListReads(pieces), A, undefined, () => (isRead = true));
  await settle();
  expect(isRead).toBe(false);
  made.resolve();
  expect(await read).toBe(true);
});

test("a reader has its list at once, and keeps its place for the turns that it needs to work with it", async () => {
  const reads = new ListReads(new PieceLine());
  let turns = 0;
  const turn = (): Promise<void> => settle().then(() => void turns++);
  const read = (): Promise<number> =>
    reads.run({ key: A, signal: undefined, read: () => turns, entriesOf: () => 11 * ENTRIES_PER_TURN }, turn);
  const first = Array.from({ length: LIST_READS_AT_ONCE }, read);
  const next = read();
  expect([await Promise.all(first), turns]).toEqual([first.map(() => 0), 0]);
  expect(await next).toBeGreaterThan(9 * LIST_READS_AT_ONCE);
});
