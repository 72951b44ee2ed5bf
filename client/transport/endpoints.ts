/**
 * Chooses an endpoint for each request: usually the one with the lowest latency, and occasionally another, to refresh its measurement. A
 * failed endpoint is banned with exponential backoff. If all are banned, the one whose ban expires first is used. A suspended endpoint,
 * whose failures cost a timeout, is the last choice until it responds again: see health-checks.ts.
 */
import { errBadField } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { storeUrl } from "./store-url.ts";

const FIRST_BAN_MS = 500;
const BAN_MS_MAX = 30_000;
/** Weight of the latest measurement in the moving average. */
const EWMA_WEIGHT = 0.2;
/** One in this many choices is made at random. */
const EXPLORE_EVERY = 32;
/** More than any time on the monotonic clock, which in Workers counts from 1970. */
const RANK_PENALTY = 1e13;

export interface Endpoint {
  /** Without a trailing slash. */
  readonly url: string;
  /** Moving average of the response time; 0 if the endpoint has not been used yet. */
  latencyMs: number;
  failures: number;
  /** On the monotonic clock. */
  bannedUntil: number;
  isSuspended: boolean;
  /** When the last health check began, and when one last failed, on the monotonic clock. */
  checkedAt: number;
  silentAt: number;
}

/** The addresses of one cluster. */
export interface Endpoints {
  readonly count: number;
  readonly all: readonly Endpoint[];
  /** Returns the endpoint to use next. @param not endpoints that this call has already tried, used again only if there are no others */
  choose(not?: ReadonlySet<Endpoint>): Endpoint;
  responded(endpoint: Endpoint, ms: number): void;
  failed(endpoint: Endpoint): void;
  /** Avoids an endpoint until it responds again. */
  suspend(endpoint: Endpoint): void;
}

/** @throws QuorateError `badField` */
export function endpointsOf(urls: readonly string[], host: Pick<Host, "monotonicMs" | "randomBytes">): Endpoints {
  const all = [...new Set([urls].flat().map(storeUrl))].map((url): Endpoint => ({
    url,
    latencyMs: 0,
    failures: 0,
    bannedUntil: -Infinity,
    isSuspended: false,
    checkedAt: -Infinity,
    silentAt: -Infinity,
  }));
  if (all.length === 0) throw errBadField("url", "url or endpoints must be the address of the store");
  let choices = 0;
  return {
    count: all.length,
    all,
    choose: (not) => {
      if (all.length === 1) return all[0]!;
      const now = host.monotonicMs();
      /** Usable endpoints rank below 0, followed by failed, suspended and already tried ones. */
      const rank = (one: Endpoint): number =>
        (not?.has(one) ? 4 * RANK_PENALTY : 0) +
        (one.isSuspended ? 2 * RANK_PENALTY : 0) +
        (one.bannedUntil > now ? one.bannedUntil : one.latencyMs - RANK_PENALTY);
      const best = all.reduce((found, one) => (rank(one) < rank(found) ? one : found));
      const free = all.filter((one) => rank(one) < 0);
      return free.length > 1 && ++choices % EXPLORE_EVERY === 0 ? free[host.randomBytes(1)[0]! % free.length]! : best;
    },
    responded: (endpoint, ms) => {
      endpoint.failures = 0;
      endpoint.isSuspended = false;
      endpoint.bannedUntil = -Infinity;
      endpoint.latencyMs = endpoint.latencyMs === 0 ? ms : endpoint.latencyMs * (1 - EWMA_WEIGHT) + ms * EWMA_WEIGHT;
    },
    suspend: (endpoint) => void (endpoint.isSuspended = true),
    failed: (endpoint) => {
      const ban = Math.min(FIRST_BAN_MS * 2 ** endpoint.failures++, BAN_MS_MAX);
      endpoint.bannedUntil = host.monotonicMs() + ban;
    },
  };
}
