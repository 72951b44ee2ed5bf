/**
 * Reads what was written to ZooKeeper after a snapshot was started, from the files `log.N` next to it. ZooKeeper takes snapshots while
 * clients write. A snapshot therefore contains some of these writes and lacks others, until the logs from its number on are replayed, as
 * ZooKeeper does when it starts.
 *
 *   "ZKLG" · version u32 · database u64
 *   transactions, each: its Adler-32 as u64 · length u32 · session u64 · u32 · zxid u64 · time u64 · type i32 · data of the operation · "B"
 *   zeros, up to the preallocated length of the file
 *
 * Source: Apache ZooKeeper, server/persistence/FileTxnLog.java, server/DataTree.java (processTxn), ZooDefs.java.
 */
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { CommandError, EXIT } from "../exit-codes.ts";
import { InputFile } from "./input-file.ts";
import { ZooKeeperReader, adler32 } from "./zookeeper-reader.ts";

/** The parts of a node that an import needs. */
export interface ZooKeeperNode {
  readonly value: Buffer;
  /** The session of an ephemeral node, or one of the values below. */
  readonly owner: bigint;
  /** Whether everyone has all permissions on it. */
  readonly isOpen: boolean;
}

/** Owners that are not sessions. For a node with a time to live, the lower bytes are the time. */
export const NO_OWNER = 0n;
export const CONTAINER = 1n << 63n;
export const TTL = 0xffn << 56n;

export interface ZooKeeperChanges {
  /** Changes to the nodes of the snapshot, by path. null: the node was deleted. A change with an owner is a complete node. */
  readonly nodes: ReadonlyMap<string, Partial<ZooKeeperNode> | null>;
  /** Sessions that have ended, and with them their nodes. */
  readonly ended: ReadonlySet<bigint>;
  /** Zxid of the last transaction. */
  readonly zxid: bigint;
}

/** "B", at the end of each transaction. */
const END_MARK = 0x42;

const TYPE = {
  create: 1,
  delete: 2,
  setData: 5,
  setAcl: 7,
  multi: 14,
  create2: 15,
  createContainer: 19,
  deleteContainer: 20,
  createTtl: 21,
  closeSession: -11,
  error: -1,
} as const;

/**
 * Reads the logs next to a snapshot.
 * @param snapshot its path
 * @returns undefined if there are no logs, or if the file was renamed
 * @throws CommandError for missing or damaged logs
 */
export function changesSince(snapshot: string): ZooKeeperChanges | undefined {
  const startZxid = /^snapshot\.([0-9a-f]+)(\.gz)?$/.exec(basename(snapshot))?.[1];
  if (startZxid === undefined) return undefined;
  const since = BigInt(`0x${startZxid}`);
  const logs = readdirSync(dirname(snapshot))
    .flatMap((name) => (/^log\.[0-9a-f]+(\.gz)?$/.test(name) ? [{ name, first: BigInt(`0x${name.split(".")[1]}`) }] : []))
    .toSorted((a, b) => (a.first < b.first ? -1 : 1));
  if (logs.length === 0) return undefined;
  const [{ first }] = logs as [(typeof logs)[0]];
  // A new leader restarts the lower half of the zxid at 1.
  if (first > since + 1n && BigInt.asUintN(32, first) !== 1n) {
    throw new CommandError(
      `the logs next to ${snapshot} start with zxid 0x${first.toString(16)}, and earlier ones are missing: import a newer snapshot`,
      EXIT.input,
    );
  }
  const changes = new Changes(since);
  for (const [at, { name }] of logs.entries()) {
    const next = logs[at + 1];
    if (next !== undefined && next.first <= since + 1n) continue; // it only has transactions that the snapshot contains
    const file = InputFile.open(join(dirname(snapshot), name));
    try {
      changes.read(file);
    } finally {
      file.close();
    }
  }
  return changes;
}

class Changes implements ZooKeeperChanges {
  readonly nodes = new Map<string, Partial<ZooKeeperNode> | null>();
  readonly ended = new Set<bigint>();
  zxid: bigint;

  constructor(since: bigint) {
    this.zxid = since;
  }

  /** @throws CommandError */
  read(file: InputFile): void {
    if (file.size === 0) return; // the server stopped before it wrote anything
    const reader = new ZooKeeperReader(file, "ZKLG");
    while (reader.at + 12 < file.size) {
      const checksum = reader.long();
      const length = reader.count();
      const begin = reader.at;
      // A transaction that was incomplete when the server stopped was never acknowledged.
      if (length === 0 || begin + length >= file.size) return;
      const transaction = reader.bytes(length + 1);
      if (transaction[length] !== END_MARK) return;
      if (adler32([transaction.subarray(0, length)]) !== checksum)
        throw file.damage(`the checksum at byte ${begin - 12} does not match the transaction after it`);
      reader.at = begin;
      const session = reader.long();
      reader.number();
      const zxid = reader.long();
      reader.long();
      if (zxid > this.zxid) {
        this.#apply(reader, reader.number(), session);
        this.zxid = zxid;
      }
      reader.at = begin + length + 1;
    }
  }

  #apply(reader: ZooKeeperReader, type: number, session: bigint): void {
    if (type === TYPE.closeSession) this.ended.add(session);
    else if (type === TYPE.multi) this.#multi(reader, session);
    else if (type === TYPE.delete || type === TYPE.deleteContainer) this.nodes.set(reader.field().toString(), null);
    else if (type === TYPE.setData) this.#change(reader.field().toString(), { value: Buffer.from(reader.field()) });
    else if (type === TYPE.setAcl) this.#change(reader.field().toString(), { isOpen: reader.isOpenList() });
    else if (type === TYPE.create || type === TYPE.create2 || type === TYPE.createContainer || type === TYPE.createTtl) {
      const [path, value, isOpen] = [reader.field().toString(), Buffer.from(reader.field()), reader.isOpenList()];
      const owner =
        type === TYPE.createContainer ? CONTAINER : type === TYPE.createTtl ? TTL : reader.bytes(1)[0] === 1 ? session : NO_OWNER;
      this.nodes.set(path, { value, isOpen, owner });
    }
  }

  /** Applies all operations of a transaction, or none if one of them failed. */
  #multi(reader: ZooKeeperReader, session: bigint): void {
    const parts = Array.from({ length: reader.count() }, () => {
      const type = reader.number();
      const length = reader.count();
      const at = reader.at;
      reader.bytes(length);
      return { type, at };
    });
    if (parts.some(({ type }) => type === TYPE.error)) return;
    for (const { type, at } of parts) {
      reader.at = at;
      this.#apply(reader, type, session);
    }
  }

  /** Applies a change, unless the node has been deleted. */
  #change(path: string, change: Partial<ZooKeeperNode>): void {
    const before = this.nodes.get(path);
    if (before !== null) this.nodes.set(path, { ...before, ...change });
  }
}
