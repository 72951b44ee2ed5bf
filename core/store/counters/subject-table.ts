/** Keeps the subjects of rate limits in memory, in two trees: by key, and by the time at which they are due. */
import { type Bytes, EMPTY, standalone } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import { CountedTree } from "../mvcc/counted-tree.ts";
import type { KeyBounds } from "../mvcc/key-range.ts";
import { finishHash, hashBytes, hashNumber } from "../mvcc/version.ts";
import type { SubjectList, SubjectRow, SubjectTable, SubjectTotals } from "../state-storage-port.ts";

/** Memory of a subject besides its key and its usages, in bytes. */
const SUBJECT_OVERHEAD_BYTES = 200;
/** A safe integer has at most this many digits in base 36. */
const TIME_CHARS = 11;

export const NO_SUBJECTS: SubjectTotals = { size: 0, bytes: 0, hash: 0 };

/** The totals after a row was added (1) or removed (-1). */
export function withRow({ size, bytes, hash }: SubjectTotals, { key, dueMs, usages }: SubjectRow, sign: 1 | -1): SubjectTotals {
  const ofRow = finishHash(hashBytes(hashNumber(hashBytes(0x61c88647, key), dueMs), usages));
  return {
    size: size + sign,
    bytes: bytes + sign * (key.length + usages.length + SUBJECT_OVERHEAD_BYTES),
    hash: (hash + sign * ofRow) >>> 0,
  };
}

/** Recomputes the totals of a table. @param indexed the number of entries in its index by time @throws InvariantError */
export function checkTotals(table: SubjectTable, indexed: number): void {
  let totals = NO_SUBJECTS;
  for (const row of table.rows()) totals = withRow(totals, row, 1);
  const [found, kept] = [JSON.stringify(totals), JSON.stringify(table.totals)];
  assert(found === kept, () => `the subjects add up to ${found}, but the table has ${kept}`);
  assert(indexed === table.totals.size, () => `there are ${table.totals.size} subjects, but ${indexed} are due at some time`);
}

const dueKeyOf = ({ dueMs, key }: SubjectRow): Bytes => [dueMs.toString(36).padStart(TIME_CHARS, "0"), key].join("") as Bytes;
const all = (): boolean => true;

export class MemorySubjectTable implements SubjectTable {
  totals = NO_SUBJECTS;
  #byKey = new CountedTree<SubjectRow>(all, ({ key }) => key);
  #byTime = new CountedTree<Bytes>(all, (dueKey) => dueKey);

  get(key: Bytes): SubjectRow | undefined {
    return this.#byKey.find(key);
  }

  set({ key, dueMs, usages }: SubjectRow): void {
    const old = this.#byKey.find(key);
    const row = { key: old?.key ?? standalone(key), dueMs, usages: standalone(usages) };
    this.#byKey.setFound(row.key, row);
    this.totals = withRow(old === undefined ? this.totals : withRow(this.totals, old, -1), row, 1);
    if (old?.dueMs === dueMs) return;
    if (old !== undefined) this.#unindex(old);
    const dueKey = dueKeyOf(row);
    this.#byTime.find(dueKey);
    this.#byTime.setFound(dueKey, dueKey);
  }

  #unindex(row: SubjectRow): void {
    this.#byTime.find(dueKeyOf(row));
    this.#byTime.removeFound();
  }

  /** If most rows are deleted, as with the limit that a flood has filled, it builds a new table of the others. */
  delete({ from, to }: KeyBounds): void {
    const count = this.#byKey.countBetween(from, to);
    if (count > this.#byKey.size / 2) {
      const rest = new MemorySubjectTable();
      for (const row of this.#rowsFrom(EMPTY, this.#byKey.rank(from))) rest.set(row);
      if (to !== null) for (const row of this.#rowsFrom(to, Infinity)) rest.set(row);
      return this.adopt(rest);
    }
    for (const row of this.#rowsFrom(from, count)) {
      this.#byKey.find(row.key);
      this.#byKey.removeFound();
      this.#unindex(row);
      this.totals = withRow(this.totals, row, -1);
    }
  }

  #rowsFrom(key: Bytes, count: number): SubjectRow[] {
    return this.#byKey.entriesFrom(key, count).slice(0, Math.max(0, count));
  }

  keyFrom(key: Bytes): Bytes | undefined {
    return this.#byKey.seek(key).step(false)?.key;
  }

  firstDue(nowMs: number): SubjectRow | undefined {
    const dueKey = this.#byTime.seek(EMPTY).step(false);
    if (dueKey === undefined || parseInt(dueKey.slice(0, TIME_CHARS), 36) > nowMs) return undefined;
    return this.get(dueKey.slice(TIME_CHARS) as Bytes);
  }

  rows(): SubjectRow[] {
    return this.#byKey.entriesFrom(EMPTY, Infinity);
  }

  freeze(): SubjectList & { release(): void } {
    const rows = this.rows();
    return { totals: this.totals, rows: () => rows, release: () => {} };
  }

  adopt(read: SubjectList): void {
    assert(read instanceof MemorySubjectTable, () => "snapshots are read into in-memory tables");
    this.totals = read.totals;
    this.#byKey = read.#byKey;
    this.#byTime = read.#byTime;
  }

  check(): void {
    this.#byKey.check();
    this.#byTime.check();
    checkTotals(this, this.#byTime.size);
    for (const row of this.rows()) assert(this.#byTime.get(dueKeyOf(row)) !== undefined, () => `subject ${row.key} would never expire`);
  }
}
