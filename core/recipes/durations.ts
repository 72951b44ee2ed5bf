/**
 * The duration syntax of flags, settings, the HTTP API and the client. It is that of Go (https://pkg.go.dev/time#ParseDuration), which etcd
 * uses, without signs, and with days, spaces and capital letters.
 */
import { errBadField } from "../errors.ts";

/** Text with a unit, such as `"250ms"`, `"15s"`, `"1m30s"`, `"1.5h"` or `"2d"`. Only zero needs none. */
export type Duration = string | 0;

/** Both letters for micro are in use: the sign U+00B5 and the Greek letter U+03BC. */
const UNIT_MS = { ns: 1e-6, us: 1e-3, µs: 1e-3, μs: 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
type Unit = keyof typeof UNIT_MS;

const TERM = /(\d+(?:\.\d*)?|\.\d+)\s*([nuµμm]?s|[mhd])\s*/gy;
/** Full-width forms of ASCII, which East Asian keyboards produce. */
const FULL_WIDTH = /[\uff01-\uff5e]/g;
/** Bounds the work for text from a request. */
const LENGTH_MAX = 256;

/** @internal Replaces full-width characters. Normalising the whole text would also turn `10²` into `102`. */
export const withoutFullWidth = (text: string): string => text.replace(FULL_WIDTH, (letter) => letter.normalize("NFKC"));

/**
 * Parses text such as `300ms`, `1.5h`, `1d 12h` or `5 M`.
 * @param defaultUnit of a number that has none. Without it, only zero needs no unit.
 * @returns milliseconds, not rounded; undefined if the text is not a duration
 */
export function parseDuration(text: string, defaultUnit?: Unit): number | undefined {
  const trimmed = text.trim();
  if (trimmed === "" || trimmed.length > LENGTH_MAX) return undefined;
  const plain = withoutFullWidth(trimmed).toLowerCase();
  if (plain === "0") return 0;
  if (defaultUnit !== undefined && /^\d+(\.\d+)?$/.test(plain)) return Number(plain) * UNIT_MS[defaultUnit];
  let ms = 0;
  let parsed = 0;
  // `matchAll` would copy the expression, in each take of a rate limit. The last `exec` resets its position.
  for (let term; (term = TERM.exec(plain));) {
    ms += Number(term[1]) * UNIT_MS[term[2] as Unit];
    parsed += term[0].length;
  }
  return parsed === plain.length ? ms : undefined;
}

/**
 * Converts a duration to whole milliseconds.
 * @param field name for errors
 * @throws QuorateError `badField`
 */
export function milliseconds(duration: Duration, field: string): number {
  const text = String(duration);
  const ms = Math.round(parseDuration(text) ?? Number.NaN);
  if (Number.isSafeInteger(ms)) return ms;
  const number = parseDuration(text, "ms");
  if (Number.isNaN(ms) && number !== undefined) throw errBadField(field, `${field} ${missingUnit(number)}`);
  const shown = typeof duration === "number" ? text : JSON.stringify(duration);
  throw errBadField(field, `${field} must be a duration such as "15s" or "250ms"; it is ${shown}`);
}

/** What to tell the author of a number without a unit. It follows the name of the field. */
export function missingUnit(number: number): string {
  return `needs a unit: write "${number}s" for seconds, or "${number}ms" for milliseconds`;
}

/** Like `milliseconds`, for an option that may be absent. */
export function optionalMs(duration: Duration | undefined, field: string): number | undefined {
  return duration === undefined ? undefined : milliseconds(duration, field);
}

/** Like `milliseconds`, for stored data, in which a number without a unit means milliseconds. */
export function storedMs(value: string | number, field: string): number {
  const ms = typeof value === "number" ? value : parseDuration(String(value), "ms");
  return milliseconds(ms === undefined ? String(value) : withUnit(ms), field);
}

/** Writes milliseconds as a duration. They are rounded, because clocks have fractions. */
export function withUnit(ms: number): string;
export function withUnit(ms: number | undefined): string | undefined;
export function withUnit(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${Math.round(ms)}ms`;
}

/** The TTL of an instance that stays until it is removed: 100 years. With a lease, it is replaced and removed like any other instance. */
export const UNLIMITED_TTL = "36500d";

/** The maximum TTL of a hold, and of a registry entry. */
export type LongestTtl = "1h" | typeof UNLIMITED_TTL;

/**
 * Converts the TTL of a hold to whole seconds, rounded up: from 2 s to 1 h, by default 15 s.
 * @param longest raises the maximum
 * @throws QuorateError `badField`
 */
export function holdTtlSeconds(ttl: Duration = "15s", longest: LongestTtl = "1h"): number {
  const ms = milliseconds(ttl, "ttl");
  if (ms <= 1_000 || ms > milliseconds(longest, "ttl"))
    throw errBadField("ttl", `ttl must be from 2s to ${longest}; it is ${JSON.stringify(ttl)}`);
  return Math.ceil(ms / 1_000);
}

/** Converts the option `timeout` to milliseconds. @throws QuorateError `badField` */
export function timeoutOption({ timeout }: { readonly timeout?: Duration | undefined }, defaultMs: number): number {
  if (timeout === undefined) return defaultMs;
  const ms = milliseconds(timeout, "timeout");
  if (ms < 1) throw errBadField("timeout", `timeout must be at least 1ms; it is ${timeout}`);
  return ms;
}
