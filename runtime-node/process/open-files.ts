/**
 * Shares the file descriptors that the system allows this process among clients, other members, and the member's own files. Without a
 * share of its own, the log could not open its next file once clients had taken all descriptors, and the member would have to stop.
 */
import { readFileSync } from "node:fs";

/** For the log, snapshots, connections to other members and services, and the runtime itself. */
const OWN_MAX = 100;
/** Connections from other members, whose clusters are small. */
const PEERS_MAX = 256;
/** Small processes share what they have: this part goes to the member itself, and this part to other members. */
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
  const own = Math.min(OWN_MAX, Math.floor(descriptorsMax / 2));
  return { clients: Math.max(1, descriptorsMax - own - peers), peers };
}

/** The limit of this process (`ulimit -n`). Infinity if there is none, or if the system does not tell. */
export function descriptorsMax(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1")) ?? [];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    return Number.POSITIVE_INFINITY; // not Linux
  }
}
