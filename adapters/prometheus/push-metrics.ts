/** Metrics of push delivery and subscriptions, summed over the default store and all namespaces. */
import type { PushStats } from "../../core/leader/push-stats.ts";
import type { SubscriptionStats } from "../../core/leader/subscription-runner.ts";
import type { Page } from "./page.ts";
import { runningTotal } from "./running-total.ts";

/** What the runners of one store have done on this member. */
export interface StorePushStats {
  readonly push: PushStats;
  readonly subscriptions: SubscriptionStats;
}

export function addPush(page: Page, stores: () => readonly StorePushStats[]): void {
  const sum = (read: (store: StorePushStats) => number) => (): number => stores().reduce((total, store) => total + read(store), 0);
  const total = (read: (store: StorePushStats) => number): (() => number) => runningTotal(stores, read, ({ push }) => push);
  const attempts = (["delivered", "rejected", "failed"] as const).map((outcome) => ({
    outcome,
    read: total(({ push }) => push.attempts[outcome]),
  }));
  page.labelled(
    "counter",
    "quorate_push_attempts_total",
    "Attempts to push a message: delivered (2xx), rejected (another status) or failed (no response).",
    ["outcome"],
    () => attempts.map(({ outcome, read }) => [{ outcome }, read()] as const),
  );
  page.counter(
    "quorate_push_seconds_total",
    "Total duration of all attempts to push a message.",
    total(({ push }) => push.durationSeconds),
  );
  page.gauge(
    "quorate_push_in_flight",
    "Messages that are being pushed.",
    sum(({ push }) => push.inFlight),
  );
  const of =
    (name: keyof SubscriptionStats) =>
    ({ subscriptions }: StorePushStats): number =>
      subscriptions[name];
  page.gauge("quorate_subscriptions", "Subscriptions that this member runs; 0 unless it leads.", sum(of("subscriptions")));
  page.gauge("quorate_subscriptions_held", "Subscriptions that cannot add their messages.", sum(of("held")));
  page.counter("quorate_subscription_messages_total", "Messages that subscriptions have added to queues.", total(of("messages")));
  page.counter("quorate_subscription_resets_total", "Reset messages, which subscriptions add when history was lost.", total(of("resets")));
}
