/** Maps each sentence under a heading "Guarantees" in docs/recipes to its checks. promises.test.ts keeps this table and the pages equal. */
import type { Check } from "./checks.ts";

/** A test outside this simulation. */
interface NamedTest {
  /** From the top of the repository. */
  readonly file: string;
  /** Its title, or a part of it. */
  readonly title: string;
}

type Checker = Check | NamedTest;

/** `advice` marks a sentence that tells the reader what to do, and promises nothing. */
type Checkers = readonly [Checker, ...Checker[]] | "advice";

const tested = (file: string, title: string): NamedTest => ({ file, title });

const SCHEDULE = "core/recipes/queues/schedule.test.ts";
const TASK = "core/recipes/queues/task.test.ts";
const TOPIC = "core/recipes/queues/topic.test.ts";

export const PROMISES: Readonly<Record<string, Readonly<Record<string, Checkers>>>> = {
  "limits.md": {
    "In any period of length `per`, by the store's clock, the store grants a subject at most `limit + burst` tokens.": ["limit-per-period"],
    "Tokens refill evenly, one every `per / limit`.": ["limit-refill"],
    "After `retryAfterMs`, the same request is allowed, unless another request has taken the tokens first.": ["limit-retry-after"],
  },
  "queues.md": {
    "A message is always in exactly one state: visible, delayed, in flight, dead or acknowledged.": ["queue-one-state", "queue-no-loss"],
    "A message has at most one valid receipt, and is acknowledged at most once.": ["queue-one-receipt", "queue-one-ack"],
    "A message that is delivered again keeps its position in the queue.": ["queue-keeps-place"],
    "Only one message of a group is in flight at a time, and the group waits while that message waits for a retry.": ["queue-group-order"],
    "A message that is added again with the same idempotency key is stored only once.": ["enqueue-once"],
  },
  "push.md": {
    "Every message is pushed until it is acknowledged or becomes a dead letter, even if the cluster's leader changes.": ["push-no-loss"],
    "The messages of a group are pushed in order, one at a time.": ["push-group-order"],
    "All attempts to push a message have the same `webhook-id`, and different messages have different IDs.": ["push-stable-id"],
    "A write that acknowledges the message, with `txn.acknowledge` or `Quorate-Ack`, takes effect once per message.": ["push-effect-once"],
  },
  "subscriptions.md": {
    "Each change of the source is added to the queue exactly once, in revision order, even if the cluster's leader changes.": [
      "subscription-no-gap",
    ],
    "If changes are lost, one `reset` message takes their place.": ["subscription-no-gap"],
    "Messages about the same key, or about the same source if it is not a prefix, belong to one queue group and are delivered in order.": [
      "subscription-groups",
      "push-group-order",
    ],
  },
  "schedules.md": {
    "A scheduled run adds one message, even if several members try to send it or a response is lost.": [
      tested(SCHEDULE, "is sent once, at its time, however many members check"),
      tested(SCHEDULE, "is sent once, even if responses are lost"),
    ],
    "A run is not sent before its time by the store's clock.": [tested(SCHEDULE, "is sent once, at its time, however many members check")],
    "A late run does not shift the later runs of an interval.": [tested(SCHEDULE, "is not shifted by late checks")],
    "Saving the same schedule again does not restart its interval.": ["schedule-keeps-interval"],
  },
  "topics.md": {
    "Every subscriber receives the events in the order in which they were published.": ["topic-no-gap"],
    "A subscriber never skips an event without receiving a `reset`.": ["topic-no-gap"],
    "An event that is published again with the same idempotency key is stored only once.": [
      tested(TOPIC, "with an idempotency key happens once, whichever calls are lost"),
    ],
    "If two processes move a cursor from the same position, only one succeeds.": [
      tested(TOPIC, "only one of two processes of a consumer moves its cursor"),
    ],
  },
  "tasks.md": {
    "A worker whose lease ends while it is `running` is shown as `lost`.": [
      tested(TASK, "a worker that disappears is lost, unless it had finished"),
    ],
    "The report of a worker that has finished stays after its lease ends.": [
      tested(TASK, "a worker that disappears is lost, unless it had finished"),
    ],
    "With `ifRevision`, the specification is replaced only if nobody else has changed it.": [
      tested(TASK, "all clients see the task and its progress"),
    ],
    "If the network delays a report from the client, it does not overwrite a newer one.": [
      tested(TASK, "a report that arrives late does not undo a newer one"),
    ],
  },
  "services.md": {
    "An instance that stops sending heartbeats is removed at most one second after its TTL, or one more TTL later if the cluster's leader changes.":
      ["service-expires"],
    "Registrations do not expire while the cluster has no leader.": ["lease-needs-leader"],
    "If the store cannot answer, you get an error, never an empty list.": ["service-list-complete"],
    "A `down` event has a `cause`: `delete`, `expire`, or `changed` if the instance no longer matches your filter.": [
      "service-down-reason",
    ],
    "An instance whose health check is failing stays `critical` when it registers again with the same check.": ["health-check-kept"],
  },
};

/** Returns the sentences of the "Guarantees" sections of a Markdown page, without link targets. */
export function promisesIn(page: string): string[] {
  const sentences: string[] = [];
  let depth: number | undefined;
  for (const line of page.split("\n")) {
    const [, marks, title = ""] = /^(#+) (.*)/.exec(line) ?? [];
    if (marks !== undefined) {
      if (depth === undefined || marks.length <= depth) depth = /^guarantees\b/i.test(title) ? marks.length : undefined;
    } else if (depth !== undefined && line.trim() !== "") {
      const text = line.replace(/^\s*- /, "").replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1");
      sentences.push(...text.trim().split(/(?<=\.) +/));
    }
  }
  return sentences;
}
