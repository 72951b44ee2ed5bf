/**
 * Health checks of services. An instance can register an address for them. The leading member calls it, and records the result in
 * `checked`, beside what the instance reports about itself, whenever it changes. A failed check makes an instance critical but never
 * deletes it: only the end of its lease does.
 *
 * An instance that cannot send heartbeats, such as a deployment of an edge function, can let its checks renew its lease (`renews`). It is
 * then removed when no check has passed for its TTL.
 *
 * As long as nothing changes, nothing is written. Only the leader knows the number of consecutive failures. A new leader starts counting
 * again, which delays a result by some intervals but loses none.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { stringify } from "../../json/dense-values.ts";
import { errBadField } from "../../errors.ts";
import type { LeaseId } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { type Duration, milliseconds } from "../durations.ts";
import { isAt, modifiedAt, oneKey, putOp, readOf, txnOf } from "../requests.ts";
import type { EntryKey, Value } from "./registry.ts";
import { objectIn } from "../stored.ts";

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

/** @throws QuorateError `badField` */
export function checkSettingsOf({ url: text, interval = "10s", timeout, failAfter = 3 }: ServiceCheck): CheckSettings {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !PROTOCOLS.includes(url.protocol) || url.hostname === "")
    throw errBadField("check.url", "check.url must be http://…, https://… or tcp://HOST:PORT");
  if (url.protocol === "tcp:" && url.port === "") throw errBadField("check.url", "check.url must have a port: tcp://HOST:PORT");
  if (url.username !== "" || url.password !== "") throw errBadField("check.url", "check.url must not contain a user name or password");
  const intervalMs = milliseconds(interval, "check.interval");
  if (intervalMs < INTERVAL_MS_MIN || intervalMs > INTERVAL_MS_MAX)
    throw errBadField("check.interval", "check.interval must be from 1s to 1h");
  const timeoutMs = timeout === undefined ? Math.min(TIMEOUT_MS, intervalMs) : milliseconds(timeout, "check.timeout");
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

/** An instance that is checked. */
interface Watched {
  readonly terms: CheckSettings;
  readonly renews: boolean;
  /** The check as JSON, to notice when it changes. */
  readonly text: string;
  /** Revision at which the instance was registered. */
  readonly createRevision: number | undefined;
  /** The last result, as stored in the instance. */
  verdict: Partial<Verdict> | undefined;
  failures: number;
  nextAtMs: number;
  /** Whether its check is queued or running. */
  isProbing: boolean;
  /** The lease that a check has renewed last, and when one renews it again. */
  renewed: { readonly lease: LeaseId; readonly againAtMs: number } | undefined;
}

/** What a runtime that sleeps stores about a check, because it is not in the instance. */
export interface CheckProgress extends Pick<Watched, "text" | "createRevision" | "failures" | "nextAtMs" | "renewed"> {
  readonly key: Bytes;
}

/** Maximum number of concurrent checks. Further ones are queued. */
const PROBES_MAX = 64;
/** Separate limits for healthy instances and for failing ones, whose checks often run until their timeout. */
const PROBES_MAX_OF = { usual: 56, failing: 48 };
/** Checks started per tick. Checks that need no network would otherwise run back to back without yielding. */
const STARTS_MAX = 1_000;
/** Attempts to write a result while the instance keeps changing. After that, the next check does it. */
const WRITE_ATTEMPTS = 3;
/** A lease is renewed after this fraction of its TTL, because each renewal of a long one is a log entry. */
const RENEW_FRACTION = 0.1;

export interface ServiceChecksOptions {
  /** undefined: there are no checks, and all are refused. */
  readonly prober: Prober | undefined;
  /** The lease of an instance in the state of this member; undefined if the instance is gone. */
  readonly leaseOf: (key: Bytes) => LeaseId | undefined;
  /**
   * Whether nothing else is on this lease. The registering client chooses the lease, and a check must not keep other clients' keys alive,
   * such as their locks.
   */
  readonly isOwnLease: (lease: LeaseId) => boolean;
  /** Called with each check that begins. It rejects with errors of the store, which the callee has to handle. */
  readonly onStarted: (key: Bytes, check: Promise<void>) => void;
  /** Called after each check with the reason why it was not allowed; null if it was. */
  readonly onChecked?: (key: Bytes, refusal: string | null) => void;
  /** Called when an instance is no longer checked. */
  readonly onRemoved?: (key: Bytes) => void;
}

/** All health checks, carried out by the leading member. */
export class ServiceChecks {
  readonly #context: RecipeContext;
  readonly #options: ServiceChecksOptions;
  readonly #watched = new Map<Bytes, Watched>();
  /** Due checks, oldest first. */
  readonly #due = { usual: new Map<Bytes, Watched>(), failing: new Map<Bytes, Watched>() };
  readonly #probing = { usual: 0, failing: 0 };
  #startsLeft = 0;
  /** No check is due before this time, except those that are queued or running. */
  #nextAtMs = Infinity;
  /** Progress of an earlier process, for instances that have not been seen yet. */
  #earlier = new Map<Bytes, CheckProgress>();

  constructor(context: RecipeContext, options: ServiceChecksOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** When `tick` has to be called next, by the monotonic clock. It changes with `see`, and when a check ends. */
  get nextAtMs(): number {
    return this.#startsLeft < 0 ? this.#context.host.monotonicMs() : this.#nextAtMs;
  }

  /** The state of all checks, for `resume`. */
  progress(): CheckProgress[] {
    return Array.from(this.#watched, ([key, { text, createRevision, failures, nextAtMs, renewed }]) => ({
      key,
      text,
      createRevision,
      failures,
      nextAtMs,
      renewed,
    }));
  }

  /** Continues the checks of an earlier process that had the same monotonic clock. Call it before `see`. */
  resume(progress: readonly CheckProgress[]): void {
    this.#earlier = new Map(progress.map((one) => [one.key, one]));
  }

  /** Forgets everything, because another member is now responsible for the checks. */
  clear(): void {
    for (const all of [this.#watched, this.#due.usual, this.#due.failing]) all.clear();
    this.#nextAtMs = Infinity;
  }

  /** To be called with each instance that is new or has changed. */
  see({ key, value, createRevision, data = objectIn(value) }: Pick<EntryKey, "key" | "value"> & Partial<EntryKey>): void {
    const check = data?.["check"];
    if (check === undefined) return this.#remove(key);
    const text = stringify(check);
    const before = this.#watched.get(key);
    const verdict = data?.["checked"] as Partial<Verdict> | undefined;
    if (before?.text === text && before.createRevision === createRevision) {
      before.verdict = verdict;
      return;
    }
    try {
      const terms = checkSettingsOf(check as ServiceCheck);
      // New and changed checks run at once. Checks that a new leader takes over are spread over the interval.
      const earlier = this.#earlier.get(key);
      this.#earlier.delete(key);
      const isNew = verdict === undefined || (before ?? earlier) !== undefined;
      const spread = isNew ? 0 : (this.#context.host.randomBytes(1)[0]! / 256) * Math.min(terms.intervalMs, 10_000);
      const isSame = earlier?.text === text && earlier.createRevision === createRevision;
      const { failures, nextAtMs, renewed } = isSame
        ? earlier
        : { failures: 0, nextAtMs: this.#context.host.monotonicMs() + spread, renewed: undefined };
      const renews = (check as ServiceCheck).renews === true;
      this.#watched.set(key, { terms, renews, text, createRevision, verdict, failures, nextAtMs, isProbing: false, renewed });
      this.#nextAtMs = Math.min(this.#nextAtMs, nextAtMs);
    } catch {
      this.#remove(key); // written by another program
    }
  }

  #remove(key: Bytes): void {
    if (this.#watched.delete(key)) this.#options.onRemoved?.(key);
  }

  /** Starts the checks that are due. */
  tick(): void {
    const now = this.#context.host.monotonicMs();
    if (this.#nextAtMs <= now) this.#queueDue(now);
    this.#startsLeft = STARTS_MAX;
    this.#startDue();
  }

  #queueDue(now: number): void {
    this.#nextAtMs = Infinity;
    for (const [key, one] of this.#watched) {
      if (one.isProbing) continue;
      one.isProbing = one.nextAtMs <= now;
      if (one.isProbing) this.#due[one.failures === 0 ? "usual" : "failing"].set(key, one);
      else this.#nextAtMs = Math.min(this.#nextAtMs, one.nextAtMs);
    }
  }

  #startDue(): void {
    const probing = this.#probing;
    for (const kind of ["usual", "failing"] as const) {
      for (const [key, one] of this.#due[kind]) {
        if (probing.usual + probing.failing >= PROBES_MAX || probing[kind] >= PROBES_MAX_OF[kind]) break;
        if (this.#startsLeft-- <= 0) return;
        this.#due[kind].delete(key);
        if (this.#options.leaseOf(key) === undefined) this.#remove(key);
        if (this.#watched.get(key) !== one) continue;
        one.nextAtMs = this.#context.host.monotonicMs() + one.terms.intervalMs;
        probing[kind]++;
        const check = this.#probe(key, one).finally(() => {
          one.isProbing = false;
          probing[kind]--;
          if (this.#watched.get(key) === one) this.#nextAtMs = Math.min(this.#nextAtMs, one.nextAtMs);
          this.#startDue();
        });
        this.#options.onStarted(key, check);
      }
    }
  }

  async #probe(key: Bytes, one: Watched): Promise<void> {
    const { url, timeoutMs, failAfter } = one.terms;
    const { prober } = this.#options;
    const fault =
      prober?.allows(url) === true
        ? await prober.probe(url, timeoutMs)
        : { refused: `checks of ${url.host} are not allowed by ${prober?.setting ?? CHECK_HOSTS_FLAG}` };
    const isRefused = fault !== null && typeof fault === "object";
    if (this.#watched.get(key) === one) this.#options.onChecked?.(key, isRefused ? fault.refused : null);
    if (isRefused) return this.#writeVerdict(key, one, { status: "refused", output: fault.refused });
    one.failures = fault === null ? 0 : one.failures + 1;
    if (fault === null) {
      if (one.renews) await this.#renew(key, one);
      return this.#writeVerdict(key, one, { status: "passing", output: "" });
    }
    if (one.failures >= failAfter) await this.#writeVerdict(key, one, { status: "critical", output: fault });
  }

  async #renew(key: Bytes, one: Watched): Promise<void> {
    const { store, host } = this.#context;
    const now = host.monotonicMs();
    const lease = this.#options.leaseOf(key);
    if (lease === undefined || (one.renewed?.lease === lease && one.renewed.againAtMs > now)) return;
    if (!this.#options.isOwnLease(lease)) return;
    const ttlSeconds = await store.keepAlive(lease);
    one.renewed = { lease, againAtMs: now + ttlSeconds * 1_000 * RENEW_FRACTION };
  }

  async #writeVerdict(key: Bytes, one: Watched, verdict: Verdict, attempts = WRITE_ATTEMPTS): Promise<void> {
    const isKnown = one.verdict?.status === verdict.status && one.verdict.output === verdict.output;
    if (isKnown || this.#watched.get(key) !== one) return;
    const { store } = this.#context;
    const [kv]: readonly EntryKey[] = (await store.range(readOf(oneKey(key)))).kvs;
    const data = kv && (kv.data ?? objectIn(kv.value));
    if (kv === undefined || data === undefined) return this.#remove(key); // deleted
    if (stringify(data["check"]) !== one.text) return this.see(kv);
    const value = utf8Encode(stringify({ ...data, checked: verdict }));
    const same = [modifiedAt(key, kv.modRevision), isAt("lease", oneKey(key), kv.lease as Bytes)];
    const { succeeded } = await store.txn(txnOf(same, [putOp(key, value, kv.lease)], []));
    if (succeeded) one.verdict = verdict;
    else if (attempts > 1) await this.#writeVerdict(key, one, verdict, attempts - 1);
  }
}
