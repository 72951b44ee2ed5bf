/** What `quorate snapshot status` and `list` print. */
import type { StoredBackup } from "../../../backup/backup-names.ts";
import type { Shown } from "../../output/printer.ts";
import type { SavedState } from "../../../snapshot/saved-state.ts";

/** The four columns of etcdctl, followed by index, term and cluster ID of the backup. Revision and keys cover all its stores. */
export function statusShown({
  header,
  keyCount,
  highestRevision: revision,
  bytes,
  namespaces,
}: Pick<SavedState, "header" | "keyCount" | "highestRevision" | "bytes" | "namespaces">): Shown {
  const { hash, index, term, clusterId } = header;
  const totalKey = [...namespaces.values()].reduce((sum, one) => sum + one.keyCount, keyCount);
  const cells = [
    hash.toString(16),
    String(revision),
    String(totalKey),
    humanBytes(bytes),
    String(index),
    String(term),
    BigInt(clusterId).toString(16),
  ];
  return {
    simple: () => `${cells.join(", ")}\n`,
    json: () => ({
      hash,
      revision,
      totalKey,
      totalSize: bytes,
      index,
      term,
      clusterId,
      ...(namespaces.size > 0 && { namespaces: namespaceTotals({ namespaces }) }),
    }),
    fields: () => [
      ["Hash", String(hash)],
      ["Revision", String(revision)],
      ["Keys", String(totalKey)],
      ["Size", String(bytes)],
      ["Index", String(index)],
      ["Term", String(term)],
      ["ClusterID", String(clusterId)],
    ],
    table: () => ({ heads: ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "INDEX", "TERM", "CLUSTER ID"], rows: [cells] }),
  };
}

/** The totals of each namespace. */
export function namespaceTotals({ namespaces }: Pick<SavedState, "namespaces">): { name: string; revision: number; totalKey: number }[] {
  return [...namespaces].map(([name, { header, keyCount }]) => ({ name, revision: header.revision, totalKey: keyCount }));
}

/** A list of scheduled backups. */
export function listShown(backups: readonly StoredBackup[]): Shown {
  const items = backups.map(({ name, timeMs, revision, bytes, cluster, series, isEncrypted }) => {
    return {
      name,
      time: new Date(timeMs).toISOString().replace(".000", ""),
      revision,
      totalSize: bytes,
      cluster,
      series,
      encrypted: isEncrypted,
    };
  });
  const rows = items.map(({ name, time, revision, totalSize }) => [name, time, String(revision), humanBytes(totalSize)]);
  return {
    simple: () => rows.map((cells) => `${cells.join(", ")}\n`).join(""),
    json: () => ({ backups: items }),
    table: () => ({ heads: ["NAME", "TIME", "REVISION", "TOTAL SIZE"], rows }),
  };
}

/** Formats a size like etcdctl: powers of 1000, with one decimal below 10. */
export function humanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(bytes) / 3));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : halfToEven(value)} ${units[power]}`;
}

/** Rounds half to even, as Go does when it prints a number without decimals: 20.5 becomes 20. */
function halfToEven(value: number): number {
  const whole = Math.floor(value);
  return value - whole === 0.5 && whole % 2 === 0 ? whole : Math.round(value);
}
