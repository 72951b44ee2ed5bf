/** Converts etcd's response to `/v2/keys/?recursive=true` to Quorate's representation of v2 nodes: see docs/internals/architecture.md. */
import { createHash } from "node:crypto";
import { unsharedLeaseId } from "../../core/store/lease/shared-lease-ids.ts";
import { CommandError, EXIT } from "../exit-codes.ts";
import type { Lease, Pair } from "./source.ts";

export interface Tree {
  readonly node: unknown;
}

interface Node {
  /** The root has none. */
  readonly key?: unknown;
  readonly dir?: unknown;
  readonly value?: unknown;
  readonly nodes?: unknown;
  /** Seconds until it is deleted. */
  readonly ttl?: unknown;
}

export function isTree(found: unknown): found is Tree {
  return typeof found === "object" && found !== null && "action" in found && "node" in found;
}

/**
 * @param location for messages
 * @param parentLease the lease of the directory, which deletes everything in it
 */
export function* nodesIn(node: unknown, location: string, parentLease?: Lease): Generator<Pair, void, void> {
  const { key = "", dir = false, value = "", nodes = [], ttl } = (node ?? {}) as Node;
  const isRoot = key === "" || key === "/";
  if (typeof key !== "string" || !(isRoot || key.startsWith("/")) || typeof value !== "string" || !Array.isArray(nodes))
    throw new CommandError(`${location}: ${JSON.stringify(key)} is not a node of the v2 API`, EXIT.input);
  const lease = ttl === undefined ? parentLease : leaseOf(key, ttl, location);
  const name = dir === true ? `${key}/` : key;
  if (!isRoot) yield { key: base64(name), value: base64(value), ...(lease === undefined ? {} : { lease }) };
  for (const one of nodes) yield* nodesIn(one, location, lease);
}

/** Importing again uses the same lease. */
function leaseOf(key: string, ttl: unknown, location: string): Lease {
  const ttlSeconds = Number(ttl);
  if (!Number.isSafeInteger(ttlSeconds) || ttlSeconds < 1)
    throw new CommandError(`${location}: the ttl of ${key} is not valid`, EXIT.input);
  const id = createHash("sha256").update(key).digest().readBigUInt64BE() >> 1n;
  return { id: unsharedLeaseId(id), ttlSeconds };
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
