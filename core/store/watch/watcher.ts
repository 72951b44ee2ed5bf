/**
 * The interface of a single watch for its reader. The hub never calls a slow reader repeatedly: it notifies the reader once, and the reader
 * takes events at its own pace. If it falls too far behind, it reads them from the revision log, so that it uses a limited amount of memory
 * and delays no other watcher.
 */
import type { KeyRange, KeyValue } from "../command.ts";

/** The range to watch, and the events to receive. */
export interface WatchOptions extends KeyRange {
  /** First revision to receive, which may be in the future; 0 or negative to start with the next one. */
  readonly startRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  /** Set by a reader that only reads the history, and by runners. The limit of watches neither refuses nor counts them. */
  readonly isBrief?: true;
  /** Set if the range has more keys than there are revisions to read. The first `take` then scans the revisions, and not the keys. */
  readonly isDense?: true;
  /**
   * Called when `take` has events again after it had returned undefined, or for the first time. Never called during `watch` or `take`. Not
   * called for events that already exist when the watch is opened: call `take` once at the beginning.
   */
  readonly onReady: () => void;
}

/** A change of one key. */
export interface WatchEvent {
  type: "put" | "delete";
  /**
   * For a delete, only key and modRevision are set, as in etcd. Shared between watchers, so an encoder can cache its output by identity.
   */
  kv: KeyValue;
  /** With `prevKv`: the previous version, unless it did not exist or is compacted. */
  prev: KeyValue | null;
}

/** What `take` returns. */
export type WatchTake =
  | {
      readonly kind: "events";
      /**
       * Complete revisions in ascending order. The array may be shared between watchers, so an encoder can cache its output by identity.
       * Empty if a long part of the history contained no matching events: then yield to other work and call `take` again.
       */
      readonly events: readonly WatchEvent[];
      /** All events up to this revision were returned. This can be later than the last event if history was read. */
      readonly revision: number;
      /** The next revision's events are incomplete and hold memory until they are delivered: continue this watcher before others. */
      readonly isUnfinished?: true;
      /** Number of non-matching keys scanned in the history. Only set if there were many; the reader should then yield too. */
      readonly keysSkipped?: number;
    }
  /** The next events were compacted before they were taken. The watcher is closed. */
  | { readonly kind: "compacted"; readonly compactRevision: number };

/** An open watch. */
export interface Watcher {
  /**
   * Returns the next events; undefined if there are none at the moment.
   * @param bytesMax soft limit for the size of keys and values; at least one revision is returned completely
   */
  take(bytesMax: number): WatchTake | undefined;
  /** Whether all events were taken, up to `StoreView.queuedRevision` at least. */
  isSynced(): boolean;
  /** Closes the watch. Later calls of `take` return undefined. */
  close(): void;
}
