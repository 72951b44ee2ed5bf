/**
 * Listings of v2 directories. A long listing is read in slices at a pinned revision, while the store serves other requests. Nodes are
 * collected without their values, which may not fit into memory. Each value is read when it is encoded.
 */
import { EMPTY } from "../../bytes/bytes.ts";
import type { KeyValue, LeaseId } from "../command.ts";
import { rereadKey } from "../mvcc/long-range.ts";
import type { HeldRevision } from "../version-store-port.ts";
import type { V2Node } from "./v2-command.ts";
import { errV2ListingTooDeep } from "./v2-errors.ts";
import { type ListedSource, type NodeSource, fileNode, readChildren } from "./v2-nodes.ts";
import type { Lease } from "../state-storage-port.ts";
import type { Steps } from "../../flow/steps.ts";

/** Keys per slice, which takes about a millisecond, and the number of bytes that count as one more key. */
const SLICE_KEYS = 1_000;
const BYTES_PER_KEY = 1_024;
/** Memory for a node without its value. */
const NODE_BYTES = 120;
/**
 * Each directory is listed with its full path, so one key 8,000 levels deep produces 64 MB. Down to `FREE_LEVELS`, the amplification is at
 * most that factor and is not limited. The paths of deeper directories may total `DEEP_BYTES_MAX`.
 */
export const FREE_LEVELS = 32;
export const DEEP_BYTES_MAX = 64 * 1024 * 1024;

/** A node with its listed descendants. */
export interface V2Listing {
  /** The children of a directory in byte order; undefined for a file, and for a directory whose content is not shown. */
  children(node: V2Node): readonly V2Node[] | undefined;
  /** A node of the listing with its value. @throws QuorateError compacted, only after `release` */
  withValue(node: V2Node): V2Node;
}

type Children = Map<V2Node, readonly V2Node[]>;

/** Reads the children of a directory, if that is quick. @param recursive also read those of all directories below it */
export function listNodes(source: NodeSource, top: V2Node, recursive: boolean): V2Listing | LongListing {
  const children: Children = new Map();
  const reading = top.value === null ? collect(source, { top, recursive, show: (kv) => fileNode(source, kv) }, children) : undefined;
  if (reading?.next().done === false) return new LongListing(source, top, recursive);
  return { children: (node) => children.get(node), withValue: (node) => node };
}

interface ListRequest {
  readonly top: V2Node;
  readonly recursive: boolean;
  readonly show: (kv: KeyValue) => V2Node;
}

/** Yields after each slice. @throws QuorateError replyTooLarge */
function* collect(source: ListedSource, { top, recursive, show }: ListRequest, found: Children): Generator<void, void, void> {
  let spent = 0;
  const spend = (kv: KeyValue): boolean => {
    spent += 1 + (kv.key.length + kv.value.length) / BYTES_PER_KEY;
    if (spent < SLICE_KEYS) return false;
    spent = 0;
    return true;
  };
  let deepBytes = 0;
  const left = [{ directory: top, level: 0 }];
  for (let next = left.pop(); next !== undefined; next = left.pop()) {
    const { directory, level } = next;
    if (level > FREE_LEVELS && (deepBytes += directory.path.length) > DEEP_BYTES_MAX)
      throw errV2ListingTooDeep(FREE_LEVELS, DEEP_BYTES_MAX);
    const children = yield* readChildren(source, directory.path, { spend, show });
    found.set(directory, children);
    if (recursive) for (const child of children) if (child.value === null) left.push({ directory: child, level: level + 1 });
  }
}

/** A listing that is read in slices. First run `prepare` to completion, yielding between steps. */
export class LongListing implements V2Listing {
  readonly #held: HeldRevision;
  readonly #source: ListedSource;
  readonly #request: ListRequest;
  readonly #children: Children = new Map();

  constructor({ store, leases }: NodeSource, top: V2Node, recursive: boolean) {
    const held = store.hold(store.revision);
    // Leases have no history, and may expire while the listing is read.
    const expiries = new Map<LeaseId, Lease>();
    for (const lease of leases.all()) if (lease.v2 !== null) expiries.set(lease.id, lease);
    this.#held = held;
    this.#source = { store: { scan: (range, options) => held.scan(range, options) }, leases: { get: (id) => expiries.get(id) } };
    this.#request = { top, recursive, show: (kv) => ({ ...fileNode(this.#source, kv), value: EMPTY }) };
  }

  /** @throws QuorateError replyTooLarge */
  *prepare(): Steps {
    for (const _ of collect(this.#source, this.#request, this.#children)) yield SLICE_KEYS * NODE_BYTES;
  }

  children(node: V2Node): readonly V2Node[] | undefined {
    return this.#children.get(node);
  }

  withValue(node: V2Node): V2Node {
    if (node.value === null) return node;
    const { path, createdIndex, modifiedIndex, expiresAt } = node;
    return { path, value: rereadKey(this.#held, path).value, createdIndex, modifiedIndex, expiresAt };
  }

  release(): void {
    this.#held.release();
  }
}
