/**
 * Runs the health checks of services (service-check.ts) on the leading member, and writes their results to the instances.
 *
 * As long as nothing changes, nothing is written. Only the leader knows the number of consecutive failures. A new leader starts counting
 * again, which delays a result by some intervals but loses none.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { stringify } from "../../json/dense-values.ts";
import type { LeaseId } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { isAt, modifiedAt, oneKey, putOp, readOf, txnOf } from "../requests.ts";
import { objectIn } from "../stored.ts";
import type { EntryKey } from "./registry.ts";
import { CHECK_HOSTS_FLAG, type CheckSettings, type Prober, type ServiceCheck, type Verdict, checkSettingsOf } from "./service-check.ts";

/** Distinguishes the checks that one key has over time. */
interface CheckIdentity {
  /** The check as JSON, to notice when it changes. */
  readonly text: string;
  /** Revision at which the instance was registered. */
  readonly createRevision: number | undefined;
}

/** The state of a check that is not stored in its instance. */
interface CheckState {
  /** Consecutive failures. */
  failures: number;
  nextAtMs: number;
  /** The lease that a check has renewed last, and when one renews it again. */
  renewed: { readonly lease: LeaseId; readonly againAtMs: number } | undefined;
}

/** What a runtime that sleeps stores about a check. */
export interface CheckProgress extends CheckIdentity, CheckState {
  readonly key: Bytes;
}

/** An instance that is checked. */
interface Watched extends CheckIdentity, CheckState {
  readonly settings: CheckSettings;
  readonly renews: boolean;
  /** The last result, as stored in the instance. */
  verdict: Partial<Verdict> | undefined;
  /** Whether its check is queued or running. */
  isProbing: boolean;
}

/** Maximum number of concurrent checks. Further ones are queued. */
const PROBES_MAX = 64;
/** Separate limits for healthy instances and for failing ones, whose checks often run until their timeout. */
const PROBES_MAX_OF = { usual: 56, failing: 48 };
/** Checks started per tick. Checks that need no network would otherwise run back to back without yielding. */
const STARTS_MAX = 1_000;
/** A new leader spreads the checks that it takes over across their interval, but at most across this time. */
const SPREAD_MS_MAX = 10_000;
/** Attempts to write a result while the instance keeps changing. After that, the next check does it. */
const WRITE_ATTEMPTS = 3;
/** A lease is renewed after this fraction of its TTL, because each renewal of a long one is a log entry. */
const RENEW_FRACTION = 0.1;

export interface CheckSchedulerOptions {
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
export class CheckScheduler {
  readonly #context: RecipeContext;
  readonly #options: CheckSchedulerOptions;
  readonly #watched = new Map<Bytes, Watched>();
  /** Due checks, oldest first. */
  readonly #due = { usual: new Map<Bytes, Watched>(), failing: new Map<Bytes, Watched>() };
  readonly #probing = { usual: 0, failing: 0 };
  #startsLeft = 0;
  /** Whether a due check waits because the last tick has used up `STARTS_MAX`. */
  #needsTickNow = false;
  /** No check is due before this time, except those that are queued or running. */
  #nextAtMs = Infinity;
  /** Progress of an earlier process, for instances that have not been passed to `update` yet. */
  #saved = new Map<Bytes, CheckProgress>();

  constructor(context: RecipeContext, options: CheckSchedulerOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** When `tick` has to be called next, by the monotonic clock. It changes with `update`, and when a check ends. */
  get nextAtMs(): number {
    return this.#needsTickNow ? this.#context.host.monotonicMs() : this.#nextAtMs;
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

  /** Continues the checks of an earlier process that had the same monotonic clock. Call it before `update`. */
  resume(progress: readonly CheckProgress[]): void {
    this.#saved = new Map(progress.map((one) => [one.key, one]));
  }

  /** Forgets everything, because another member is now responsible for the checks. */
  clear(): void {
    for (const all of [this.#watched, this.#due.usual, this.#due.failing]) all.clear();
    this.#nextAtMs = Infinity;
  }

  /** Call this with each instance that is new or has changed. */
  update({ key, value, createRevision, data = objectIn(value) }: Pick<EntryKey, "key" | "value"> & Partial<EntryKey>): void {
    const check = data?.["check"] as ServiceCheck | undefined;
    if (check === undefined) return this.#remove(key);
    const identity: CheckIdentity = { text: stringify(check), createRevision };
    const verdict = data?.["checked"] as Partial<Verdict> | undefined;
    const current = this.#watched.get(key);
    if (current !== undefined && isSameCheck(current, identity)) {
      current.verdict = verdict;
      return;
    }
    const settings = validSettingsOf(check);
    if (settings === undefined) return this.#remove(key);
    const saved = this.#saved.get(key);
    this.#saved.delete(key);
    const canResume = saved !== undefined && isSameCheck(saved, identity);
    // New and changed checks run at once. An unknown one that has a result comes from another leader.
    const isTakenOver = current === undefined && saved === undefined && verdict !== undefined;
    const spreadMs = isTakenOver ? Math.min(settings.intervalMs, SPREAD_MS_MAX) : 0;
    const { failures, nextAtMs, renewed } = canResume ? saved : this.#initialState(spreadMs);
    this.#watched.set(key, {
      ...identity,
      settings,
      renews: check.renews === true,
      verdict,
      failures,
      nextAtMs,
      renewed,
      isProbing: false,
    });
    this.#nextAtMs = Math.min(this.#nextAtMs, nextAtMs);
  }

  /** @param spreadMs the first check is due at a random time within this period */
  #initialState(spreadMs: number): CheckState {
    const { host } = this.#context;
    const delayMs = spreadMs === 0 ? 0 : (host.randomBytes(1)[0]! / 256) * spreadMs;
    return { failures: 0, nextAtMs: host.monotonicMs() + delayMs, renewed: undefined };
  }

  #remove(key: Bytes): void {
    if (this.#watched.delete(key)) this.#options.onRemoved?.(key);
  }

  /** Starts the checks that are due. */
  tick(): void {
    const now = this.#context.host.monotonicMs();
    if (this.#nextAtMs <= now) this.#queueDue(now);
    this.#startsLeft = STARTS_MAX;
    this.#needsTickNow = false;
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
        if (this.#startsLeft === 0) {
          this.#needsTickNow = true;
          return;
        }
        this.#startsLeft--;
        this.#due[kind].delete(key);
        if (this.#options.leaseOf(key) === undefined) this.#remove(key);
        if (this.#watched.get(key) !== one) continue;
        one.nextAtMs = this.#context.host.monotonicMs() + one.settings.intervalMs;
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
    const { url, timeoutMs, failAfter } = one.settings;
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
    if (stringify(data["check"]) !== one.text) return this.update(kv);
    const value = utf8Encode(stringify({ ...data, checked: verdict }));
    const same = [modifiedAt(key, kv.modRevision), isAt("lease", oneKey(key), kv.lease as Bytes)];
    const { succeeded } = await store.txn(txnOf(same, [putOp(key, value, kv.lease)], []));
    if (succeeded) one.verdict = verdict;
    else if (attempts > 1) await this.#writeVerdict(key, one, verdict, attempts - 1);
  }
}

function isSameCheck(a: CheckIdentity, b: CheckIdentity): boolean {
  return a.text === b.text && a.createRevision === b.createRevision;
}

/** @returns undefined for an invalid check, which another program may have written */
function validSettingsOf(check: ServiceCheck): CheckSettings | undefined {
  try {
    return checkSettingsOf(check);
  } catch {
    return undefined;
  }
}
