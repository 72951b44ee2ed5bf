/**
 * Writes the state as an etcd database, so that etcd's tools can verify it and restore it into etcd 3.4 to 3.7. All revisions have the
 * bytes that etcd would have written, and therefore the same hash.
 *
 * State that etcd lacks goes into a bucket that it ignores (extension-bucket.ts). Only content types, and v2's timestamps and event
 * records, are omitted. Password hashes are written as stored. etcd can only verify hashes imported from etcd; other passwords must be
 * reset there, but still work here.
 */
import { type Bytes, ascii, fromUint8Array } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { Role, User } from "../../store/auth/auth-state.ts";
import type { FrozenVersions } from "../../store/mvcc/frozen-versions.ts";
import { KeySlices } from "../../store/mvcc/read-budget.ts";
import { sortInSlices, sortPositions } from "../../store/mvcc/sliced-sort.ts";
import { writeSnapshot } from "../../store/snapshot/snapshot-writer.ts";
import type { SnapshotSource } from "../../store/snapshot/snapshot.ts";
import { isLive } from "../../store/mvcc/version.ts";
import type { HistoryVersion } from "../../store/mvcc/version-in-block.ts";
import { protobufEncoder } from "../v3/codec/protobuf-codec.ts";
import { BucketBuilder, type BoltElement, PageCounter, PageWriter, type Pages, endDatabase, inParts } from "./bolt-writer.ts";
import { STORED_LEASE, STORED_ROLE, STORED_USER, type StoredLease, type StoredRole, type StoredUser } from "./etcd-schema.ts";
import { EXTENSION_BUCKET, extensionStateOf } from "./extension-bucket.ts";
import { RevisionName, VersionMessage } from "./stored-version.ts";
import type { Lease } from "../../store/state-storage-port.ts";

/** An empty chunk marks a yield point. */
const YIELD_POINT = new Uint8Array(0);
/** Bytes encoded per time slice. */
const SLICE_BYTES = 1024 * 1024;
/** Fixed cost of an element, added to the size of its value. */
const ELEMENT_COST = 2_000;
/** Versions skipped per time slice. */
const SLICE_KEYS = 5_000;
/** Permissions encoded per time slice. */
const SLICE_PERMISSIONS = 1_000;

const PERMISSION_TYPES = ["read", "write", "readwrite"];

const encodeLease = protobufEncoder(STORED_LEASE);
const encodeUser = protobufEncoder(STORED_USER);
const encodeRole = protobufEncoder(STORED_ROLE);

/** `undefined` marks a yield point. */
type Elements = Iterable<BoltElement | undefined>;

/** Encodes a database lazily. @returns its chunks; an empty chunk marks a yield point */
export function* writeEtcdSnapshot(source: SnapshotSource): Generator<Uint8Array, void, void> {
  const leases = leasesOf(source.leases);
  const counter = new PageCounter();
  const root = yield* writeBuckets(bucketsOf(source, leases), counter, () => []);
  const writer = new PageWriter(counter.next, root);
  yield* writeBuckets(bucketsOf(source, leases), writer, () => writer.take());
  yield* writer.finish();
}

/**
 * Writes all buckets.
 * @param takeChunks returns the completed chunks
 * @returns number of the root page
 */
function* writeBuckets(
  buckets: Record<string, Elements>,
  pages: Pages,
  takeChunks: () => Iterable<Uint8Array>,
): Generator<Uint8Array, number, void> {
  const roots = new Map<string, number>();
  for (const [name, elements] of Object.entries(buckets)) {
    const bucket = new BucketBuilder(pages);
    let cost = 0;
    for (const element of elements) {
      if (element !== undefined) {
        bucket.add(element);
        cost += element.value.length + ELEMENT_COST;
        if (cost < SLICE_BYTES) continue;
      }
      cost = 0;
      yield* takeChunks();
      yield YIELD_POINT;
    }
    roots.set(name, bucket.finish());
  }
  return endDatabase(pages, roots);
}

/** All buckets in the order of their names. etcd expects the empty ones too. */
function bucketsOf(source: SnapshotSource, leases: Elements): Record<string, Elements> {
  const { enabled = false, revision = 1, users = [], roles = [] } = source.auth ?? {};
  const extension = extensionStateOf(source);
  return {
    alarm: [],
    auth: [
      { key: ascii("authEnabled"), value: ascii(enabled ? "\x01" : "\0") },
      { key: ascii("authRevision"), value: uint64(revision) },
    ],
    authRoles: byName(roles, partsOfRole),
    authUsers: byName(users, (user) => [encodeUser(userOf(user))]),
    cluster: [],
    key: versionsOf(source.versions),
    lease: leases,
    members: [],
    members_removed: [],
    meta: compactionsOf(source.versions.compactedRevision),
    ...(extension === null ? {} : { [EXTENSION_BUCKET]: chunksOf(extension) }),
  };
}

interface VersionElement {
  readonly key: RevisionName;
  readonly value: VersionMessage;
}

/** All versions as etcd stores them in its `key` bucket. @param filter selects the versions to include */
export function* versionsOf(
  versions: FrozenVersions,
  filter: (version: HistoryVersion) => boolean = () => true,
): Generator<VersionElement | undefined> {
  let [main, sub] = [0, 0];
  const skipped = new KeySlices(SLICE_KEYS);
  for (const kv of versions.history()) {
    if (kv === undefined) {
      yield undefined;
      continue;
    }
    sub = kv.modRevision === main ? sub + 1 : 0;
    main = kv.modRevision;
    if (filter(kv)) yield { key: new RevisionName(main, sub, !isLive(kv)), value: new VersionMessage(kv) };
    else if (skipped.endsWith(kv.keyEnd - kv.keyAt)) yield undefined;
  }
}

/** Sorts the leases once for both passes. */
function leasesOf(leases: readonly Lease[]): Elements {
  let order: Uint32Array | undefined;
  return {
    *[Symbol.iterator]() {
      order ??= yield* sortPositions(leases.length, (a, b) => byStoredId(leases[a]!, leases[b]!));
      for (const at of order) yield { key: uint64(leases[at]!.id), value: encodeLease(leaseOf(leases[at]!)) };
    },
  };
}

/**
 * Compares IDs by their eight stored bytes, so negative IDs sort last. Works on the decimal text, because sort keys for a million leases
 * would survive long enough to cause long GC pauses.
 */
function byStoredId({ id: a }: Lease, { id: b }: Lease): number {
  const isNegative = a[0] === "-";
  if (isNegative !== (b[0] === "-")) return isNegative ? 1 : -1;
  const byDigits = a.length - b.length || (a < b ? -1 : 1);
  return isNegative ? -byDigits : byDigits;
}

function* chunksOf(extension: SnapshotSource): Generator<BoltElement | undefined> {
  let count = 0;
  for (const chunk of writeSnapshot(extension))
    yield chunk.length === 0 ? undefined : { key: uint64(count++), value: fromUint8Array(chunk) };
}

/** Sorted by the UTF-8 bytes of the names, which differs from JavaScript's string order. */
function* byName<T extends User | Role>(all: readonly T[], encode: (one: T) => Iterable<Bytes>): Generator<BoltElement | undefined> {
  const named = all.map((one) => ({ key: utf8Encode(one.name), one }));
  for (const { key, one } of yield* sortInSlices(named, (a, b) => (a.key < b.key ? -1 : 1))) {
    const parts: Bytes[] = [];
    for (const part of encode(one)) if (parts.push(part) > 1) yield undefined;
    yield { key, value: inParts(parts) };
  }
}

/** Concatenated protobuf messages decode as one, so a role's permissions can be encoded in batches. */
function* partsOfRole({ name, permissions }: Role): Generator<Bytes, void, void> {
  const slices = new KeySlices(SLICE_PERMISSIONS);
  let from = 0;
  const partUntil = (end: number): Bytes => encodeRole(roleOf({ name: from === 0 ? name : "", permissions: permissions.slice(from, end) }));
  for (const [at, { key, end }] of permissions.entries()) {
    if (!slices.endsWith(key.length + end.length)) continue;
    yield partUntil(at + 1);
    from = at + 1;
  }
  yield partUntil(permissions.length);
}

const userOf = ({ name, hash, roles }: User): StoredUser => ({
  name,
  password: hash ?? "",
  roles,
  options: hash === null ? { noPassword: true } : null,
});

const roleOf = ({ name, permissions }: Role): StoredRole => ({
  name,
  permissions: permissions.map(({ type, key, end }) => ({ permType: PERMISSION_TYPES.indexOf(type), key, rangeEnd: end })),
});

function leaseOf({ id, ttlSeconds, remainingMs }: Lease): StoredLease {
  const remainingSeconds = remainingMs === null ? 0 : Math.max(1, Math.ceil(remainingMs / 1000));
  return { id, ttlSeconds, remainingSeconds: remainingSeconds < ttlSeconds ? remainingSeconds : 0 };
}

/** Without these markers, etcd would return an empty result instead of an error for a compacted revision. */
function compactionsOf(revision: number): BoltElement[] {
  if (revision < 1) return [];
  const value = new RevisionName(revision, 0);
  return ["finishedCompactRev", "scheduledCompactRev"].map((name) => ({ key: ascii(name), value }));
}

/** The low 32 bits of a number, big-endian. */
const word = (value: number): string => String.fromCharCode((value >>> 24) & 255, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);

const scratch = new Uint8Array(8);
const scratchView = new DataView(scratch.buffer);

/** A number as eight bytes, big-endian. @param value IDs are passed as decimal strings */
function uint64(value: number | string): Bytes {
  if (typeof value === "number") return (word(Math.floor(value / 2 ** 32)) + word(value)) as Bytes;
  scratchView.setBigInt64(0, BigInt(value));
  return fromUint8Array(scratch);
}
