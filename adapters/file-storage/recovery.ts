/**
 * Reads the log in a directory. If it is damaged, decides whether the last write was torn or acknowledged data is damaged.
 *
 * Batches are written one at a time, and each is durable before the next one is written. So only the last batch can be torn, and any damage
 * before an intact batch is damage to acknowledged data. The space for a batch is empty before, and each of its sectors arrives as a whole
 * or not at all. So a torn write leaves an empty sector, and everything else is damage. The decision for the next expected batch:
 *
 *     header         body, footer   sectors           later batch   decision
 *     good           good           –                 –             accept
 *     sector empty   –              –                 no            end of the log, or a torn write: clear the rest
 *     good           bad            some are empty    no            torn write: clear from here on
 *     good           bad            none is empty     no            damaged: refuse
 *     bad            –              –                 –             damaged header: refuse
 *     any damage     –              –                 yes           damaged acknowledged data: refuse
 *     good           –              the file ends within the batch  truncated file: refuse
 *     any damage     in a batch that existed when the log was last opened: refuse
 *
 * A log can also lose its end without leaving a trace behind the last batch. The headers of the segments reveal that: see `#checkEnd`.
 * Everything is decided before anything is cleared, so that a refused log is left unchanged and is refused again.
 *
 * The newest snapshot usually covers most of the log. Segments with only such entries are not read, and damage in them does not matter, unless
 * no snapshot is usable from which the rest continues: then the log is read from the snapshot that is usable, or from its start.
 *
 * A "later batch" is an intact batch whose number is possible at that distance. A value that looks like a batch is not mistaken for one,
 * because the stamps of the batch that contains it overwrite parts of it.
 */
import { InvariantError } from "../../core/invariant.ts";
import { QuorateError, errDataLoss } from "../../core/errors.ts";
import type { Entry, HardState, Index, SnapshotMeta } from "../../core/raft/types.ts";
import { FORMAT_VERSION, HEADER_BYTES, SECTOR_BYTES, hasStamp, readHeader, unsealBatch } from "./batch-frame.ts";
import type { BatchHeader } from "./batch-frame.ts";
import { freeSparse } from "./entry-memory.ts";
import type { FileSystem, OpenFile } from "./file-system.ts";
import { NOT_NEEDED, readRecords } from "./records.ts";
import type { RecordVisitor, SnapshotMark } from "./records.ts";
import { SEGMENT_HEADER_BYTES, readSegmentHeader, segmentName, segmentNumber, writeZeros } from "./segment.ts";
import type { Segment, SegmentHeader } from "./segment.ts";

/** Maximum distance at which a later batch is identified by its number. Beyond it, stamps repeat. */
const STAMP_PERIOD = 65_534;

export interface RecoveredLog {
  readonly hard: HardState;
  /** Snapshots named in the log, in the order of their marks. */
  readonly marks: readonly SnapshotMeta[];
  /** Entries without gaps, starting at index `base`. */
  readonly entries: readonly Entry[];
  readonly base: Index;
  readonly segments: readonly Segment[];
  /** Position in `segments` of the segment to append to, and the byte to append at. */
  readonly current: number;
  readonly end: number;
  /** Header fields for the next batch. */
  readonly nextNumber: number;
  readonly prevEnd: number;
  readonly prevCrc: number;
  /** Number of the first batch in the current segment, if the segment before it does not record it yet. */
  readonly unrecordedBatch: number | null;
  /** Last accepted batch. null: there is none. */
  readonly lastBatch: { readonly segment: number; readonly path: string; readonly at: number; readonly length: number } | null;
  readonly repairs: readonly string[];
}

/** What the caller has besides the log. */
export interface Covered {
  /** Entries up to this one are probably not needed. They are returned without data. */
  readonly index: Index;
  /** Called before anything is cleared. @returns the index of the newest usable snapshot; 0 if there is none */
  readonly findUsable: (marks: readonly SnapshotMeta[]) => Promise<Index>;
}

/** A segment with its content. Separate from `Segment`, which stays in memory while the storage is open. */
interface LoadedSegment {
  readonly segment: Segment;
  /** undefined: damaged. */
  readonly header: SegmentHeader | undefined;
  /** Content without the zeros at the end, rounded up. */
  readonly buffer: Buffer;
}

/** What follows the end of the log in a segment. */
interface Remains {
  readonly place: number;
  /** undefined: damaged. */
  readonly header: SegmentHeader | undefined;
  /** The range that is not empty; undefined if all is. */
  readonly leftovers: { readonly from: number; readonly to: number } | undefined;
}

/** Header fields that the next batch must have. */
interface Expected {
  /** 0: unknown, because earlier segments were deleted. */
  number: number;
  prevEnd: number;
  prevCrc: number;
}

/**
 * Reads the log, and repairs it after a torn write.
 * @param batchesMin number of batches known to have been durable. A log with fewer batches is damaged
 * @param segmentBytes length of segments whose header does not record it
 * @param covered if given, segments that it covers are not read
 * @throws QuorateError `damaged` with file and offset; `newerFormat` if a newer release has written the log
 */
export async function recoverLog(
  fileSystem: FileSystem,
  directory: string,
  batchesMin: number,
  segmentBytes: number,
  covered?: Covered,
): Promise<RecoveredLog> {
  const recover = (): Recovery => new Recovery(fileSystem, directory, batchesMin, segmentBytes);
  const first = await recover().run(covered);
  if (!("retryAfter" in first)) return first;
  // A crash can leave a snapshot that the log does not name yet. The log before its predecessor, kept for followers, can be large.
  const second = await recover().run({ index: first.retryAfter, findUsable: () => Promise.resolve(first.retryAfter) });
  return "retryAfter" in second ? ((await recover().run()) as RecoveredLog) : second;
}

/** More of the log is needed than `Covered.index` has suggested. Nothing has been changed. */
interface Retry {
  /** The index of the newest usable snapshot. */
  readonly retryAfter: Index;
}

class Recovery {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  /** Number of batches known to have been durable. */
  #batchesMin: number;
  readonly #segmentBytes: number;
  readonly #replay = new Replay();
  readonly #repairs: string[] = [];
  readonly #segments: Segment[] = [];
  /** Segments by position. */
  readonly #loaded = new Map<number, Promise<LoadedSegment>>();
  /** Of all segments. */
  readonly #memory: ArrayBufferLike[] = [];
  #expected: Expected = { number: 0, prevEnd: 0, prevCrc: 0 };
  #lastBatch: RecoveredLog["lastBatch"] = null;
  #unrecordedBatch: number | null = null;

  constructor(fileSystem: FileSystem, directory: string, batchesMin: number, segmentBytes: number) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#batchesMin = batchesMin;
    this.#segmentBytes = segmentBytes;
  }

  async run(covered?: Covered): Promise<RecoveredLog | Retry> {
    await this.#listSegments();
    this.#replay.needed = (covered?.index ?? 0) + 1;
    const start = covered === undefined ? 0 : await this.#firstNeeded(covered.index);
    if (start === 0 && this.#segments[0]!.number === 1) this.#expected.number = 1;
    const { current, end } = await this.#walkFrom(start);
    await this.#classify(current, end);
    await this.#checkEnd(current, end);
    const base = this.#replay.base ?? 1;
    const remains = await this.#findRemains(current, end);
    const entries = this.#takeEntries();
    const firstWithData = entries[0]?.data === NOT_NEEDED ? this.#replay.needed : base;
    const hasSkipped = start > 0 || firstWithData > base;
    const usable = await covered?.findUsable(this.#replay.marks);
    const lacksEntriesAfterSnapshot = hasSkipped && usable !== undefined && firstWithData > usable + 1;
    if (lacksEntriesAfterSnapshot) return { retryAfter: usable };
    for (const segment of this.#segments.slice(0, start)) segment.maxIndex = base - 1;
    await this.#clear(remains);
    return {
      hard: this.#replay.hardState,
      marks: this.#replay.marks,
      entries,
      base,
      segments: this.#segments,
      current,
      end,
      nextNumber: this.#expected.number,
      prevEnd: this.#expected.prevEnd,
      prevCrc: this.#expected.prevCrc,
      unrecordedBatch: this.#lastBatch?.segment === this.#segments[current]!.number ? this.#unrecordedBatch : null,
      lastBatch: this.#lastBatch,
      repairs: this.#repairs,
    };
  }

  /** Replays the segments from a position on, while each continues the one before. @returns the last one, and the end of its batches */
  async #walkFrom(start: number): Promise<{ readonly current: number; readonly end: number }> {
    for (let current = start; ; current++) {
      const end = this.#walk(await this.#load(current));
      const following = current + 1 < this.#segments.length ? await this.#load(current + 1) : undefined;
      if (following === undefined || !this.#follows(readHeader(following.buffer, SEGMENT_HEADER_BYTES))) return { current, end };
      this.#unrecordedBatch = (await this.#load(current)).header?.nextBatch === null ? this.#expected.number : null;
      this.#loaded.delete(current);
    }
  }

  /** The state in a snapshot needs much memory, so that of the segments is freed before it is read, unless entries fill most of it. */
  #takeEntries(): Entry[] {
    const entries = this.#replay.entries;
    this.#replay.entries = [];
    this.#loaded.clear();
    freeSparse(this.#memory, entries);
    return entries;
  }

  /**
   * Finds the last segment that begins with an entry up to the first that is not covered. This entry replaces all that have the same or a higher
   * index in earlier segments.
   * @returns its position; 0 if there is none, or if it is not sure that the segment before it was its predecessor
   */
  async #firstNeeded(covered: Index): Promise<number> {
    for (let place = this.#segments.length - 1; place > 0; place--) {
      const first = await this.#firstOf(this.#segments[place]!);
      if (first === undefined || first.index > covered + 1) continue;
      const skipped = this.#segments.slice(0, place);
      const headers = await Promise.all(skipped.map((segment) => this.#outline(segment)));
      return headers.at(-1)?.nextBatch === first.batch ? place : 0;
    }
    return 0;
  }

  /** Reads the first batch of a segment. @returns its number and its first entry; undefined if it is damaged or has no entries */
  async #firstOf({ path, number }: Segment): Promise<{ readonly batch: number; readonly index: Index } | undefined> {
    return this.#withFile(path, async (file) => {
      const head = Buffer.alloc(SEGMENT_HEADER_BYTES + SECTOR_BYTES);
      if ((await file.read(head, 0)) !== head.length || readSegmentHeader(head)?.number !== number) return undefined;
      const batch = readHeader(head, SEGMENT_HEADER_BYTES);
      if (batch?.version !== FORMAT_VERSION) return undefined;
      const buffer = Buffer.allocUnsafe(batch.length);
      if ((await file.read(buffer, SEGMENT_HEADER_BYTES)) !== buffer.length || !unsealBatch(buffer, 0, batch).whole) return undefined;
      const replay = new Replay();
      replayBatch(path, SEGMENT_HEADER_BYTES, { buffer, at: 0, header: batch }, replay);
      return replay.firstIndex === null ? undefined : { batch: batch.number, index: replay.firstIndex };
    });
  }

  /** Finds out the size of a segment that is not read. @returns its header; undefined if that is damaged */
  #outline(segment: Segment): Promise<SegmentHeader | undefined> {
    return this.#withFile(segment.path, async (file) => {
      segment.size = await file.size();
      const head = Buffer.alloc(SEGMENT_HEADER_BYTES);
      await file.read(head, 0);
      return readSegmentHeader(head);
    });
  }

  async #withFile<T>(path: string, work: (file: OpenFile) => Promise<T>): Promise<T> {
    const file = await this.#fileSystem.open(path, "read");
    try {
      return await work(file);
    } finally {
      await file.close();
    }
  }

  async #listSegments(): Promise<void> {
    const numbers: number[] = [];
    for (const name of await this.#fileSystem.list(this.#directory)) {
      const number = segmentNumber(name);
      if (number !== undefined) numbers.push(number);
    }
    numbers.sort((a, b) => a - b);
    for (const number of numbers) {
      const path = `${this.#directory}/${segmentName(number)}`;
      const before = this.#segments.at(-1);
      if (before && before.number !== number - 1) throw errDataLoss(path, 0, `the previous segment is missing`);
      this.#segments.push({ number, path, size: 0, maxIndex: 0 });
    }
    if (this.#segments.length === 0) throw errDataLoss(this.#directory, 0, "the log is missing");
  }

  /** Returns the segment at `place`, which is read only once, and starts to read the next one. */
  #load(place: number): Promise<LoadedSegment> {
    for (const wanted of [place, place + 1]) {
      if (wanted >= this.#segments.length || this.#loaded.has(wanted)) continue;
      const reading = this.#read(wanted);
      reading.catch(() => undefined); // the caller that needs it gets the error
      this.#loaded.set(wanted, reading);
    }
    return this.#loaded.get(place)!;
  }

  /** A damaged header is an error, unless the segment is the last one, which may never have been used (see `#checkEnd`). */
  async #read(place: number): Promise<LoadedSegment> {
    const segment = this.#segments[place]!;
    return this.#withFile(segment.path, async (file) => {
      segment.size = await file.size();
      const buffer = await readUsed(file, segment.size - (segment.size % SECTOR_BYTES));
      this.#memory.push(buffer.buffer);
      const found = readSegmentHeader(buffer);
      const header = found?.number === segment.number ? found : undefined;
      if (header === undefined && (place < this.#segments.length - 1 || place === 0)) throw errHeader(segment.path);
      this.#batchesMin = Math.max(this.#batchesMin, header?.nextBatch ?? 0);
      return { segment, header, buffer };
    });
  }

  /** Accepts batches as long as they are intact. @returns the end of the last one */
  #walk({ segment, buffer }: LoadedSegment): number {
    let at = SEGMENT_HEADER_BYTES;
    for (;;) {
      const header = readHeader(buffer, at);
      if (header === undefined || !this.#follows(header)) return at;
      const check = unsealBatch(buffer, at, header);
      if (!check.whole) return at;
      if (check.wrongStamps > 0) {
        this.#repairs.push(`${check.wrongStamps} sector stamps are damaged in ${segment.path} at byte ${at}, but the batch is intact`);
      }
      this.#replay.maxIndex = segment.maxIndex;
      replayBatch(segment.path, at, { buffer, at, header }, this.#replay);
      segment.maxIndex = this.#replay.maxIndex;
      this.#lastBatch = { segment: segment.number, path: segment.path, at, length: header.length };
      at += header.length;
      this.#expected = { number: header.number + 1, prevEnd: at, prevCrc: check.bodyCrc };
    }
  }

  #follows(header: BatchHeader | undefined): boolean {
    if (header === undefined) return false;
    if (header.version > FORMAT_VERSION) {
      throw new QuorateError(
        "failedPrecondition",
        "newerFormat",
        `the log has format ${header.version}, but this release only supports ${FORMAT_VERSION}`,
      );
    }
    const { number, prevEnd, prevCrc } = this.#expected;
    return number === 0 || (header.number === number && header.prevEnd === prevEnd && header.prevCrc === prevCrc);
  }

  /** Decides why the log stops at `end`. Returns if it is the regular end or a torn write. @throws QuorateError `damaged` */
  async #classify(current: number, end: number): Promise<void> {
    const { segment, buffer } = await this.#load(current);
    const { path } = segment;
    const { number } = this.#expected;
    const later = this.#findLater(buffer, end + SECTOR_BYTES, number > 0 ? end : null);
    if (later !== undefined) throw errDataLoss(path, end, `acknowledged data is damaged (batch ${number}; batch ${later} is intact)`);
    for (let place = current + 1; place < this.#segments.length; place++) {
      const beyond = await this.#load(place);
      const header = readHeader(beyond.buffer, SEGMENT_HEADER_BYTES);
      if (header === undefined && !isEmpty(beyond.buffer, SEGMENT_HEADER_BYTES))
        throw errBatchHeader(beyond.segment.path, SEGMENT_HEADER_BYTES);
      const found = this.#findLater(beyond.buffer, SEGMENT_HEADER_BYTES, null) ?? header?.number;
      if (found === undefined) continue;
      if (found < number)
        throw errDataLoss(beyond.segment.path, 0, `batch ${found} is in the wrong segment: it is older than the log before it`);
      throw errDataLoss(path, end, `acknowledged data is damaged (batch ${number}; batch ${found} in ${beyond.segment.path} is intact)`);
    }
    const header = readHeader(buffer, end);
    if (header !== undefined) {
      if (!this.#follows(header)) throw errDataLoss(path, end, `batch ${header.number} does not follow batch ${number - 1}`);
      // The space for a batch is allocated durably before the batch is written.
      if (end + header.length > segment.size) throw errDataLoss(path, end, `the file ends within batch ${number}`);
      const missing = missingSectors(buffer, end, header);
      if (missing === 0) throw errDataLoss(path, end, `acknowledged data is damaged (batch ${number})`);
      this.#repairs.push(
        `cut off a torn write (batch ${number}, ${missing} of ${header.length / SECTOR_BYTES} sectors missing) in ${path} at byte ${end}`,
      );
    } else if (!isEmpty(buffer, end)) {
      throw errBatchHeader(path, end);
    }
  }

  /**
   * Checks that the log did not lose its end: batches that were cut off together with the rest of their file, or the last segment.
   *
   * A batch begins where the one before it ends, and each of its sectors begins with a stamp that is not zero. So nothing was cut off if the
   * first sector after the last batch is still there.
   * @throws QuorateError `damaged`
   */
  async #checkEnd(current: number, end: number): Promise<void> {
    const { number } = this.#expected;
    if (number === 0) throw errDataLoss(this.#segments[0]!.path, SEGMENT_HEADER_BYTES, "there is no batch at the start of the log");
    const { segment: last, header: lastHeader } = await this.#load(current);
    if (number === lastHeader?.nextBatch) {
      const path = `${this.#directory}/${segmentName(last.number + 1)}`;
      throw errDataLoss(
        path,
        current + 1 < this.#segments.length ? SEGMENT_HEADER_BYTES : 0,
        `acknowledged data is missing (batch ${number})`,
      );
    }
    if (number <= this.#batchesMin) {
      throw errDataLoss(last.path, end, `batch ${number} of ${this.#batchesMin} known batches is missing`);
    }
    for (let place = current; place < this.#segments.length; place++) {
      const { segment, header, buffer } = await this.#load(place);
      const from = place === current ? end : SEGMENT_HEADER_BYTES;
      const isShort = segment.size < (header?.length ?? this.#segmentBytes);
      if (isShort && segment.size < from + SECTOR_BYTES) {
        throw errDataLoss(segment.path, segment.size, "a segment was cut off: the rest of the file is missing");
      }
      if (header === undefined && nonZero(buffer, SEGMENT_HEADER_BYTES) !== undefined) throw errHeader(segment.path);
    }
  }

  /**
   * Finds an intact batch with a higher number, or in another segment any other number.
   * @param from start of the expected batch, if it is in this buffer
   */
  #findLater(buffer: Buffer, start: number, from: number | null): number | undefined {
    const { number } = this.#expected;
    for (let at = start; at + SECTOR_BYTES <= buffer.length; at += SECTOR_BYTES) {
      if (buffer[at + 2] !== 0x51 || buffer[at + 3] !== 0x42) continue;
      const header = readHeader(buffer, at);
      if (header === undefined || header.number === number || !hasStamp(buffer, at, header.number)) continue;
      const distance = from === null ? STAMP_PERIOD : Math.min((at - from) / SECTOR_BYTES, STAMP_PERIOD);
      if (number > 0 && header.number - number > distance) continue;
      if (from !== null && header.number < number) continue;
      if (unsealBatch(buffer, at, header).whole) return header.number;
    }
    return undefined;
  }

  /** Finds everything after the end of the log. @returns the last segment first */
  async #findRemains(current: number, end: number): Promise<Remains[]> {
    const found: Remains[] = [];
    for (let place = this.#segments.length - 1; place >= current; place--) {
      const { header, buffer } = await this.#load(place);
      found.push({ place, header, leftovers: nonZero(buffer, place === current ? end : SEGMENT_HEADER_BYTES) });
    }
    return found;
  }

  /** Durably clears everything after the end of the log, so that remains of a torn write are not mistaken for a part of a later one. */
  async #clear(remains: readonly Remains[]): Promise<void> {
    for (const { place, header, leftovers } of remains) {
      const segment = this.#segments[place]!;
      const { path } = segment;
      if (header === undefined) {
        await this.#fileSystem.remove(path);
        await this.#fileSystem.syncDirectory(this.#directory);
        this.#segments.splice(place, 1);
        this.#repairs.push(`removed an unused segment with a damaged header: ${path}`);
        continue;
      }
      const whole = segment.size - (segment.size % SECTOR_BYTES);
      const isUnaligned = segment.size !== whole;
      // The last sector of a shortened file stays empty. Otherwise a full file would be indistinguishable from a truncated one.
      segment.size = whole < (header.length ?? this.#segmentBytes) ? whole - SECTOR_BYTES : whole;
      if (leftovers === undefined && !isUnaligned) continue;
      const file = await this.#fileSystem.open(path, "write");
      try {
        if (isUnaligned) await file.truncate(whole);
        if (leftovers) await writeZeros(file, leftovers.from, leftovers.to);
        else await file.sync();
      } finally {
        await file.close();
      }
      this.#repairs.push(`cleared data after the end of the log in ${path} at byte ${leftovers?.from ?? whole}`);
    }
  }
}

/** @param place where the file has the batch @throws QuorateError `damaged` */
function replayBatch(
  path: string,
  place: number,
  { buffer, at, header }: { readonly buffer: Buffer; readonly at: number; readonly header: BatchHeader },
  replay: Replay,
): void {
  const start = at + HEADER_BYTES;
  try {
    readRecords(buffer, start, start + header.bodyLength, replay);
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error;
    throw errDataLoss(path, place, error.message);
  }
}

function errHeader(path: string): QuorateError {
  return errDataLoss(path, 0, "the header of a segment is damaged");
}

function errBatchHeader(path: string, at: number): QuorateError {
  return errDataLoss(path, at, "the header of a batch is damaged");
}

/** Whether nothing was ever written to the sector at `at`. One byte may differ: a bit can flip, and a header has many more. */
function isEmpty(buffer: Buffer, at: number): boolean {
  let used = 0;
  for (const byte of buffer.subarray(at, at + SECTOR_BYTES)) if (byte !== 0) used++;
  return used <= 1;
}

/** Number of sectors of a batch that never arrived. 0 if any of the others is not as it was written, because that is damage. */
function missingSectors(buffer: Buffer, from: number, { length, number }: BatchHeader): number {
  let missing = 0;
  for (let at = from; at < from + length; at += SECTOR_BYTES) {
    if (hasStamp(buffer, at, number)) continue;
    if (!isEmpty(buffer, at)) return 0;
    missing++;
  }
  return missing;
}

const ZEROS = Buffer.alloc(1 << 20);

/**
 * Reads the first `size` bytes of the file, without trailing zeros. After an empty chunk, further chunks are read into a small buffer and
 * copied only if they contain data, because allocating memory pages would take most of the time.
 */
async function readUsed(file: OpenFile, size: number): Promise<Buffer> {
  const buffer = Buffer.alloc(size);
  let spare: Buffer | undefined;
  let used = 0;
  for (let at = 0; at < size; at += ZEROS.length) {
    const place = buffer.subarray(at, at + ZEROS.length);
    const part = used === at ? place : (spare ??= Buffer.allocUnsafe(ZEROS.length)).subarray(0, place.length);
    if ((await file.read(part, at)) !== part.length) throw new Error("the file was truncated while it was read");
    if (part.compare(ZEROS, 0, part.length) === 0) continue;
    if (part !== place) part.copy(place);
    used = at + part.length;
  }
  return buffer.subarray(0, used);
}

/** The range of sectors from `from` on that contain data. undefined: all are zero. */
function nonZero(buffer: Buffer, from: number): { from: number; to: number } | undefined {
  let first = -1;
  let last = -1;
  for (let at = from; at < buffer.length; at += ZEROS.length) {
    const end = Math.min(at + ZEROS.length, buffer.length);
    if (buffer.compare(ZEROS, 0, end - at, at, end) === 0) continue;
    if (first < 0) first = at;
    last = end;
  }
  return first < 0 ? undefined : { from: first, to: last };
}

/** The state that results from all records. */
class Replay implements RecordVisitor {
  needed: Index = 0;
  hardState: HardState = { term: 0, vote: null, commit: 0 };
  marks: SnapshotMeta[] = [];
  entries: Entry[] = [];
  /** Index of the first entry in `entries`. null: unknown. */
  base: Index | null = null;
  /** Highest index since the caller last set it. */
  maxIndex: Index = 0;
  /** Index of the very first entry. null: there was none. */
  firstIndex: Index | null = null;

  hard(hard: HardState): void {
    this.hardState = hard;
  }

  entry(entry: Entry): void {
    const { index } = entry;
    this.base ??= index;
    this.firstIndex ??= index;
    if (index > this.maxIndex) this.maxIndex = index;
    const next = this.base + this.entries.length;
    if (index !== next) {
      if (index > next) throw new InvariantError(`entries ${next} to ${index - 1} are missing`);
      if (index < this.base) this.base = index;
      this.entries.length = index - this.base;
    }
    this.entries.push(entry);
  }

  mark(mark: SnapshotMark): void {
    const { meta, resets } = mark;
    if (!this.marks.some(({ id }) => id === meta.id)) this.marks.push(meta);
    if (!resets) return;
    this.entries = [];
    this.base = meta.index + 1;
  }
}
