/** Refuses a transaction that would write a key twice, by the rules of etcd (`server/etcdserver/api/v3rpc/key.go`). */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { errDuplicateKey } from "../../errors.ts";
import { firstIndex } from "../../first-index.ts";
import type { KeyRange, Operation, TxnRequest } from "../command.ts";

/** @throws QuorateError duplicateKey */
export function checkDuplicates({ success, failure }: TxnRequest): void {
  // A single operation cannot write a key twice.
  for (const branch of [success, failure]) if (branch.length > 1 || branch[0]?.op === "txn") writesOf(branch);
}

/**
 * Deleted ranges, sorted and joined where they overlap, since there may be thousands. etcd does not interpret an end of one zero byte here, so a
 * delete of all keys from `key` on never conflicts with a put. Both are then executed in order.
 */
class Ranges {
  readonly all: KeyRange[] = [];

  add({ key, end }: KeyRange): void {
    if (end <= key) return;
    const { all } = this;
    const from = firstIndex(all.length, (at) => all[at]!.end < key);
    const to = firstIndex(all.length, (at) => all[at]!.key <= end);
    if (from === to) return void all.splice(from, 0, { key, end });
    const [first, last] = [all[from]!.key, all[to - 1]!.end];
    all.splice(from, to - from, { key: first < key ? first : key, end: last > end ? last : end });
  }

  has(key: Bytes): boolean {
    const { all } = this;
    const next = all.length === 0 ? undefined : all[firstIndex(all.length, (at) => all[at]!.end <= key)];
    return next !== undefined && next.key <= key;
  }
}

interface Writes {
  readonly puts: Set<Bytes>;
  /** Keys that are deleted one by one. */
  readonly deletes: Set<Bytes>;
  readonly ranges: Ranges;
}

/** Collects the keys written and the ranges deleted by a list of operations, including nested ones. @throws QuorateError duplicateKey */
function writesOf(operations: readonly Operation[]): Writes {
  const puts = new Set<Bytes>();
  const deletes = new Set<Bytes>();
  const ranges = new Ranges();
  for (const operation of operations) {
    if (operation.op !== "delete") continue;
    if (operation.end === EMPTY) deletes.add(operation.key);
    else ranges.add(operation);
  }
  const add = (key: Bytes, allowed?: ReadonlySet<Bytes>) => {
    if (puts.has(key) && !allowed?.has(key)) throw errDuplicateKey();
    if (deletes.has(key) || ranges.has(key)) throw errDuplicateKey();
    puts.add(key);
  };
  for (const operation of operations) {
    if (operation.op !== "txn") continue;
    const success = writesOf(operation.success);
    const failure = writesOf(operation.failure);
    for (const key of success.puts) add(key);
    for (const key of failure.puts) add(key, success.puts); // only one of the two branches is executed
    for (const branch of [success, failure]) {
      for (const key of branch.deletes) deletes.add(key);
      for (const range of branch.ranges.all) ranges.add(range);
    }
  }
  for (const operation of operations) if (operation.op === "put") add(operation.key);
  return { puts, deletes, ranges };
}
