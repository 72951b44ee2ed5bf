/**
 * For each invariant of the store, a bug that violates it. An invariant that no bug can violate checks nothing, and one that reports the
 * wrong fault misleads debugging.
 */
import type { Edit } from "../../release/mutation/mutant.ts";

/** A bug, and what has to be reported. */
export interface BrokenRule extends Edit {
  /** A part of the message of the invariant. */
  readonly says: string;
  /** Turns off the expensive checks, which would report the bug earlier. */
  readonly quick?: true;
}

const TREE = "core/store/mvcc/counted-tree.ts";
const BLOCKS = "core/store/mvcc/version-blocks.ts";
const VERSIONS = "core/store/mvcc/memory-version-store.ts";
const COMPACTOR = "core/store/mvcc/compactor.ts";
const COUNTS = "core/store/mvcc/past-counts.ts";
const LOADER = "core/store/mvcc/version-loader.ts";
const LOG = "core/store/mvcc/log-segment.ts";
const TXN = "core/store/mvcc/transaction.ts";
const LONG = "core/store/mvcc/long-range.ts";
const KEYS = "core/store/lease/leased-keys.ts";
const LEASES = "core/store/lease/lease-table.ts";
const HUB = "core/store/watch/watch-hub.ts";
const GROUP = "core/store/watch/watch-group.ts";
const USERS = "core/store/auth/auth-store.ts";
const PERMISSIONS = "core/store/auth/permissions.ts";
const V2 = "core/store/v2-tree/v2-tree.ts";
const V2_WATCHES = "core/store/v2-tree/v2-tree-reader.ts";
const SNAPSHOTS = "core/store/snapshot/state-snapshots.ts";
const MACHINE = "core/store/state-machine.ts";

export const BROKEN_RULES: readonly BrokenRule[] = [
  // ---- index
  {
    says: "is set at the position of another key",
    file: VERSIONS,
    find: "find(key);\n    if (old === undefined ||",
    replace: "get(key);\n    if (old === undefined ||",
  },
  { says: "a leaf counts", file: TREE, find: "leaf.counted += change;", replace: "leaf.counted += 2 * change;" },
  { says: "that counts fewer", file: TREE, find: "counts[slot]! -= replaced;", replace: "counts[slot]! -= 2 * replaced;", quick: true },
  {
    says: "cannot remove a key that is not",
    file: COMPACTOR,
    find: "newest = tree.find(lastKey",
    replace: "newest = tree.get(lastKey",
  },
  { says: "is loaded out of order", file: LOADER, find: "newest: this.#newest,", replace: "newest: this.#newest.toReversed()," },
  { says: "continues after keys were added", file: LONG, find: "bytesMax) break;", replace: "bytesMax) yield slice.splice(0);" },
  // ---- versions
  { says: "was written at", file: VERSIONS, find: "value, open, open, 1", replace: "value, open + 1, open, 1" },
  { says: "a key is deleted twice", file: TREE, find: "if (!isFull && !this.#isCounted(entry)) continue;", replace: "" },
  {
    says: "follows one of revision",
    file: VERSIONS,
    find: "const previous = old === undefined ? NO_REF : again ? blocks.previous(old) : old;",
    replace: "const previous = old ?? NO_REF;",
  },
  {
    says: "is read after it was freed",
    file: COMPACTOR,
    find: "costOfBytes(blocks.keyBytes(ref))",
    replace: "costOfBytes(blocks.key(ref).length)",
  },
  { says: "with a key of another length", file: BLOCKS, find: "= this.#keyLength(of);", replace: "= this.#keyLength(of) + 1;" },
  { says: "but versions up to", file: BLOCKS, find: "newest.end + size <=", replace: "newest.end <=" },
  { says: "is freed with", file: BLOCKS, find: "if (block.used > 0 ||", replace: "if (block.used > 100 ||" },
  {
    says: "is removed twice",
    file: COMPACTOR,
    find: "ref = this.#dead.pop()!",
    replace: "ref = this.#dead.at(-1)!",
    quick: true,
  },
  { says: "bytes of versions", file: BLOCKS, find: "    block.used -= size;", replace: "    block.used -= size + 8;", quick: true },
  { says: "were not found in block", file: BLOCKS, find: "block.used += size;", replace: "block.used += size + 8;", quick: true },
  {
    says: "writes of a revision have",
    file: VERSIONS,
    find: "this.#pendingRefs.push(ref) - 1]",
    replace: "this.#pendingRefs.push(ref)]",
  },
  {
    says: "refs cannot address a block",
    file: "core/store/mvcc/version-block.ts",
    find: "BLOCK_BYTES_MAX = 1 << (POSITION_BITS + UNIT_BITS);",
    replace: "BLOCK_BYTES_MAX = 2 << (POSITION_BITS + UNIT_BITS);",
  },
  {
    says: "a read finds something else",
    file: "core/store/mvcc/version-block.ts",
    find: "words[word + 9] = valueLength;",
    replace: "words[word + 9] = valueLength >>> 1;",
  },
  {
    says: "is removed, but others refer to it",
    file: BLOCKS,
    find: "if (next !== NO_REF) this.#setPrevious(next, to);",
    replace: "",
  },
  { says: "while a response still needs it", file: BLOCKS, find: "block.isRetained = true;", replace: "" },
  {
    says: "has changed while it moved",
    file: BLOCKS,
    find: "source.bytes.subarray(at, at + size), (to",
    replace: "source.bytes.subarray(at, at + size - 8), (to",
  },
  // ---- history
  {
    says: "finds a version of revision",
    file: "core/store/mvcc/key-histories.ts",
    find: "found = next === NO_REF ? newest : this.#blocks.previous(next)",
    replace: "found = newest",
  },
  {
    says: "bytes are unreachable",
    file: VERSIONS,
    find: "else if (wasLive) this.#pendingFreed += bytes;",
    replace: "else if (wasLive) this.#pendingFreed += 9 * bytes;",
    quick: true,
  },
  {
    says: "is compacted with revision",
    file: COMPACTOR,
    find: "refs = refsOf(log.entry(revision))",
    replace: "refs = refsOf(log.entry(Math.min(revision + 1, to)))",
  },
  { says: "would never be freed", file: VERSIONS, find: "this.#compactor.step(Infinity, ", replace: "this.#compactor.step(1, " },
  {
    says: "the history has a version of revision",
    file: "core/store/mvcc/frozen-versions.ts",
    find: "refsOf(log.entry(at))) {",
    replace: "refsOf(log.entry(Math.max(at - 1, log.first)))) {",
  },
  {
    says: "is read after it was released",
    file: SNAPSHOTS,
    find: "frozen.push(versions, subjects);",
    replace: "frozen.push(versions, subjects);\n    versions.release();",
  },
  { says: "seem to be by", file: "core/store/mvcc/authors.ts", find: "this.#end = end;", replace: "this.#end = end - 1;" },
  {
    says: "a revision counts as sorted",
    file: VERSIONS,
    find: "    this.#pendingSorted = false;\n    const again",
    replace: "    const again",
  },
  {
    says: "with a history up to",
    file: LOADER,
    find: "    return {\n      revision,",
    replace: "    return {\n      revision: revision + 1,",
  },
  { says: "that has moved", file: COMPACTOR, find: "moved(revision, from, to)", replace: "moved(revision, to, to)" },
  { says: "are counted", file: LOG, find: "this.#freedTotal += freedBytes;", replace: "this.#freedTotal += freedBytes + 1;" },
  {
    says: "although a reader could still reach it",
    file: VERSIONS,
    find: "this.#unreachable += log.freedBetween(",
    replace: "this.#unreachable += 0 * log.freedBetween(",
  },
  { says: "are remembered", file: VERSIONS, find: "result.count - result.kvs.length", replace: "result.count" },
  {
    says: "the value of",
    file: "core/store/mvcc/logged-note.ts",
    find: "valuesOf(note, refs, blocks);\n    return {",
    replace: "valuesOf(note, refs.slice(1), blocks);\n    return {",
  },
  {
    says: "the value before that of",
    file: "core/store/mvcc/logged-note.ts",
    find: "valuesOf(note, refs, blocks);\n    return {",
    replace: "[valuesOf(note, refs, blocks)[0], undefined];\n    return {",
  },

  {
    says: "is stored differently than the snapshot has it",
    file: BLOCKS,
    find: "valueEnd, block.view, at + length)",
    replace: "valueEnd)",
  },

  // ---- requests
  { says: "a read of a range from", file: VERSIONS, find: "cursor.key >= to) break;", replace: "cursor.key > to) break;" },
  { says: "a long read has found", file: COUNTS, find: "total += count;", replace: "total = count;" },
  {
    says: "are remembered",
    file: COUNTS,
    find: "count = present - this.#changeSince(past, range, revision, pending, budget);",
    replace: "count = present;",
  },
  {
    says: "out of order",
    file: "core/store/mvcc/range-request.ts",
    find: "return { reverse: descending, wanted",
    replace: "return { reverse: !descending, wanted",
  },
  { says: "elements were sorted", file: "core/store/mvcc/sliced-sort.ts", find: "right.subarray(b);", replace: "right.subarray(b + 1);" },
  { says: "of a sorted list", file: "core/store/mvcc/sliced-sort.ts", find: "left[a]!) < 0 ?", replace: "left[a]!) > 0 ?" },
  {
    says: "a long read lacks",
    file: LONG,
    find: "left -= slice.length;\n      yield show",
    replace: "left -= slice.length / 2; yield show",
  },
  {
    says: "a long read begins while writes are pending",
    file: TXN,
    find: "return runRange(operation, run);",
    replace: 'return { op: "range", ...new LongRange(context.store, operation) };',
  },
  { says: "keys were deleted, but", file: TXN, find: "store.keep(request, atOnce)", replace: "[...store.keep(request)].slice(1)" },
  {
    says: "nested transactions were executed",
    file: TXN,
    find: "{ ...runPlan(plan.nested[at++]!, run)",
    replace: "{ ...runPlan(plan.nested[0]!, run)",
  },
  {
    says: "a state that it does not begin with",
    file: TXN,
    find: "{ ...runPlan(plan.nested[at++]!, run)",
    replace: "{ ...runPlan((checkState(plan.nested[at++]!, run.context), planTxn(operation, store)), run)",
  },

  // ---- leases and sessions
  {
    says: "keys are attached to leases, but",
    file: TXN,
    find: "const old = store.get(key);\n  const value = request",
    replace: "const old = store.get(key, store.revision);\n  const value = request",
  },
  {
    says: "is forgotten at once",
    file: "core/store/sessions.ts",
    find: "usedAt >= now - SESSION_IDLE_MS_MAX) break;",
    replace: "usedAt > now) break;",
  },
  {
    says: "is deleted with lease",
    file: KEYS,
    find: "if (old !== undefined && old.lease !== lease) this.#detach(old.lease, key);",
    replace: "",
    quick: true,
  },
  { says: "whose id stands for none", file: LEASES, find: "if (id === NO_LEASE) throw errLeaseNotFound();", replace: "" },
  {
    says: "which no snapshot may have",
    file: LEASES,
    find: "if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errLeaseTtlTooLarge();",
    replace: "",
  },
  { says: "is not where its neighbours have it", file: "core/store/sessions.ts", find: "node.older = this.#newest;", replace: "" },
  {
    says: "the results of all sessions have",
    file: "core/store/sessions.ts",
    find: "this.#newest = node;\n    this.#chars +=",
    replace: "this.#newest = node;\n    this.#chars = 0 *",
    quick: true,
  },
  {
    says: "would get another result",
    file: "core/store/sessions.ts",
    find: "? { result: outcome.result }",
    replace: '? { result: { ...outcome.result, op: "done" } }',
  },

  // ---- users
  { says: "are not merged with those before", file: PERMISSIONS, find: "end >= next;", replace: "end > next;" },
  {
    says: "contrary to the roles",
    file: PERMISSIONS,
    find: "[at]!.key <= key);",
    replace: "[at]!.key < key);",
  },
  {
    says: "is not saved",
    file: MACHINE,
    find: "this.auth.apply(command.change);\n        this.state.savedAuth = undefined;",
    replace: "this.auth.apply(command.change);",
  },
  {
    says: "have changed",
    file: USERS,
    find: "this.#permissions.forget(change.name);",
    replace: ";",
  },
  {
    says: "without a permission check",
    file: "core/store/auth/touched-keys.ts",
    find: "end: prefixEnd(operation.prefix) }, operation);",
    replace: "end: EMPTY }, operation);",
  },
  {
    says: "has no revision",
    file: USERS,
    find: "roles: [...user.roles, role].toSorted() });\n    return true;",
    replace: "roles: [...user.roles, role].toSorted() });\n    return false;",
  },

  // ---- watches
  {
    says: "a watch gets",
    file: "core/store/watch/long-revision.ts",
    find: "? this.#parts.length :",
    replace: "? this.#parts.length - 1 :",
  },
  {
    says: "but a watch would receive",
    file: VERSIONS,
    find: "length: refs.length,\n      isSorted",
    replace: "length: refs.length - 1, isSorted",
  },
  {
    says: "is queued for others",
    file: "core/store/watch/interval-tree.ts",
    find: "if (key === null || node.to === null || node.to > key) into",
    replace: "into",
  },
  {
    says: "continues with",
    file: GROUP,
    find: "if (batches[middle]!.revision < revision)",
    replace: "if (batches[middle]!.revision <= revision)",
  },
  {
    says: "and continues after that",
    file: HUB,
    find: "watcher.next = revision + 1;\n    return",
    replace: "watcher.next = revision;\n    return",
  },
  {
    says: "was not notified of its events",
    file: HUB,
    find: "|| watcher.isDue) continue;",
    replace: "|| watcher.isDue || watcher.at > 0) continue;",
  },
  {
    says: "are not notified of that key",
    file: "core/store/watch/range-index.ts",
    find: "if (length > key.length) break;",
    replace: "if (length >= key.length) break;",
  },
  { says: "by more watchers than there are", file: "core/store/watch/long-revision.ts", find: "    this.#readers++;\n", replace: "" },
  {
    says: "all queues together have",
    file: GROUP,
    find: "this.#tally.queuedEvents += events;",
    replace: "this.#tally.queuedEvents += events / 2;",
    quick: true,
  },
  {
    says: "gets nothing, although",
    file: GROUP,
    find: "queue === null || watcher.next > this.#lastRevision",
    replace: "queue === null || watcher.next >= this.#lastRevision",
  },
  {
    says: "was committed after",
    file: MACHINE,
    find: "this.state.hub.committed(record);",
    replace: "if (record.note === null) this.state.hub.committed(record);",
  },
  {
    says: "begins with",
    file: VERSIONS,
    find: "revision = Math.max(from, log.first);",
    replace: "revision = Math.max(from + 1, log.first);",
  },
  {
    says: "the history from",
    file: HUB,
    find: ".map((record) => new",
    replace: ".filter(({ revision: at }) => at % 7 !== 0)\n      .map((record) => new",
  },
  { says: "the next flush passes it over", file: HUB, find: "this.#dirty.push(group);", replace: "" },
  { says: "another watcher is at index", file: GROUP, find: "last.at = watcher.at;", replace: "", quick: true },
  {
    says: "prefixes have length",
    file: "core/store/watch/range-index.ts",
    find: "this.#countPrefix(range.key.length, -1);",
    replace: "for (let twice = 2; twice > 0; twice--) this.#countPrefix(range.key.length, -1);",
    quick: true,
  },
  {
    says: "is inserted twice",
    file: "core/store/watch/range-index.ts",
    find: "this.#others.delete(range.key, endOf(range));\n      this.#others.insert",
    replace: "this.#others.insert",
  },

  // ---- what is stored
  {
    says: "no member could read a transaction",
    file: "core/store/command-codec.ts",
    find: "const DEPTH_MAX = 128;",
    replace: "const DEPTH_MAX = 0;",
  },
  {
    says: "no member could read a command",
    file: "core/store/author.ts",
    find: "AUTHOR_BYTES_MAX = 1_024;",
    replace: "AUTHOR_BYTES_MAX = 2;",
  },
  { says: "cannot be stored", file: "core/store/command-codec.ts", find: '  "hashVerify",\n', replace: "" },
  {
    says: "reads differently from the log",
    file: "core/store/command-codec.ts",
    find: "const REFRESH = 4;",
    replace: "const REFRESH = 2;",
  },
  {
    says: "reads differently from a snapshot",
    file: "core/store/note-codec.ts",
    find: "writer.number(node.createdIndex);",
    replace: "writer.number(node.modifiedIndex);",
  },
  {
    says: "a snapshot has",
    file: "core/store/snapshot/snapshot-writer.ts",
    find: "let revision = versions.firstRecord;",
    replace: "let revision = versions.firstRecord + 1;",
  },
  {
    says: "leases",
    file: "core/store/snapshot/snapshot-writer.ts",
    find: "for (const lease of leases) {",
    replace: "for (const lease of leases.slice(1)) {",
  },
  {
    says: "of a snapshot is out of order",
    file: "core/store/snapshot/snapshot-writer.ts",
    find: "yield endFrame(AUTH, frame, counts);",
    replace: "yield endFrame(LEASES, frame, counts);",
  },
  {
    says: "that cannot be read",
    file: "core/store/snapshot/snapshot-writer.ts",
    find: "frame.number(lease.v2.expiresAt);",
    replace: "frame.number(lease.v2.expiresAt + 1);",
  },
  {
    says: "is out of order in a snapshot",
    file: SNAPSHOTS,
    find: "sessions: [...state.sessions.rows()],",
    replace: "sessions: [...state.sessions.rows()].toReversed(),",
  },
  { says: "does not consist of pages", file: "core/store/snapshot/snapshot-seal.ts", find: "PAGE_BYTES - over)", replace: "PAGE_BYTES)" },
  { says: "gives a state with hash", file: SNAPSHOTS, find: "state.sessions.adopt(read.sessions);", replace: "" },

  // ---- v2
  {
    says: "is listed twice",
    file: "core/store/v2-tree/v2-nodes.ts",
    find: "    if (files[at]?.path === directory.path) at++;\n",
    replace: "",
  },
  {
    says: "but the store is at",
    file: V2,
    find: "const index = context.store.openRevision;\n  const expiresAt",
    replace: "const index = context.store.revision;\n  const expiresAt",
  },
  {
    says: "a read finds another value or TTL",
    file: V2,
    find: "{ path, expiresAt }).id",
    replace: "{ path, expiresAt: expiresAt + 1 }).id",
  },
  { says: "a read finds other indexes", file: V2, find: "if (wanted.old !== null) deleteKey(path, context);", replace: "" },
  {
    says: "the listing of",
    file: "core/store/v2-tree/v2-nodes.ts",
    find: "next: prefixEnd(kv.key.slice(0, slash + 1) as Bytes),",
    replace: "next: kv.key.slice(0, slash) as Bytes,",
  },
  {
    says: "v2 watches are notified of revision",
    file: MACHINE,
    find: "this.v2.committed(record);",
    replace: "if (record.puts > 0) this.v2.committed(record);",
  },
  { says: "there is a list of watches", file: V2_WATCHES, find: "if (watches?.size === 0) this.#watches.delete(range);", replace: "" },
  { says: "is listed at", file: V2_WATCHES, find: "    watches?.delete(watch);\n", replace: "" },
  { says: "v2 watches, but", file: V2_WATCHES, find: "this.#watchCount--;", replace: "" },

  // ---- all of it
  {
    says: "the time of the store went back",
    file: MACHINE,
    find: "this.state.clockMs = Math.max(this.state.clockMs, command.time);",
    replace: "this.state.clockMs = command.time;",
  },
  {
    says: "the state-machine version fell",
    file: MACHINE,
    find: "this.state.setVersion(Math.max(before, command.rules));",
    replace: "this.state.setVersion(command.rules);",
  },
  {
    says: "was refused, but has changed the state",
    file: MACHINE,
    find: "this.leaseTable.grant(command.id,",
    replace: 'this.state.alarms.set("activate", { memberId: command.id, alarm: "nospace" });\n        this.leaseTable.grant(command.id,',
  },
  {
    says: "but deletes",
    file: V2,
    find: "end: prefixEnd(prefix) }, (key)",
    replace: 'end: "\\0" as Bytes }, (key)',
  },
  { says: "that may be corrupt", file: "core/store/alarms.ts", find: 'if (this.has("corrupt")) throw errCorrupt();', replace: "" },
  { says: "is raised twice", file: "core/store/alarms.ts", find: "if (raised === undefined) this.#raised =", replace: "this.#raised =" },
  {
    says: "but no earlier one",
    file: VERSIONS,
    find: "blocks.isLive(old) ? blocks.read(old, kv.key)",
    replace: "old < 0 ? blocks.read(old, kv.key)",
  },
  { says: "has a note about", file: V2, find: "{ action, path: node.path,", replace: '{ action, path: "/nowhere" as Bytes,' },
];
