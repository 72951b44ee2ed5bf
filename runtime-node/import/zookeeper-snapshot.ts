/**
 * Reads the nodes of ZooKeeper as keys, from a file `version-2/snapshot.N` of its data directory and the later changes in the logs next to
 * it. Ephemeral nodes are skipped, and so is ZooKeeper's own data below /zookeeper.
 *
 *   "ZKSN" · version u32 · database u64
 *   sessions u32, each: id u64 · timeout u32
 *   lists of access u32, each: number u64 · entries u32, each: permissions u32 · scheme text · id text
 *   nodes, each: path text · data bytes · list of access u64 · 44 bytes of times and versions · owner u64 · 8 bytes more; path "/" ends them
 *   Adler-32 of all before it, as u64 · "/"; newer versions have more behind it
 *
 * Source: Apache ZooKeeper, server/persistence/FileSnap.java, server/DataTree.java, server/EphemeralType.java.
 */
import type { InputFile } from "./input-file.ts";
import type { LeftOut, Pair, Source } from "./source.ts";
import { CONTAINER, NO_OWNER, TTL, type ZooKeeperChanges, type ZooKeeperNode, changesSince } from "./zookeeper-log.ts";
import { ZooKeeperReader, adler32 } from "./zookeeper-reader.ts";

export const ZOOKEEPER_MAGIC = "ZKSN";
/** Size of times, versions and owner of a node, and the offset of the owner. */
const STAT_BYTES = 60;
const OWNER_AT = 44;
/** Number of the access list that is not in the file: everyone has all permissions. */
const OPEN_LIST = 2n ** 64n - 1n;

/** Reads a snapshot with its logs. @throws CommandError for damaged logs */
export function readZooKeeperSnapshot(file: InputFile): Source {
  const changes = changesSince(file.name);
  return {
    about:
      changes === undefined
        ? "ZooKeeper snapshot without its logs, which contain later writes"
        : `ZooKeeper snapshot with its logs, at zxid 0x${changes.zxid.toString(16)}`,
    *entries(): Generator<Pair | LeftOut, void, void> {
      for (const [path, node] of changes === undefined ? nodesIn(file) : changed(nodesIn(file), changes)) yield* entriesOf(path, node);
    },
  };
}

function* entriesOf(path: string, { value, owner, isOpen }: ZooKeeperNode): Generator<Pair | LeftOut, void, void> {
  // The root becomes a key only if it has data.
  if (/^\/zookeeper(\/|$)/.test(path) || (path === "/" && value.length === 0)) return;
  const key = Buffer.from(path).toString("base64");
  const hasTtl = (owner & TTL) === TTL;
  if (owner !== NO_OWNER && owner !== CONTAINER && !hasTtl) return yield { leftOut: "ephemeral nodes", of: key };
  yield { key, value: value.toString("base64") };
  if (hasTtl) yield { leftOut: "times to live (their nodes are kept)", of: key };
  if (!isOpen) yield { leftOut: "ACLs of nodes", of: key };
}

type Nodes = Generator<readonly [path: string, node: ZooKeeperNode], void, void>;

function* changed(nodes: Nodes, { nodes: changes, ended }: ZooKeeperChanges): Nodes {
  const met = new Set<string>();
  for (const [path, before] of nodes) {
    const change = changes.get(path);
    if (change !== undefined) met.add(path);
    const node = { ...before, ...change };
    if (change !== null && !ended.has(node.owner)) yield [path, node];
  }
  for (const [path, change] of changes) {
    if (!met.has(path) && isWhole(change) && !ended.has(change.owner)) yield [path, change];
  }
}

/** A node that was changed, but is neither in the snapshot nor created later, was deleted while the snapshot was taken. */
const isWhole = (change: Partial<ZooKeeperNode> | null): change is ZooKeeperNode => change?.owner !== undefined;

/** @throws CommandError */
function* nodesIn(file: InputFile): Nodes {
  const reader = new ZooKeeperReader(file, ZOOKEEPER_MAGIC);
  for (let left = reader.count(); left > 0; left--) reader.bytes(12);
  const open = new Set([OPEN_LIST]);
  for (let left = reader.count(); left > 0; left--) {
    const list = reader.long();
    if (reader.isOpenList()) open.add(list);
  }
  // The root has an empty path here; the path "/" marks the end.
  for (let path = reader.field().toString(); path !== "/"; path = reader.field().toString()) {
    const value = reader.field();
    const list = reader.long();
    const owner = reader.bytes(STAT_BYTES).readBigUInt64BE(OWNER_AT);
    yield [path === "" ? "/" : path, { value, owner, isOpen: open.has(list) }];
  }
  const end = reader.at;
  if (reader.long() !== adler32(file.chunks(0, end))) throw file.damage(`the checksum at byte ${end} does not match the content before it`);
}
