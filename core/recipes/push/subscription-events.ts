/** What a subscription follows, and the messages that it adds to its queue, as JSON. Only types, so that clients can import them for free. */
import type { Instance } from "../registry/services.ts";

/** Text if the bytes are valid UTF-8, otherwise base64. */
export type EventBytes = string | { base64: string };

/** What a subscription follows. */
export type SubscriptionSource =
  | { prefix: EventBytes }
  | { topic: string }
  | { service: string }
  | { config: string }
  | { election: string }
  | { dead: string };

interface EventOf<Type extends string> {
  /** Identifies the kind of event. */
  type: Type;
  /** Name of the subscription. */
  subscription: string;
  /** Revision of the change. The changes of one transaction have the same. */
  revision: number;
  /** Set if the message would have been too large, so that its values are left out. Read them at `revision`. */
  truncated?: true;
}

/** A key was created or changed. */
export interface KeyPutEvent<Value = EventBytes> extends EventOf<"key.put"> {
  /** The key that was written. */
  key: Value;
  /** Missing only if `truncated`. */
  value?: Value;
  /** ID of the key's lease, if it has one. */
  lease?: string;
}

/** A key was deleted, or has expired. */
export interface KeyDeleteEvent<Value = EventBytes> extends EventOf<"key.delete"> {
  /** The key that was deleted. */
  key: Value;
}

/** An event was published to a topic. */
export interface TopicPublishedEvent<Value = EventBytes> extends EventOf<"topic.event"> {
  /** Name of the topic. */
  topic: string;
  /** Number of the event in its topic. */
  id: number;
  /** Missing only if `truncated`. */
  value?: Value;
}

/** An instance became usable (`passing` or `warning`), or stopped being so: it is `critical` or `draining`, has left or has expired. */
export interface ServiceEvent extends EventOf<"service.up" | "service.down"> {
  /** Name of the service. */
  service: string;
  /** If it is gone: its last state. If `truncated`: without `meta` and `tags`. */
  instance: Instance;
}

/** Values of a configuration were published or deleted together. */
export interface ConfigChangedEvent<Value = EventBytes> extends EventOf<"config.changed"> {
  /** Name of the configuration. */
  config: string;
  /** `value` is null if the key was deleted, and missing if `truncated`. */
  changes: { key: string; value?: Value | null }[];
}

/** An election has another leader or none, or its leader has proclaimed another value. */
export interface ElectionChangedEvent<Value = EventBytes> extends EventOf<"election.changed"> {
  /** Name of the election. */
  election: string;
  /** `term` is the leader's fencing token. `value` is missing only if `truncated`. */
  leader: { lease: string; term: number; value?: Value } | null;
}

/** A message has become a dead letter. It stays in its queue until it is retried or deleted. */
export interface MessageDeadEvent<Value = EventBytes> extends EventOf<"message.dead"> {
  /** Name of the queue that has the dead letter. */
  queue: string;
  /** ID of the message in that queue. */
  id: string;
  /** Number of times that it was delivered. */
  deliveries: number;
  /** Group with which it was added, or null. */
  group: string | null;
  /** Why it is no longer delivered. Missing if `truncated`. */
  reason?: string | undefined;
  /** Its last error, if it was pushed. Only a push target whose author manages `queue` receives it. */
  error?: string | undefined;
  /** Body of the message. Missing only if `truncated`. */
  value?: Value;
}

/** Changes up to `revision` may be missing. Read the source again; the messages for all later changes follow. */
export interface ResetEvent extends EventOf<"reset"> {
  /** `compacted`: the store has deleted the history before the subscription could read it. */
  reason: "compacted";
}

/** A message of a subscription to dead letters. */
export type DeadLetterEvent = MessageDeadEvent | ResetEvent;

/** A message of a subscription to any source but dead letters. */
export type SubscriptionEvent<Value = EventBytes> =
  | KeyPutEvent<Value>
  | KeyDeleteEvent<Value>
  | TopicPublishedEvent<Value>
  | ServiceEvent
  | ConfigChangedEvent<Value>
  | ElectionChangedEvent<Value>
  | ResetEvent;
