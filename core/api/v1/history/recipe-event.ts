/** An event of a recipe in the timeline, and the readers that derive such events from the history. */
import type { Bytes } from "../../../bytes/bytes.ts";
import type { Host } from "../../../recipes/client-port.ts";
import type { KeyRange, RangeRequest, RangeResult } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import type { Tone } from "./cluster-event-log.ts";

export const RECIPE_EVENT_KINDS = ["lock", "election", "config", "rollout", "queue", "schedule", "service"] as const;
export type RecipeEventKind = (typeof RECIPE_EVENT_KINDS)[number];

export interface RecipeEvent {
  readonly kind: RecipeEventKind;
  /** Name of the lock, queue or other resource. */
  readonly name: string;
  /** Completes a sentence that starts with `name`. */
  readonly text: string;
  readonly tone?: Tone;
  /** ID of the instance, for an event of a service. */
  readonly instance?: string;
  /** Why that instance has failed, if it has. */
  readonly failure?: string;
  readonly revision: number;
  /** Callers that may read these keys may see the event. */
  readonly range: KeyRange;
}

/** A reader's access to the store. */
export interface HistoryView {
  readonly host: Host;
  /** @throws QuorateError compacted */
  readonly origin: StoreView["origin"];
  /** Reads in time slices, because an earlier revision can be far back among many keys. @throws QuorateError compacted */
  readonly range: (request: RangeRequest) => Promise<RangeResult>;
}

export type Emit = (event: RecipeEvent) => void;

/** Reads the changes of one kind. */
export interface RecipeEventReader {
  /** Consumes a change under the reader's prefix. @param segment the resource name, as encoded in the key */
  take(event: WatchEvent, segment: Bytes): void | Promise<void>;
  /** Called after the last change. */
  finish?(): Promise<void>;
}
