/** Maps each sentence under a heading "Promised" in docs/recipes to its checks. promises.test.ts keeps this table and the pages equal. */
import type { Check } from "./checks.ts";

/** `advice` marks a sentence that tells the reader what to do, and promises nothing. */
type Checkers = readonly [Check, ...Check[]] | "advice";

export const PROMISES: Readonly<Record<string, Readonly<Record<string, Checkers>>>> = {
  "limits.md": {
    "In any period of `per`, by the store's clock, a subject is allowed at most `limit + burst` actions.": ["limit-per-period"],
    "The burst refills evenly, one every `per / limit`.": ["limit-refill"],
    "After `retryAfterMs`, the same request is allowed, unless someone else was faster.": ["limit-retry-after"],
    "When many processes take from one subject at several members at once, some get 429 with the code `contended`.": ["limit-contended"],
    "Reserve in advance, or split the subject.": "advice",
  },
  "queues.md": {
    "A message is in exactly one state: visible, delayed, in flight, dead or acknowledged.": ["queue-one-state", "queue-no-loss"],
    "It is acknowledged at most once, and has at most one valid receipt.": ["queue-one-ack", "queue-one-receipt"],
    "Messages that are handed out again keep their place.": ["queue-keeps-place"],
    "With `?group=`, only one message of a group is in flight at a time, and the group waits while that message waits for a retry.": [
      "queue-group-order",
    ],
    "A message added again with the same `Idempotency-Key` is in the queue once.": ["enqueue-once"],
  },
  "push.md": {
    "Every message is pushed until it is acknowledged or dead, also across changes of the leader.": ["push-no-loss"],
    "Messages of a group are pushed in order, one at a time.": ["push-group-order"],
    "A write with the receipt as `Quorate-Ack` takes effect once for each message.": ["push-effect-once"],
  },
  "subscriptions.md": {
    "Each change of the source is added to the queue exactly once, in the order of revisions, also when the leader changes.": [
      "subscription-no-gap",
    ],
    "The queue can deliver a message twice.": "advice",
    "If changes were lost, one `reset` takes their place.": ["subscription-no-gap"],
    "The messages of one key, or of one source other than a prefix, are in one group, and so are delivered in order.": [
      "subscription-groups",
      "push-group-order",
    ],
  },
  "services.md": {
    "A dead instance disappears one second after its TTL at the latest, or one TTL later after a change of leader.": ["service-expires"],
    "Pools avoid nodes that fail before that.": ["pool-avoids-failing-node"],
    "If the store cannot answer, you get an error and never an empty list.": ["service-list-complete"],
    "Leases do not expire while there is no leader.": ["lease-needs-leader"],
    "The event `down` has a reason: `delete`, `expire`, or `changed` if the instance no longer matches your filter.": [
      "service-down-reason",
    ],
  },
};

/** Returns the sentences of the "Promised" sections of a Markdown page, without link targets. */
export function promisesIn(page: string): string[] {
  const sentences: string[] = [];
  let depth: number | undefined;
  for (const line of page.split("\n")) {
    const [, marks, title = ""] = /^(#+) (.*)/.exec(line) ?? [];
    if (marks !== undefined) {
      if (depth === undefined || marks.length <= depth) depth = /^promised\b/i.test(title) ? marks.length : undefined;
    } else if (depth !== undefined && line.trim() !== "") {
      const text = line.replace(/^\s*- /, "").replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1");
      sentences.push(...text.trim().split(/(?<=\.) +/));
    }
  }
  return sentences;
}
