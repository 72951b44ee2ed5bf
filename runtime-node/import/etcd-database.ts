/**
 * Reads the latest value of each key from an etcd database, to write them to a running store. `quorate snapshot restore` takes the whole
 * state instead (etcd-state.ts).
 *
 * The database is read twice: first for the last version of each key, which is all that is kept in memory, then for the values.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type Content, isLive } from "../../core/store/mvcc/version.ts";
import { AuthStore } from "../../core/store/auth/auth-store.ts";
import { EtcdFile } from "./etcd-file.ts";
import { authOf } from "./etcd-state.ts";
import type { InputFile } from "./input-file.ts";
import { createdOf } from "./ordered-keys.ts";
import { LEASE_STAYS, type LeftOut, type Pair, type Source } from "./source.ts";

/** Opens an etcd database. @throws CommandError if the file is damaged or belongs to another program */
export function readEtcdDatabase(file: InputFile): Source {
  const database = new EtcdFile(file);
  /** The position of the last version of each key. */
  const last = new Map<Bytes, number>();
  // Keys deleted before a compaction leave no trace, so the revision may be higher than that of any key.
  let [revision, versions] = [Math.max(1, database.compactedRevision), 0];
  for (const kv of database.versions()) {
    revision = Math.max(revision, kv.modRevision);
    versions++;
    if (isLive(kv)) last.set(kv.key, versions);
    else last.delete(kv.key);
  }
  const leases = new Map(database.leases().map(({ id, ttlSeconds }) => [id, { id, ttlSeconds }]));
  const users = new AuthStore();
  users.load(authOf(database));
  return {
    about: `${database.hash === undefined ? "database of an etcd member (without a checksum)" : "etcd snapshot"} at revision ${revision}`,
    users,
    *entries(): Generator<Pair | LeftOut, void, void> {
      let version = 0;
      for (const kv of database.versions()) {
        if (last.get(kv.key) !== ++version) continue;
        const key = base64(kv.key);
        const lease = leases.get(kv.lease);
        yield {
          key,
          value: base64(kv.value),
          ...(lease === undefined ? {} : { lease }),
          ...createdOf(kv.key, kv.lease, kv.createRevision),
        };
        if (lease === undefined && kv.lease !== "0") yield { leftOut: LEASE_STAYS, of: key };
      }
    },
  };
}

const base64 = (content: Content): string =>
  (typeof content === "string" ? Buffer.from(content, "latin1") : Buffer.from(content)).toString("base64");
