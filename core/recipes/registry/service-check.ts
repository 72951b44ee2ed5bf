/**
 * Health checks of services. An instance can register an address for them. The leading member calls it, and records the result in
 * `checked`, beside what the instance reports about itself, whenever it changes. A failed check makes an instance critical but never
 * deletes it: only the end of its lease does.
 *
 * An instance that cannot send heartbeats, such as a deployment of an edge function, can let its checks renew its lease (`renews`). It is
 * then removed when no check has passed for its TTL.
 *
 * This file defines a check and its result. check-scheduler.ts runs the checks.
 */
import { errBadField } from "../../errors.ts";
import { type Duration, storedMs } from "../durations.ts";
import type { Value } from "./registry.ts";

/** How to check the health of an instance. */
export interface ServiceCheck {
  /** `http://…` and `https://…` must respond with 2xx; `tcp://host:port` must accept a connection. */
  url: string;
  /** Time between two checks, from 1 s to 1 h. Default 10 s. */
  interval?: Duration | undefined;
  /** Timeout of a check, at most the interval. Default 2 s. */
  timeout?: Duration | undefined;
  /** Failures in a row until it is critical, 1 to 100. Default 3. */
  failAfter?: number | undefined;
  /** Whether checks that pass renew the registration. Default: only heartbeats do. */
  renews?: boolean | undefined;
}

/** Result of a check. `refused`: the server is not allowed to check this address. */
export interface Verdict {
  /** Whether the check has passed. */
  status: "passing" | "critical" | "refused";
  /** Reason for the status. */
  output: string;
}

/** null: the instance is healthy. Text: why it is not. `refused`: why the check was not sent, such as the address that a name resolves to. */
export type ProbeResult = string | null | { readonly refused: string };

/** The setting of a member that allows checks. */
export const CHECK_HOSTS_FLAG = "--service-check-hosts";

/** Port: sends the checks. */
export interface Prober {
  /** The setting that allows hosts, for messages. Default: `CHECK_HOSTS_FLAG`. */
  readonly setting?: string;
  /** Whether checks of this address are allowed. Clients choose the address, and the server may be able to reach more than they can. */
  allows(url: URL): boolean;
  /** Sends one check. Never throws. */
  probe(url: URL, timeoutMs: number): Promise<ProbeResult>;
}

/** A validated `ServiceCheck`, with its defaults. */
export interface CheckSettings {
  readonly url: URL;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly failAfter: number;
}

const PROTOCOLS = ["http:", "https:", "tcp:"];
const INTERVAL_MS_MIN = 1_000;
const INTERVAL_MS_MAX = 3_600_000;
const TIMEOUT_MS = 2_000;

/** Also reads stored checks, whose durations may be numbers. @throws QuorateError `badField` */
export function checkSettingsOf({ url: text, interval = "10s", timeout, failAfter = 3 }: ServiceCheck): CheckSettings {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !PROTOCOLS.includes(url.protocol) || url.hostname === "")
    throw errBadField("check.url", "check.url must be http://…, https://… or tcp://HOST:PORT");
  if (url.protocol === "tcp:" && url.port === "") throw errBadField("check.url", "check.url must have a port: tcp://HOST:PORT");
  if (url.username !== "" || url.password !== "") throw errBadField("check.url", "check.url must not contain a user name or password");
  const intervalMs = storedMs(interval, "check.interval");
  if (intervalMs < INTERVAL_MS_MIN || intervalMs > INTERVAL_MS_MAX)
    throw errBadField("check.interval", "check.interval must be from 1s to 1h");
  const timeoutMs = timeout === undefined ? Math.min(TIMEOUT_MS, intervalMs) : storedMs(timeout, "check.timeout");
  if (timeoutMs < 1 || timeoutMs > intervalMs) throw errBadField("check.timeout", "check.timeout must be from 1ms to check.interval");
  if (!(Number.isInteger(failAfter) && failAfter >= 1 && failAfter <= 100))
    throw errBadField("check.failAfter", "check.failAfter must be a whole number from 1 to 100");
  return { url, intervalMs, timeoutMs, failAfter };
}

/** Keeps the result of the check when an instance is changed or registered again, as long as the same URL is checked. */
export function keepVerdict(value: Value, current: Value): Value {
  const { checked: _, ...data } = value;
  const [url, former] = [data, current].map(({ check }) => (check as Partial<ServiceCheck> | null | undefined)?.url);
  const isSame = url !== undefined && url === former;
  return isSame && current["checked"] !== undefined ? { ...data, checked: current["checked"] } : data;
}

/** Combines the status that an instance reports with the result of its check, which can only make it worse. */
export function statusWith<S extends string>(reported: S, checked: unknown): S | "critical" {
  const isCritical = typeof checked === "object" && checked !== null && (checked as Partial<Verdict>).status === "critical";
  return isCritical && reported !== "draining" ? "critical" : reported;
}
