/** Where and how the messages of a queue are pushed. */
import { errBadField } from "../../errors.ts";
import { rateOf } from "../counters/rule.ts";
import { segmentOf } from "../names.ts";
import type { Destination } from "./outbound-port.ts";
import { withUnit } from "../durations.ts";

export const TIMEOUT_MS_MAX = 3_600_000;
export const CONCURRENCY_MAX = 1_000;
export const BACKOFF_MS_MAX = 7 * 86_400_000;
const URL_CHARS_MAX = 2_048;

/** Has exactly one of `url`, `service` and `binding`. */
export interface TargetSettings {
  /** URL to which the messages are sent. */
  readonly url?: string | undefined;
  /** Name of the registered service to which the messages are sent. */
  readonly service?: string | undefined;
  /** Name of the service binding to which the messages are sent. */
  readonly binding?: string | undefined;
  /** With `service` or `binding`. It may have a query. */
  readonly path?: string | undefined;
  /** Time after which an attempt has failed, in milliseconds. */
  readonly timeoutMs: number;
  /** Maximum number of requests at the same time. */
  readonly concurrency: number;
  /** At most `limit` requests in each period of `perMs` milliseconds. */
  readonly rate?: { readonly limit: number; readonly perMs: number } | undefined;
  /** Delay before a retry, which grows from `minMs` to `maxMs`. */
  readonly backoff: { readonly minMs: number; readonly maxMs: number };
  /** Replaces the default of the queue's `maxDeliveries`. */
  readonly maxAttempts?: number | undefined;
  /** Default: chosen by the content of each message. */
  readonly contentType?: string | undefined;
  /** `jobs`: only a reported outcome acknowledges a message. Default: any 2xx response does. */
  readonly protocol?: "jobs" | undefined;
}

/** @internal See rate-window.ts. */
export type TargetRate = NonNullable<TargetSettings["rate"]>;

/**
 * Checks settings, which may also have been written directly to their key.
 * @returns only their known fields, in a fixed order @throws QuorateError `badField`
 */
export function checkedSettings(settings: TargetSettings): TargetSettings {
  const { url, service, binding, path, timeoutMs, concurrency, rate, backoff, contentType } = settings;
  checkAddress(settings);
  if (!isBetween(timeoutMs, 1, TIMEOUT_MS_MAX)) throw errBadField("timeout", "timeout: must be from 1ms to 1h");
  if (!isBetween(concurrency, 1, CONCURRENCY_MAX)) throw errBadField("concurrency", `concurrency: must be from 1 to ${CONCURRENCY_MAX}`);
  if (!isBetween(backoff?.minMs, 1, BACKOFF_MS_MAX)) throw errBadField("backoff.min", "backoff.min: must be from 1ms to 7d");
  if (!isBetween(backoff.maxMs, backoff.minMs, BACKOFF_MS_MAX))
    throw errBadField("backoff.max", "backoff.max: must be from backoff.min to 7d");
  if (contentType !== undefined && !matches(contentType, /^[\x20-\x7e]{1,200}$/))
    throw errBadField("contentType", "contentType: must have 1 to 200 printable ASCII characters");
  const checked = rate === undefined ? undefined : rateOf({ limit: rate?.limit, per: withUnit(rate?.perMs) });
  return {
    url,
    service,
    binding,
    path,
    timeoutMs,
    concurrency,
    rate: checked && { limit: checked.limit, perMs: checked.perMs },
    backoff: { minMs: backoff.minMs, maxMs: backoff.maxMs },
    maxAttempts: checkMaxAttempts(settings.maxAttempts),
    contentType,
    protocol: settings.protocol === "jobs" ? "jobs" : undefined,
  };
}

/** Validates a limit of attempts. @throws QuorateError `badField` */
export function checkMaxAttempts(limit: number | undefined): number | undefined {
  if (limit === undefined || isBetween(limit, 1, Number.MAX_SAFE_INTEGER)) return limit;
  throw errBadField("maxAttempts", "maxAttempts: must be a whole number of at least 1, because the first attempt counts");
}

function checkAddress({ url, service, binding, path }: TargetSettings): void {
  if ([url, service, binding].filter((one) => one !== undefined).length !== 1)
    throw errBadField("url", "url: set exactly one of url, service and binding");
  if (service !== undefined) segmentOf(service, "service");
  if (binding !== undefined && !matches(binding, /^[\w$-]{1,256}$/)) throw errBadField("binding", "binding: must be the name of a binding");
  if (path !== undefined && url !== undefined) throw errBadField("path", "path: is only for a service or a binding; make it part of url");
  if (path !== undefined && !(matches(path, /^\//) && path.length <= URL_CHARS_MAX))
    throw errBadField("path", `path: must begin with a slash, and have at most ${URL_CHARS_MAX} characters`);
  if (url === undefined) return;
  const parsed = typeof url === "string" && url.length <= URL_CHARS_MAX && URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.protocol !== "http:" && parsed?.protocol !== "https:")
    throw errBadField("url", `url: must be an http or https URL of at most ${URL_CHARS_MAX} characters`);
  if (parsed.username !== "" || parsed.password !== "")
    throw errBadField("url", "url: must not contain credentials, because readers of the queue see it; use headers instead");
}

const isBetween = (value: number, min: number, max: number): boolean => Number.isInteger(value) && value >= min && value <= max;
const matches = (value: unknown, pattern: RegExp): boolean => typeof value === "string" && pattern.test(value);

/** Where all requests go. undefined for a service, which has another destination for each instance. */
export function fixedDestination({ url, binding, path = "/" }: TargetSettings): Destination | undefined {
  if (url !== undefined) return { url: new URL(url) };
  return binding === undefined ? undefined : { url: new URL(`https://binding${path}`), binding };
}
