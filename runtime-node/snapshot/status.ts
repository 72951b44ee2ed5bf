/** What `quorate snapshot status` prints: the four columns of etcdctl, followed by index, term and cluster ID of the backup. */
import type { Shown } from "../cli/output/printer.ts";
import type { SavedState } from "./saved-state.ts";

/** The status in all output formats. */
export function statusShown({ header, keyCount: totalKey, bytes }: Pick<SavedState, "header" | "keyCount" | "bytes">): Shown {
  const { hash, revision, index, term, clusterId } = header;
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
    json: () => ({ hash, revision, totalKey, totalSize: bytes, index, term, clusterId }),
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
