/** Metrics of a member's limits and queues. */
import type { QueueMeter } from "../../core/flow/queue-meter.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import type { Page } from "./page.ts";

export interface Usage {
  readonly used: number;
  /** Since the start. Missing if clients wait at this limit, or are not always refused. */
  readonly refused?: number;
}

export interface LimitSources {
  readonly scheduler: Scheduler;
  /** The limit of each resource. */
  readonly limits: Readonly<Record<string, number>>;
  /** Has the same keys as `limits`. */
  readonly usage: () => Promise<Readonly<Record<string, Usage>>>;
}

/** Adds three metrics with the same label, so that a query can divide them. */
export function addLimits(page: Page, { limits, usage }: LimitSources): void {
  page.labelled(
    "gauge",
    "quorate_limit",
    "Largest number of leases, watches, calls over HTTP/2, connections to each address, bytes in their buffers, bytes of unread replies over HTTP/2 and of incomplete requests over HTTP/1.1, bytes that long replies keep, and bytes of users and roles.",
    ["of"],
    () => Object.entries(limits).map(([of, limit]) => [{ of }, limit] as const),
  );
  const each = (field: keyof Usage) => async () =>
    Object.entries(await usage()).flatMap(([of, { [field]: value }]) => (value === undefined ? [] : [[{ of }, value] as const]));
  page.labelled("gauge", "quorate_limit_used", "How much of each quorate_limit is used, in all namespaces and APIs.", ["of"], each("used"));
  page.labelled(
    "counter",
    "quorate_limit_refused_total",
    "Leases, watches, calls, connections, incomplete requests, and additions to users and roles refused at their limit, and connections closed because the buffers were full.",
    ["of"],
    each("refused"),
  );
}

/** Adds the length and the waiting time of the queues of the scheduler, the semaphores and the memory budgets. */
export function addFlowControl(page: Page, { scheduler }: LimitSources): void {
  const add = (kind: "gauge" | "counter", name: string, help: string, read: (stats: QueueMeter) => number): void =>
    page.labelled(kind, name, help, ["queue"], () => [
      ...Object.entries(scheduler.stats()).map(([work, stats]) => [{ queue: `scheduler_${work}` }, read(stats)] as const),
      ...Object.entries(scheduler.meters).map(([queue, stats]) => [{ queue }, read(stats)] as const),
    ]);
  add("gauge", "quorate_flow_queue_length", "Tasks waiting for the event loop, a permit or memory.", ({ queued }) => queued);
  add(
    "counter",
    "quorate_flow_waits_total",
    "Tasks that have left a queue. Tasks that never waited are not counted.",
    ({ waits }) => waits,
  );
  add("counter", "quorate_flow_wait_seconds_total", "Time that tasks have spent in a queue so far.", ({ waitedMs }) => waitedMs / 1_000);
}
