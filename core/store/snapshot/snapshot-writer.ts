/** Writes snapshots, in steps of a few milliseconds. See snapshot.ts for the format. */
import { EMPTY, ascii, copyOf, fromUint8Array } from "../../bytes/bytes.ts";
import { crc32 } from "../../bytes/crc32.ts";
import { MsgpackWriter } from "../../bytes/msgpack.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { assert, verify } from "../../invariant.ts";
import { type AuthState, authChunks } from "../auth/auth-state.ts";
import type { KeyValue } from "../command.ts";
import { hashInSlices } from "../hash.ts";
import type { Deletion } from "../mvcc/compacted-deletions.ts";
import { IS_LITTLE_ENDIAN } from "../mvcc/copied-versions.ts";
import type { FrozenRecord, SnapshotVersions } from "../mvcc/frozen-versions.ts";
import { KeySlices } from "../mvcc/read-budget.ts";
import { sortKeysOf } from "../mvcc/sliced-sort.ts";
import type { VersionCopier } from "../mvcc/version-copier.ts";
import type { VersionStream } from "../mvcc/version-stream.ts";
import { LIMIT_NAMES } from "../namespace-limits.ts";
import type { NamespaceRecord } from "../namespace-registry.ts";
import { writeNote } from "../note-codec.ts";
import { numberOf } from "../numbered-names.ts";
import { PackedCopies } from "../packed-copies.ts";
import { type PackedVersion, writeLease, writeNumbers, writePacked } from "../packed-version.ts";
import { COMPACTED_DELETE_STATE_VERSION, FIRST_STATE_VERSION } from "../state-machine-version.ts";
import {
  ALARMS,
  ALARM_NAMES,
  AUTH,
  DELETIONS,
  FRAME_BYTES_MAX,
  FRAME_HEAD_BYTES,
  HEADER,
  LEASES,
  MAGIC,
  NAMESPACE,
  ORDER,
  REGISTRY,
  REVISIONS,
  ROWS,
  SESSIONS,
  SNAPSHOT_FORMAT,
  SNAPSHOT_FORMAT_2,
  SNAPSHOT_FORMAT_3,
  SUBJECTS,
  TRAILER,
  VERSIONS,
  noCounts,
  type Counts,
  SNAPSHOT_CHUNK_BYTES,
  type SnapshotContent,
} from "./snapshot.ts";
import type { SessionRow, Lease, SubjectList } from "../state-storage-port.ts";

/** Size at which a frame is completed, in bytes. A single large value can exceed it. */
const FRAME_BYTES = 128 * 1024;
/** Maximum number of revisions in a frame. */
const FRAME_REVISIONS = 10_000;
/** Number of changed keys in the history that are read in one step. */
const STEP_KEYS = 5_000;
/** Number of positions of keys in a revision that are written in one step. */
const STEP_POSITIONS = 20_000;
/** Revisions per step. A frame has thousands, and each takes several microseconds in unoptimised code. */
const STEP_REVISIONS = 500;
/** Leases per step. A frame can have 20,000. */
const STEP_LEASES = 2_000;
/** An empty chunk, at which the consumer yields before further slow work. */
const YIELD_POINT = new Uint8Array(0);

/**
 * Encodes a snapshot lazily.
 * @param withCopies write raw copies of versions: larger, but faster to load. Requires state-machine version 5
 * @returns chunks of up to 256 KiB. An empty chunk is a yield point
 */
export function* writeSnapshot(source: SnapshotContent, withCopies = false): Generator<Uint8Array, void, void> {
  const counts = noCounts();
  // Combine small frames: each chunk costs its transport a record or a message.
  let gathered: Uint8Array[] = [];
  let bytes = 0;
  for (const frame of frames(source, withCopies, counts)) {
    if (frame === YIELD_POINT) {
      yield YIELD_POINT;
      continue;
    }
    if (bytes + frame.length > SNAPSHOT_CHUNK_BYTES && bytes > 0) {
      yield joined(gathered, bytes);
      [gathered, bytes] = [[], 0];
    }
    if (frame.length > SNAPSHOT_CHUNK_BYTES) {
      for (let at = 0; at < frame.length; at += SNAPSHOT_CHUNK_BYTES) yield frame.subarray(at, at + SNAPSHOT_CHUNK_BYTES);
    } else {
      gathered.push(frame);
      bytes += frame.length;
    }
  }
  if (bytes > 0) yield joined(gathered, bytes);
}

function joined(parts: readonly Uint8Array[], bytes: number): Uint8Array {
  if (parts.length === 1) return parts[0]!;
  const out = new Uint8Array(bytes);
  let at = 0;
  for (const part of parts) {
    out.set(part, at);
    at += part.length;
  }
  return out;
}

function* frames(source: SnapshotContent, withCopies: boolean, counts: Counts): Generator<Uint8Array, void, void> {
  const stateHash = yield* withYieldPoints(hashInSlices(source.hash));
  const header = startFrame();
  header.bytes(MAGIC);
  header.number(formatFor(source));
  header.bytes(ascii(source.position.clusterId));
  header.number(source.position.index);
  header.number(source.position.term);
  header.number(source.versions.revision);
  header.number(source.versions.compactedRevision);
  header.number(source.versions.firstRecord);
  header.number(source.clockMs);
  header.number(stateHash);
  if (source.rules !== FIRST_STATE_VERSION) header.number(source.rules);
  yield endFrame(HEADER, header, counts);
  yield* leaseFrames(source.leases, counts);
  const alarms = startFrame();
  for (const { memberId, alarm } of source.alarms) {
    alarms.number(numberOf(ALARM_NAMES, alarm));
    alarms.bytes(ascii(memberId));
    counts.alarms++;
  }
  yield endFrame(ALARMS, alarms, counts);
  const { versions: all } = source;
  const copies = withCopies && IS_LITTLE_ENDIAN;
  if ("packed" in all) yield* (copies ? packedCopyFrames : packedFrames)(all.packed, counts);
  else if (copies && all.copier !== undefined) yield* copyFrames(all.copier(), counts);
  else yield* versionFrames(all, counts);
  yield* revisionFrames(source.versions, counts);
  const deletions = source.rules >= COMPACTED_DELETE_STATE_VERSION ? all.deletions?.() : undefined;
  if (deletions !== undefined) yield* deletionFrames(deletions, counts);
  yield* sessionFrames(source.sessions, counts);
  yield* subjectFrames(source.subjects, counts);
  if (source.auth !== null) yield* authFrame(source.auth, counts);
  yield* registryFrames(source.registry ?? [], counts);
  for (const [name, state] of source.namespaces) {
    for (const chunk of writeSnapshot(state, withCopies)) {
      if (chunk === YIELD_POINT) {
        yield YIELD_POINT;
        continue;
      }
      const part = startFrame();
      part.bytes(ascii(name));
      part.bytes(fromUint8Array(chunk));
      yield endFrame(NAMESPACE, part, counts);
    }
  }
  const trailer = startFrame();
  const { versions, revisions, leases, alarms: alarmCount, frames: frameCount, hash } = counts;
  const history = source.versions.revision + 1 - source.versions.firstRecord;
  assert(revisions === history, () => `a snapshot has ${revisions} of ${history} revisions`);
  assert(leases === source.leases.length, () => `a snapshot has ${leases} of ${source.leases.length} leases`);
  for (const number of [frameCount, versions, revisions, leases, alarmCount, hash]) trailer.number(number);
  yield endFrame(TRAILER, trailer, counts);
}

/** The oldest format that supports everything in the state. */
function formatFor({ rules, sessions, auth }: SnapshotContent): number {
  if (rules !== FIRST_STATE_VERSION) return SNAPSHOT_FORMAT_3;
  return sessions.length > 0 || auth !== null ? SNAPSHOT_FORMAT_2 : SNAPSHOT_FORMAT;
}

function startFrame(): MsgpackWriter {
  const writer = new MsgpackWriter(FRAME_BYTES + 4096);
  writer.gap(FRAME_HEAD_BYTES);
  return writer;
}

const endFrame = (tag: number, writer: MsgpackWriter, counts: Counts): Uint8Array => sealed(tag, writer.finish(), counts);

/** Like `endFrame`, but the writer is reused. The result has its own buffer, which the consumer can free immediately. */
function takeFrame(tag: number, writer: MsgpackWriter, counts: Counts): Uint8Array {
  const frame = writer.toArray();
  writer.truncate(FRAME_HEAD_BYTES);
  return sealed(tag, frame, counts);
}

/** Completes the head of a frame. */
function sealed(tag: number, frame: Uint8Array, counts: Counts): Uint8Array {
  const body = frame.subarray(FRAME_HEAD_BYTES);
  const tagIndex = ORDER.indexOf(tag);
  // A reader would reject the whole snapshot, possibly after the log has been truncated.
  assert(tagIndex >= counts.tagIndex, () => `frame ${tag} of a snapshot is out of order`);
  assert(body.length <= FRAME_BYTES_MAX, () => `frame ${tag} of a snapshot has ${body.length} bytes`);
  counts.tagIndex = tagIndex;
  const view = new DataView(frame.buffer, frame.byteOffset);
  const crc = crc32(body, crc32(Uint8Array.of(tag)));
  view.setUint8(0, tag);
  view.setUint32(1, body.length);
  view.setUint32(5, crc);
  counts.frames++;
  counts.hash = crc32(frame.subarray(5, 9), counts.hash);
  return frame;
}

function* leaseFrames(leases: readonly Lease[], counts: Counts): Generator<Uint8Array, void, void> {
  let frame = startFrame();
  for (const lease of leases) {
    frame.bytes(ascii(lease.id));
    frame.number(lease.ttlSeconds);
    if (lease.remainingMs === null) frame.nil();
    else frame.number(lease.remainingMs);
    if (lease.isImplicit === true) frame.boolean(true);
    else if (lease.v2 === null) frame.nil();
    else {
      frame.bytes(lease.v2.path);
      frame.number(lease.v2.expiresAt);
    }
    if (++counts.leases % STEP_LEASES === 0) yield YIELD_POINT;
    if (frame.length >= FRAME_BYTES) {
      yield endFrame(LEASES, frame, counts);
      frame = startFrame();
    }
  }
  yield endFrame(LEASES, frame, counts);
}

/** At least one frame: an empty one says that there were no deletions. */
function* deletionFrames(deletions: Iterable<Deletion>, counts: Counts): Generator<Uint8Array, void, void> {
  const frame = startFrame();
  const slices = new KeySlices(STEP_KEYS);
  for (const [position, key] of deletions) {
    if (frame.length >= FRAME_BYTES) yield takeFrame(DELETIONS, frame, counts);
    if (slices.endsWith(key.length)) yield YIELD_POINT;
    frame.number(position);
    frame.bytes(key);
  }
  yield takeFrame(DELETIONS, frame, counts);
}

function* sessionFrames(sessions: readonly SessionRow[], counts: Counts): Generator<Uint8Array, void, void> {
  for (let at = 0; at < sessions.length;) {
    const frame = startFrame();
    for (; at < sessions.length && frame.length < FRAME_BYTES; at++) {
      const { client, sequence, usedAt, revision, outcome } = sessions[at]!;
      // Sessions expire in this order.
      assert(at === 0 || sessions[at - 1]!.usedAt <= usedAt, () => `session ${client} is out of order in a snapshot`);
      frame.bytes(ascii(client));
      frame.number(sequence);
      frame.number(usedAt);
      frame.number(revision);
      if (outcome === null) frame.nil();
      else frame.bytes(utf8Encode(outcome));
    }
    yield endFrame(SESSIONS, frame, counts);
  }
}

function* subjectFrames(subjects: SubjectList, counts: Counts): Generator<Uint8Array, void, void> {
  if (subjects.totals.size === 0) return;
  const frame = startFrame();
  for (const { key, dueMs, usages } of subjects.rows()) {
    if (frame.length >= FRAME_BYTES) yield takeFrame(SUBJECTS, frame, counts);
    frame.bytes(key);
    frame.number(dueMs);
    frame.bytes(usages);
  }
  yield takeFrame(SUBJECTS, frame, counts);
}

function* registryFrames(records: readonly NamespaceRecord[], counts: Counts): Generator<Uint8Array, void, void> {
  for (let at = 0; at < records.length;) {
    const frame = startFrame();
    for (; at < records.length && frame.length < FRAME_BYTES; at++) {
      const { name, generation, nextRevision, hadAuth, sinceMs, limits } = records[at]!;
      frame.bytes(ascii(name));
      frame.number(generation);
      frame.number(nextRevision);
      frame.boolean(hadAuth);
      for (const value of [sinceMs, ...LIMIT_NAMES.map((limit) => limits[limit])]) {
        if (value === null) frame.nil();
        else frame.number(value);
      }
    }
    yield endFrame(REGISTRY, frame, counts);
  }
}

function* authFrame(auth: AuthState, counts: Counts): Generator<Uint8Array, void, void> {
  const parts: DataView[] = [];
  for (const text of authChunks(auth)) {
    if (parts.length > 0) yield YIELD_POINT;
    const { buffer, byteOffset, length } = copyOf(utf8Encode(text));
    parts.push(new DataView(buffer, byteOffset, length));
  }
  const frame = startFrame();
  frame.bytesHead(parts.reduce((bytes, { byteLength }) => bytes + byteLength, 0));
  for (const [at, part] of parts.entries()) {
    if (at > 0) yield YIELD_POINT;
    frame.copy(part, 0, part.byteLength);
  }
  yield endFrame(AUTH, frame, counts);
}

function* versionFrames(versions: SnapshotVersions, counts: Counts): Generator<Uint8Array, void, void> {
  let next = EMPTY;
  let after = -1;
  for (let more = true; more;) {
    const frame = startFrame();
    let last: KeyValue | null = null;
    more = false;
    // The store may change at each `yield`, which invalidates the iterator. Every frame therefore starts a new one.
    for (const kv of versions.versionsFrom(next, after)) {
      if (frame.length >= FRAME_BYTES) {
        more = true;
        break;
      }
      const again = last !== null ? last.key === kv.key : after >= 0 && kv.key === next;
      const previous: Pick<KeyValue, "key" | "modRevision"> = last ?? { key: next, modRevision: after };
      const isNext = again ? kv.modRevision > previous.modRevision : kv.key > previous.key;
      assert(isNext, () => `version ${kv.modRevision} of a key follows version ${previous.modRevision} in a snapshot`);
      writeVersion(frame, kv, again);
      last = kv;
      counts.versions++;
    }
    if (last !== null) {
      next = last.key;
      after = last.modRevision;
      yield endFrame(VERSIONS, frame, counts);
      yield YIELD_POINT;
    }
  }
}

function* copyFrames(copier: VersionCopier, counts: Counts): Generator<Uint8Array, void, void> {
  const frame = startFrame();
  while (!copier.isDone) {
    counts.versions += copier.step(frame, FRAME_BYTES);
    const isComplete = frame.length >= FRAME_BYTES || (copier.isDone && frame.length > FRAME_HEAD_BYTES);
    yield isComplete ? takeFrame(ROWS, frame, counts) : YIELD_POINT;
  }
}

/** @param again whether the previous version has the same key */
function writeVersion(frame: MsgpackWriter, kv: KeyValue, again: boolean): void {
  if (again) frame.nil();
  else frame.bytes(kv.key);
  writeNumbers(frame, kv);
  if (kv.version === 0) return;
  frame.bytes(kv.value);
  if (kv.contentType !== undefined) frame.array(2);
  writeLease(frame, kv.lease);
  if (kv.contentType !== undefined) frame.bytes(kv.contentType);
}

function* packedFrames(versions: Iterable<PackedVersion>, counts: Counts): Generator<Uint8Array, void, void> {
  const frame = startFrame();
  for (const version of versions) {
    if (frame.length >= FRAME_BYTES) {
      yield takeFrame(VERSIONS, frame, counts);
      yield YIELD_POINT;
    }
    writePacked(frame, version);
    counts.versions++;
  }
  if (frame.length === FRAME_HEAD_BYTES) return;
  yield takeFrame(VERSIONS, frame, counts);
  yield YIELD_POINT;
}

function* packedCopyFrames(versions: Iterable<PackedVersion>, counts: Counts): Generator<Uint8Array, void, void> {
  const frame = startFrame();
  const copies = new PackedCopies(FRAME_BYTES);
  const take = (): Uint8Array => {
    copies.moveTo(frame);
    return takeFrame(ROWS, frame, counts);
  };
  for (const version of versions) {
    copies.add(version);
    counts.versions++;
    if (FRAME_HEAD_BYTES + copies.length >= FRAME_BYTES) yield take();
  }
  if (copies.length > 0) yield take();
}

/** The positions of the changed keys in the order of their names; null if that is the order in which they were written. */
function* orderOf(record: FrozenRecord, slices: KeySlices): Generator<Uint8Array, ArrayLike<number> | null, void> {
  // Most revisions, including the largest deletions, are already sorted, and then no key has to be buffered.
  for (let at = 0, last = EMPTY; at < record.length; at++) {
    const key = record.key(at);
    if (slices.endsWith(key.length)) yield YIELD_POINT;
    if (key <= last) return (yield* withYieldPoints(sortKeysOf(record, slices))).order;
    last = key;
  }
  return null;
}

/** Runs sliced work, emitting a yield point after each slice. */
function* withYieldPoints<T>(slices: Generator<undefined, T, void>): Generator<Uint8Array, T, void> {
  for (let step = slices.next(); ; step = slices.next()) {
    if (step.done === true) return step.value;
    yield YIELD_POINT;
  }
}

function* revisionFrames(versions: SnapshotVersions | VersionStream, counts: Counts): Generator<Uint8Array, void, void> {
  let time = 0;
  let author = EMPTY;
  const slices = new KeySlices(STEP_KEYS);
  const frame = startFrame();
  for (let revision = versions.firstRecord; revision <= versions.revision;) {
    for (let left = FRAME_REVISIONS; left > 0 && revision <= versions.revision && frame.length < FRAME_BYTES; left--) {
      if (counts.revisions % STEP_REVISIONS === STEP_REVISIONS - 1) yield YIELD_POINT;
      const record = versions.record(revision);
      verify(() => {
        const isRetained = record.length > 0 || revision <= versions.compactedRevision;
        assert(isRetained, () => `the history of a snapshot has no changes of revision ${revision}`);
      });
      revision++;
      counts.revisions++;
      if (record.author !== author) frame.bytes((author = record.author));
      const plain = record.length === 1 && record.note === null;
      if (!plain) frame.nil();
      frame.number(record.time - time);
      time = record.time;
      if (plain) continue;
      const order = "order" in record ? record.order : record.length === 1 ? null : yield* orderOf(record, slices);
      const { length } = order ?? record;
      frame.array(length);
      for (let at = 0; at < length; at++) {
        if (at % STEP_POSITIONS === STEP_POSITIONS - 1) yield YIELD_POINT;
        frame.number(order?.[at] ?? at);
      }
      if (record.note === null) frame.nil();
      else writeNote(frame, record.note);
    }
    yield takeFrame(REVISIONS, frame, counts);
  }
}
