/**
 * Divides the file descriptor limit among clients, peers and the member itself. Otherwise clients could take them all, and the member would
 * stop when its log needs a new file.
 */
import { readFileSync } from "node:fs";

/** For the log, snapshots, connections to other members and services, and the runtime itself. */
const RESERVED_MAX = 100;
/** Connections from other members, whose clusters are small. */
const PEERS_MAX = 256;
/** With a low limit, the member and its peers each get one in this many. */
const PART = 8;

export interface DescriptorShares {
  /** Maximum number of client connections. */
  readonly clients: number;
  /** Maximum number of connections from other members. */
  readonly peers: number;
}

/** @param descriptorsMax limit of the process; Infinity if there is none */
export function sharesOf(descriptorsMax: number): DescriptorShares {
  const peers = Math.min(PEERS_MAX, Math.floor(descriptorsMax / PART));
  const reserved = Math.min(RESERVED_MAX, Math.floor(descriptorsMax / 2));
  return { clients: Math.max(1, descriptorsMax - reserved - peers), peers };
}

/** The limit of this process (`ulimit -n`). Infinity if there is none or it is unknown. */
export function descriptorsMax(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1")) ?? [];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    return Number.POSITIVE_INFINITY; // not Linux
  }
}
