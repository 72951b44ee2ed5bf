/** The subjects of rate limits in the tables of a Durable Object. Rows and totals are the same as in MemorySubjectTable. */
import { type Bytes, EMPTY, successor } from "../../core/bytes/bytes.ts";
import { MemorySubjectTable, NO_SUBJECTS, checkTotals, withRow } from "../../core/store/counters/subject-table.ts";
import type { KeyBounds } from "../../core/store/mvcc/key-range.ts";
import type { SubjectList, SubjectRow, SubjectTable } from "../../core/store/state-storage-port.ts";
import { type Entry, NUMBER_BYTES, SUBJECTS, SUBJECTS_DUE, type Span, endOf, numberAt, sortable, wholeSection } from "./entries.ts";
import type { Tables } from "./tables.ts";

const dueKeyOf = ({ dueMs, key }: SubjectRow): string => SUBJECTS_DUE + sortable(dueMs) + key;
const spanOf = ({ from, to }: KeyBounds): Span => ({ from: SUBJECTS + from, to: to === null ? endOf(SUBJECTS) : SUBJECTS + to });

function decode([key, value]: Entry): SubjectRow {
  return { key: key.slice(1) as Bytes, dueMs: numberAt(value, 0), usages: value.slice(NUMBER_BYTES) as Bytes };
}

/** What has changed since the table was frozen. */
interface Changes {
  /** The rows as they were then. */
  readonly replaced: MemorySubjectTable;
  readonly added: Set<Bytes>;
}

/** While it is empty, it reads nothing: an object in the row format has no place for its entries. */
export class SqlSubjectTable implements SubjectTable {
  totals = NO_SUBJECTS;
  readonly #tables: Tables;
  readonly #frozen = new Set<Changes>();

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  #first(span: Span): Entry | undefined {
    return this.totals.size === 0 ? undefined : this.#tables.first(span);
  }

  *#scan(span: Span): Iterable<SubjectRow> {
    if (this.totals.size > 0) for (const entry of this.#tables.scan(span)) yield decode(entry);
  }

  get(key: Bytes): SubjectRow | undefined {
    const value = this.totals.size === 0 ? undefined : this.#tables.get(SUBJECTS + key);
    return value === undefined ? undefined : decode([SUBJECTS + key, value]);
  }

  set(row: SubjectRow): void {
    const old = this.get(row.key);
    this.#beforeChange(row.key, old);
    this.#tables.requirePages();
    this.#tables.set(SUBJECTS + row.key, sortable(row.dueMs) + row.usages);
    this.totals = withRow(old === undefined ? this.totals : withRow(this.totals, old, -1), row, 1);
    if (old?.dueMs === row.dueMs) return;
    if (old !== undefined) this.#tables.delete(dueKeyOf(old));
    this.#tables.set(dueKeyOf(row), "");
  }

  delete(bounds: KeyBounds): void {
    for (const row of this.#scan(spanOf(bounds))) {
      this.#beforeChange(row.key, row);
      this.#tables.delete(SUBJECTS + row.key);
      this.#tables.delete(dueKeyOf(row));
      this.totals = withRow(this.totals, row, -1);
    }
  }

  keyFrom(key: Bytes): Bytes | undefined {
    return this.#first(spanOf({ from: key, to: null }))?.[0].slice(1) as Bytes | undefined;
  }

  firstDue(nowMs: number): SubjectRow | undefined {
    const entry = this.#first({ from: SUBJECTS_DUE, to: SUBJECTS_DUE + sortable(Math.floor(nowMs) + 1) });
    return entry && this.get(entry[0].slice(1 + NUMBER_BYTES) as Bytes);
  }

  rows(): Iterable<SubjectRow> {
    return this.#scan(wholeSection(SUBJECTS));
  }

  /** A copy may not fit into memory, so this keeps only the rows that change afterwards. */
  freeze(): SubjectList & { release(): void } {
    const changes = { replaced: new MemorySubjectTable(), added: new Set<Bytes>() };
    this.#frozen.add(changes);
    return { totals: this.totals, rows: () => this.#rowsBefore(changes), release: () => void this.#frozen.delete(changes) };
  }

  #beforeChange(key: Bytes, old: SubjectRow | undefined): void {
    for (const { replaced, added } of this.#frozen) {
      if (added.has(key) || replaced.get(key) !== undefined) continue;
      if (old === undefined) added.add(key);
      else replaced.set(old);
    }
  }

  /** Looks up each row anew, because the table may change between any two. */
  *#rowsBefore({ replaced, added }: Changes): Iterable<SubjectRow> {
    for (let from = EMPTY; ;) {
      const [current, earlier] = [this.keyFrom(from), replaced.keyFrom(from)];
      const key = current === undefined || (earlier !== undefined && earlier < current) ? earlier : current;
      if (key === undefined) return;
      if (!added.has(key)) yield replaced.get(key) ?? this.get(key)!;
      from = successor(key);
    }
  }

  adopt(read: SubjectList): void {
    if (this.totals.size > 0) for (const section of [SUBJECTS, SUBJECTS_DUE]) this.#tables.clear(wholeSection(section));
    this.totals = NO_SUBJECTS;
    for (const row of read.rows()) this.set(row);
  }

  check(): void {
    checkTotals(this, this.totals.size === 0 ? 0 : this.#tables.count(wholeSection(SUBJECTS_DUE)));
  }
}
