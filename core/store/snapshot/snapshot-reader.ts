/** Reads and verifies snapshots. See snapshot.ts for the format. */
import { crc32 } from "../../bytes/crc32.ts";
import { MsgpackReader, errMalformed } from "../../bytes/msgpack.ts";
import { utf8Decode } from "../../bytes/utf8.ts";
import { QuorateError } from "../../errors.ts";
import { assert, verify } from "../../invariant.ts";
import { AuthStore } from "../auth/auth-store.ts";
import { type Alarm, NO_LEASE } from "../command.ts";
import { MemorySubjectTable } from "../counters/subject-table.ts";
import { namespacesHash, stateHash } from "../hash.ts";
import { LEASE_TTL_SECONDS_MAX, MemoryLeaseTable } from "../lease/lease-table.ts";
import { CompactedDeletions } from "../mvcc/compacted-deletions.ts";
import { TRUNCATED_VERSION, passCopiedVersions } from "../mvcc/copied-versions.ts";
import type { LoadedVersions } from "../mvcc/store-parts.ts";
import { UNIT_BYTES } from "../mvcc/version-block.ts";
import { VersionLoader, type VersionLoaderOptions, type VersionSink } from "../mvcc/version-loader.ts";
import { VersionRow } from "../mvcc/version-row.ts";
import { LIMIT_NAMES, type NamespaceLimits } from "../namespace-limits.ts";
import { type NamespaceRecord, registryHash } from "../namespace-registry.ts";
import { FIRST_STATE_VERSION, LATEST_STATE_VERSION } from "../state-machine-version.ts";
import { MemorySessionTable } from "../sessions.ts";
import type { SubjectSink } from "../state-storage-port.ts";
import { type Frame, FrameSplitter } from "./snapshot-frames.ts";
import { RevisionReader, readVersion } from "./snapshot-rows.ts";
import {
  ALARMS,
  ALARM_NAMES,
  AUTH,
  DELETIONS,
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
  type SnapshotHeader,
  type SnapshotState,
} from "./snapshot.ts";

/** A snapshot written by a newer release. */
export function errUnknownSnapshot(format: number): QuorateError {
  return new QuorateError("unimplemented", "unknownSnapshot", `snapshot format ${format}: written by a newer release`, { format });
}

function errUnknownVersion(rules: number): QuorateError {
  return new QuorateError("unimplemented", "unknownSnapshot", `snapshot with state-machine version ${rules}: written by a newer release`, {
    rules,
  });
}

/** Creates the version sink for a snapshot, and for each namespace in it. */
export type SinkFactory<V> = (options: VersionLoaderOptions) => VersionSink<V>;

/**
 * Reads and verifies a whole snapshot: the CRC of every frame, the item counts, the hash over all frames, and the state hash.
 * @param isLocal whether this member wrote it, so that its version hashes need not be recomputed
 * @throws QuorateError malformed, with the position; unknownSnapshot for a newer format
 */
export function readSnapshot(chunks: AsyncIterable<Uint8Array>, isLocal = false): Promise<SnapshotState> {
  return readSnapshotInto(chunks, intoMemory, isLocal);
}

const intoMemory: SinkFactory<LoadedVersions> = (options) => new VersionLoader(options);

/**
 * Like `readSnapshot`, with a custom sink for versions that may not fit into memory. They are only valid once this has returned.
 * @param sinkOf called once for each store, before its first version
 * @param subjects for those of the outermost store. Default: in memory
 */
export async function readSnapshotInto<V extends { readonly hash: number }>(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  sinkOf: SinkFactory<V>,
  isLocal = false,
  subjects?: SubjectSink,
): Promise<SnapshotState<V>> {
  const reader = new SnapshotReader(sinkOf, isLocal, subjects);
  for await (const chunk of chunks) reader.add(chunk);
  return reader.finish();
}

/** Passes a new snapshot's chunks through. With `enableVerify`, also reads them back, because the snapshot will replace the log. */
export function readable(chunks: Iterable<Uint8Array>): Iterable<Uint8Array> {
  let read = chunks;
  verify(() => (read = reading(chunks)));
  return read;
}

function* reading(chunks: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
  const reader = new SnapshotReader(intoMemory, false);
  const check = (step: () => unknown): void => {
    try {
      step();
    } catch (error) {
      assert(false, () => `a snapshot was written that cannot be read: ${String(error)}`);
    }
  };
  for (const chunk of chunks) {
    check(() => reader.add(chunk.slice()));
    yield chunk;
  }
  check(() => reader.finish());
}

const NOTHING = new Uint8Array(0);

/** The inputs of the state hash. */
export interface HashedSnapshot extends Pick<
  SnapshotState<{ readonly hash: number }>,
  "versions" | "leases" | "alarms" | "sessions" | "subjects" | "auth" | "registry"
> {
  readonly header: Pick<SnapshotHeader, "revision" | "compactedRevision" | "clockMs" | "rules">;
  /** The hash of each namespace. */
  readonly namespaces: Iterable<readonly [name: string, hash: number]>;
}

/** Computes the state hash for a snapshot's header. */
export function snapshotHash(snapshot: HashedSnapshot): number {
  const { header, versions, leases, alarms, sessions, subjects, auth, namespaces, registry } = snapshot;
  const { revision, compactedRevision, clockMs, rules } = header;
  const users = new AuthStore();
  users.load(auth);
  return stateHash({
    versions: versions.hash >>> 0,
    revision,
    compactedRevision,
    clockMs,
    leases: leases.all(),
    alarms,
    sessions,
    subjects: subjects.totals,
    auth: users.hash(),
    rules,
    namespaces: namespacesHash(namespaces),
    registry: registryHash(registry),
  });
}

/** Reads a snapshot chunk by chunk. */
class SnapshotReader<V extends { readonly hash: number }> {
  readonly #state: StateReader<V>;
  readonly #cutter = new FrameSplitter();

  constructor(sinkOf: SinkFactory<V>, isLocal: boolean, subjects: SubjectSink = new MemorySubjectTable()) {
    this.#state = new StateReader(sinkOf, isLocal, subjects);
  }

  add(chunk: Uint8Array): void {
    this.#cutter.add(chunk);
    for (let frame = this.#cutter.next(); frame !== undefined; frame = this.#cutter.next()) this.#state.frame(frame);
  }

  finish(): SnapshotState<V> {
    const { rest, position } = this.#cutter;
    if (rest > 0) throw errMalformed(`the snapshot ends in the middle of a frame, at byte ${position}`);
    return this.#state.finish();
  }
}

class StateReader<V extends { readonly hash: number }> {
  readonly #sinkOf: SinkFactory<V>;
  readonly #counts = noCounts();
  readonly #leases = new MemoryLeaseTable();
  readonly #alarms: Alarm[] = [];
  #header: SnapshotHeader | null = null;
  #versions: VersionSink<V> | null = null;
  readonly #row = new VersionRow();
  readonly #revisions = new RevisionReader();
  /** Number of keys in the first revision. */
  #firstLength = 0;
  #deletions: CompactedDeletions | undefined;
  #ended = false;
  readonly #sessions = new MemorySessionTable();
  readonly #subjects: SubjectSink;
  #auth: string | null = null;
  readonly #namespaces = new Map<string, SnapshotReader<V>>();
  readonly #registry: NamespaceRecord[] = [];
  readonly #isLocal: boolean;

  constructor(sinkOf: SinkFactory<V>, isLocal: boolean, subjects: SubjectSink) {
    this.#sinkOf = sinkOf;
    this.#subjects = subjects;
    this.#isLocal = isLocal;
  }

  frame(frame: Frame): void {
    const fault = (what: string) => errMalformed(`${what} at byte ${frame.position} of the snapshot`);
    if (this.#ended) throw fault("unexpected data after the trailer");
    const tagIndex = ORDER.indexOf(frame.tag);
    if (tagIndex < 0) throw fault(`unknown frame ${frame.tag}`);
    if ((this.#header === null) !== (frame.tag === HEADER) || tagIndex < this.#counts.tagIndex)
      throw fault(`frame ${frame.tag} is out of order`);
    this.#counts.tagIndex = tagIndex;
    const reader = new MsgpackReader(frame.tag === ROWS ? NOTHING : frame.body);
    switch (frame.tag) {
      case HEADER:
        this.#readHeader(reader);
        break;
      case LEASES:
        while (!reader.atEnd) this.#readLease(reader);
        break;
      case ALARMS:
        while (!reader.atEnd) this.#readAlarm(reader);
        break;
      case VERSIONS:
        while (!reader.atEnd) this.#readVersion(reader, fault);
        break;
      case ROWS:
        this.#readRows(frame.body, fault);
        break;
      case REVISIONS:
        while (!reader.atEnd) this.#readRevision(reader);
        break;
      case DELETIONS:
        this.#readDeletions(reader, fault);
        break;
      case SESSIONS:
        while (!reader.atEnd) this.#readSession(reader);
        break;
      case SUBJECTS:
        while (!reader.atEnd) this.#subjects.set({ key: reader.bytes(), dueMs: reader.number(), usages: reader.bytes() });
        break;
      case AUTH:
        this.#auth = utf8Decode(reader.bytes());
        break;
      case REGISTRY:
        while (!reader.atEnd) this.#readRecord(reader);
        break;
      case NAMESPACE:
        this.#readNamespace(reader);
        break;
      case TRAILER:
        this.#readTrailer(reader, fault);
        break;
    }
    if (!reader.atEnd) throw fault("unexpected data after the content of a frame");
    const crc = new Uint8Array(4);
    new DataView(crc.buffer).setUint32(0, frame.crc);
    this.#counts.frames++;
    this.#counts.hash = crc32(crc, this.#counts.hash);
  }

  #readHeader(reader: MsgpackReader): void {
    if (reader.bytes() !== MAGIC) throw errMalformed("not a snapshot: it does not begin with QSNP");
    const format = reader.number();
    if (![SNAPSHOT_FORMAT, SNAPSHOT_FORMAT_2, SNAPSHOT_FORMAT_3].includes(format)) throw errUnknownSnapshot(format);
    const position = { clusterId: reader.bytes() as string, index: reader.number(), term: reader.number() };
    const revision = reader.number();
    const compactedRevision = reader.number();
    const firstRecord = reader.number();
    this.#versions = this.#sinkOf({ revision, compactedRevision, firstRecord, leases: this.#leases });
    const [clockMs, hash] = [reader.number(), reader.number()];
    const rules = format === SNAPSHOT_FORMAT_3 ? reader.number() : FIRST_STATE_VERSION;
    if (rules > LATEST_STATE_VERSION) throw errUnknownVersion(rules);
    this.#header = { ...position, revision, compactedRevision, clockMs, rules, hash };
  }

  #readLease(reader: MsgpackReader): void {
    const id = reader.bytes();
    const ttlSeconds = reader.number();
    const remainingMs = reader.isNil() ? null : reader.number();
    const v2 = reader.nextIsBytes() ? { path: reader.bytes(), expiresAt: reader.number() } : null;
    const isImplicit = v2 === null && !reader.isNil() && reader.boolean();
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errMalformed(`lease ${id} has an invalid TTL of ${ttlSeconds} seconds`);
    if (id === NO_LEASE || !this.#leases.add({ id, ttlSeconds, remainingMs, v2, isImplicit }))
      throw errMalformed(`lease ${id} is invalid or occurs twice in the snapshot`);
    this.#counts.leases++;
  }

  #readAlarm(reader: MsgpackReader): void {
    const alarm = ALARM_NAMES[reader.number()];
    if (alarm === undefined) throw errMalformed("unknown alarm");
    this.#alarms.push({ memberId: reader.bytes(), alarm }); // same property order as in commands: stored outcomes are JSON
    this.#counts.alarms++;
  }

  #readVersion(reader: MsgpackReader, fault: (what: string) => QuorateError): void {
    readVersion(reader, this.#row);
    const wrong = this.#versions!.version(this.#row);
    if (wrong !== null) throw fault(wrong);
    this.#counts.versions++;
  }

  #readRows(body: Uint8Array, fault: (what: string) => QuorateError): void {
    const versions = this.#versions!;
    const isWhole = body.length % UNIT_BYTES === 0;
    const taken = !isWhole ? TRUNCATED_VERSION : (versions.copies?.(body, this.#isLocal) ?? passCopiedVersions(body, versions));
    if (typeof taken === "string") throw fault(taken);
    this.#counts.versions += taken;
  }

  #readRevision(reader: MsgpackReader): void {
    const { time, order, note, author } = this.#revisions.next(reader);
    this.#versions!.revision(time, order, note, author);
    if (this.#counts.revisions++ === 0) this.#firstLength = order?.length ?? 1;
  }

  #readDeletions(reader: MsgpackReader, fault: (what: string) => QuorateError): void {
    const { revision, compactedRevision } = this.#header!;
    if (this.#counts.revisions !== revision + 1 - compactedRevision) throw fault("deletions without a record of the compacted revision");
    const deletions = (this.#deletions ??= new CompactedDeletions());
    while (!reader.atEnd) {
      const position = reader.number();
      const isNext = Number.isInteger(position) && position > deletions.lastPosition && position <= this.#firstLength + deletions.length;
      if (!isNext) throw fault(`deletion with invalid position ${position}`);
      deletions.add(position, reader.bytes());
    }
  }

  #readSession(reader: MsgpackReader): void {
    const [client, sequence, usedAt, revision] = [reader.bytes() as string, reader.number(), reader.number(), reader.number()];
    this.#sessions.add({ client, sequence, usedAt, revision, outcome: reader.isNil() ? null : utf8Decode(reader.bytes()) });
  }

  #readRecord(reader: MsgpackReader): void {
    const optional = (): number | null => (reader.isNil() ? null : reader.number());
    const [name, generation, nextRevision, hadAuth] = [reader.bytes() as string, reader.number(), reader.number(), reader.boolean()];
    const sinceMs = optional();
    const limits = Object.fromEntries(LIMIT_NAMES.map((limit) => [limit, optional()])) as NamespaceLimits;
    this.#registry.push({ name, generation, sinceMs, nextRevision, hadAuth, limits });
  }

  #readNamespace(reader: MsgpackReader): void {
    const name = reader.bytes() as string;
    let within = this.#namespaces.get(name);
    if (within === undefined) this.#namespaces.set(name, (within = new SnapshotReader(this.#sinkOf, this.#isLocal)));
    within.add(reader.bytesInPlace());
  }

  #readTrailer(reader: MsgpackReader, fault: (what: string) => QuorateError): void {
    const { frames: frameCount, versions, revisions, leases, alarms, hash } = this.#counts;
    const names = ["frames", "versions", "revisions", "leases", "alarms", "hash"];
    [frameCount, versions, revisions, leases, alarms, hash].forEach((found, at) => {
      const expected = reader.number();
      if (expected !== found) throw fault(`the trailer does not match the content (${names[at]}: ${expected} instead of ${found})`);
    });
    this.#ended = true;
  }

  finish(): SnapshotState<V> {
    const header = this.#header;
    if (header === null || this.#versions === null) throw errMalformed("the snapshot is empty");
    if (!this.#ended) throw errMalformed("the snapshot ends without a trailer");
    const versions = this.#versions.finish(this.#deletions);
    const [leases, alarms, sessions, subjects, auth] = [this.#leases, this.#alarms, this.#sessions, this.#subjects, this.#auth];
    const namespaces = new Map([...this.#namespaces].map(([name, within]) => [name, within.finish()]));
    const hashes = [...namespaces].map(([name, within]) => [name, within.header.hash] as const);
    const registry = this.#registry;
    const hash = snapshotHash({ header, versions, leases, alarms, sessions, subjects, auth, namespaces: hashes, registry });
    if (hash !== header.hash) throw errMalformed(`the hash of the state is ${hash}, but the snapshot has ${header.hash}`);
    return { header, versions, leases, alarms, sessions, subjects, auth, namespaces, registry };
  }
}
