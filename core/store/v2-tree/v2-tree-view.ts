/** Read access to the v2 tree, which is a view of the keys, and to its history. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { QuorateError } from "../../errors.ts";
import type { V2Node, V2Note } from "./v2-command.ts";
import type { V2Past } from "./v2-history.ts";
import type { LongListing, V2Listing } from "./v2-listing.ts";

/** Options of a watch on a v2 node. */
export interface V2WatchOptions {
  /** A normalised path. The node need not exist. */
  readonly path: Bytes;
  /** Include events of all nodes below the path. */
  readonly recursive: boolean;
  /** First index to receive, which may be in the future; 0 to start with the next event. */
  readonly sinceIndex: number;
  /**
   * Resumes an earlier watch at this path's event in `sinceIndex`. `past` then excludes hidden names and may exceed 1,000 events. As
   * always, it includes the removal of an ancestor directory whether or not the node existed.
   */
  readonly resumeAt?: Bytes;
  /** Close the watch after the first new event, and limit `past` to one event. */
  readonly once?: boolean;
  /**
   * Called with each new event, in order, but never during the call of `watch`.
   * @param index the revision that created the event
   * @param time timestamp of that revision in milliseconds since 1970, from which the TTL in the event counts
   */
  readonly onEvent: (note: V2Note, index: number, time: number) => void;
}

export interface V2Watch {
  /** Historical events, which precede those of `onEvent` and are read on demand; null if the watch does not start in the past. */
  readonly past: V2Past | null;
  close(): void;
}

/** The nodes of the v2 tree. */
export interface V2TreeView {
  /** Returns the node at a normalised path, or undefined. "/" always exists. */
  node(path: Bytes): V2Node | undefined;
  /** The error for a path for which `node` has returned undefined: v2KeyNotFound or v2NotDirectory, with cause and index. */
  whyMissing(path: Bytes): QuorateError;
  /**
   * Reads a node with its children, without hidden ones, whose names begin with "_".
   * @param node what `node` has just returned
   * @param recursive include everything below its children
   * @returns a listing that has to be read in slices, if there is much to read
   */
  list(node: V2Node, recursive: boolean): V2Listing | LongListing;
  /** The latest index, which is the store's revision. */
  readonly index: number;
  /** Number of open watches. */
  readonly watcherCount: number;
  /** Number of nodes removed by their TTL since the process started, including those found when it replayed the log. */
  readonly expireCount: number;
  /**
   * Delivers all events that concern `path`, from `sinceIndex` on. As in etcd, a watch that is not `once` receives the removal of its own
   * node twice, and events from the history include hidden names.
   * @throws QuorateError `eventIndexCleared` if `sinceIndex` is before the start of the history, which has 1,000 events and ends at the
   *   last compaction; `tooManyWatches`, unless it continues an earlier watch
   */
  watch(options: V2WatchOptions): V2Watch;
}
