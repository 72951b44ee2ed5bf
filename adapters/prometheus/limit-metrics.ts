/** Metrics of a member's limits and queues. */
import type { Page } from "./page.ts";

export interface Usage {
  readonly used: number;
  /** Since the start. Missing if clients wait at this limit, or are not always refused. */
  readonly refused?: number;
}

export interface LimitSources {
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
