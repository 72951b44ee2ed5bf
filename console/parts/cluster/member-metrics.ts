/** Load of a member, from its `/metrics`. Values are kept while the console is open, so that charts continue after a page change. */
import { type Sample, quantileBetween, samplesIn, sumOf } from "./samples.ts";

/** Retention of chart points. */
export const RETENTION_MS = 300_000;

export interface Point {
  /** By this page's clock. */
  readonly atMs: number;
  readonly requests: number;
  readonly writes: number;
  readonly bytes: number;
  /** Median and 99th percentile in seconds. undefined: nothing was measured. */
  readonly requestP50: number | undefined;
  readonly requestP99: number | undefined;
  readonly syncP50: number | undefined;
  readonly syncP99: number | undefined;
}

interface Scrape {
  readonly atMs: number;
  readonly samples: readonly Sample[];
}

interface Seen {
  readonly last: Scrape;
  readonly points: readonly Point[];
}

/** By address of the member. */
const seen = new Map<string, Seen>();

/**
 * Reads the metrics of a member and adds a point to its series.
 * @param at address of the member
 * @returns all points, oldest first. Empty after the first call, because rates need two
 * @throws Error if the member does not respond
 */
export async function scrapeMetrics(at: string, signal: AbortSignal): Promise<readonly Point[]> {
  const reply = await fetch(`${at}/metrics`, { signal }).catch(() => undefined);
  if (reply === undefined) throw new Error(`The member at ${new URL(at).host} is not responding.`);
  // A Worker asks for a token before it looks at the path.
  if (reply.status === 404 || reply.status === 401)
    throw new Error("This store has no metrics of its own. On Workers, the platform has them.");
  if (!reply.ok) throw new Error(`The member at ${new URL(at).host} returned no metrics (status ${reply.status}).`);
  const scrape = { samples: samplesIn(await reply.text()), atMs: performance.now() };
  const before = seen.get(at);
  const points =
    before === undefined ? [] : [...before.points, pointOf(before.last, scrape)].filter(({ atMs }) => atMs > scrape.atMs - RETENTION_MS);
  seen.set(at, { last: scrape, points });
  return points;
}

function pointOf(before: Scrape, after: Scrape): Point {
  const seconds = (after.atMs - before.atMs) / 1_000;
  const rate = (name: string): number => Math.max(0, sumOf(after.samples, name) - sumOf(before.samples, name)) / seconds;
  const within = (name: string, share: number) => quantileBetween(before.samples, after.samples, name, share);
  return {
    atMs: after.atMs,
    requests: rate("quorate_http_replies_total") + rate("grpc_server_handled_total"),
    writes: rate("etcd_server_proposals_applied_total"),
    bytes: sumOf(after.samples, "etcd_mvcc_db_total_size_in_bytes"),
    requestP50: within("quorate_http_request_duration_seconds", 0.5),
    requestP99: within("quorate_http_request_duration_seconds", 0.99),
    syncP50: within("etcd_disk_wal_fsync_duration_seconds", 0.5),
    syncP99: within("etcd_disk_wal_fsync_duration_seconds", 0.99),
  };
}
