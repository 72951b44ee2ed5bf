/** What the store says about a message, in a list or a lookup. */
import type { Bytes } from "../../bytes/bytes.ts";

/** A reason why a message is not being delivered. */
export interface MessageWait {
  /**
   * `delay` or `retry`: its own time has not come. `group`: another message of its group comes first. `condition`: that of the queue is not
   * met. `paused`, `stopped`, `unavailable`, `rate` and `concurrency` concern the push target. `consumer`: nothing holds it back.
   */
  reason: "delay" | "retry" | "group" | "condition" | "paused" | "stopped" | "unavailable" | "rate" | "concurrency" | "consumer";
  /** What the message waits for, in words. */
  text: string;
  /** The earliest end of this wait, in ms since 1970. */
  untilMs?: number | undefined;
  /** For `group`: ID of the message that blocks the group. */
  behind?: string | undefined;
}

export interface Peeked {
  /** ID of the message. */
  id: string;
  /** Content of the message. */
  body: Bytes;
  /** Number of deliveries so far. */
  deliveries: number;
  /** Priority with which the message was added. */
  priority: number;
  /** For a dead letter: why it is no longer delivered. */
  reason?: string | undefined;
  /** For a pushed message that has failed: its last error. Only for those who manage the queue. */
  error?: string | undefined;
}

/** A message that was added with a delay, or waits for a retry. */
export interface DelayedMessage extends Omit<Peeked, "reason"> {
  /** When it becomes visible, in ms since 1970. */
  dueAtMs: number;
}

/** A message that is in its queue. */
export interface MessageStatus extends Peeked {
  /** `retrying`: it has failed, and waits for its next delivery. A `visible` one can still wait for its group or its queue. */
  state: "visible" | "delayed" | "retrying" | "inFlight" | "dead";
  /** Why it is not being delivered. Empty if it is in flight or dead. */
  waits: MessageWait[];
  /** Group with which the message was added. */
  group?: string | undefined;
  /** When it was added, in ms since 1970. */
  addedAtMs?: number | undefined;
  /** When it last failed, in ms since 1970, if that is still known. */
  failedAtMs?: number | undefined;
  /** If it is delayed or retrying: when it becomes visible, in ms since 1970. */
  dueAtMs?: number | undefined;
  /** If it is in flight: the name that its consumer has given itself. */
  consumer?: string | undefined;
  /** If it is in flight: when it is delivered again, in ms since 1970. */
  until?: number | undefined;
}

/** An ID that is not in the queue. */
export interface AbsentMessage {
  /** The ID that was looked up. */
  id: string;
  /**
   * `finished`: its push target has accepted it. `gone`: it was in the queue, and has finished or was removed. `unknown`: the queue never had
   * it. `absent`: one of these, but the history that would tell is compacted.
   */
  state: "finished" | "gone" | "unknown" | "absent";
  /** When it finished, in ms since 1970. */
  finishedAtMs?: number | undefined;
}
