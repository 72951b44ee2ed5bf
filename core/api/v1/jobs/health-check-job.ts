/**
 * Runs service health checks, on the leader only. Results are written as root. A result only changes the checked instance, so registering
 * one cannot escalate privileges.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { isQuorateError } from "../../../errors.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import { type CheckProgress, ServiceChecks } from "../../../recipes/registry/service-check.ts";
import { inSlices } from "../../../flow/steps.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import type { KeyValue } from "../../../store/command.ts";
import { someKeysOf } from "../../../store/lease/lease-keys.ts";
import { LongRange } from "../../../store/mvcc/long-range.ts";
import { isInRange } from "../../../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../../../store/version-store-port.ts";
import type { LeaderJob } from "./leader-job.ts";
import { contextAs } from "./job-context.ts";
import { isLongEntry, parsedKey, parsedStore } from "../../../recipes/registry/parsed-store.ts";
import type { V1Services } from "../framework/services.ts";

const SERVICES = keysUnder("/quorate/services/" as Bytes);

/** Interval at which `runDue` starts further checks while some are running. */
const POLL_MS = 50;
const RETRY_MS = 1_000;

/** Keeps counts of failures and the times of the next checks while a runtime sleeps. */
export interface ProgressStorage {
  load(): readonly CheckProgress[];
  save(progress: readonly CheckProgress[]): void;
}

export class HealthCheckJob implements LeaderJob {
  readonly #storage: ProgressStorage | undefined;
  readonly #services: V1Services;
  readonly #checks: ServiceChecks;
  /** Revision up to which all instances are known. */
  #seen = 0;
  #reading: Promise<void> | null = null;

  constructor(services: V1Services, storage?: ProgressStorage) {
    this.#storage = storage;
    this.#services = services;
    const { member, prober } = services;
    const context = { store: parsedStore(contextAs(services, ROOT).store, services.host), host: services.host };
    this.#checks = new ServiceChecks(context, {
      prober,
      leaseOf: (key) => member.store.range(readOf(oneKey(key))).kvs[0]?.lease,
      isOwnLease: (lease) => someKeysOf(member.store.lease(lease), 2).length === 1,
    });
  }

  /** Call this several times a second. Never throws. */
  tick(): void {
    const { member, onInternalError, onJobRefused } = this.#services;
    if (member.status().leaderId !== member.memberId) return this.stop();
    if (member.store.revision !== this.#seen && this.#reading === null) this.#seeNewer();
    this.#checks.tick((error) => {
      // Without a leader or a quorum, results cannot be written. The member reports that itself.
      if (!isQuorateError(error)) onInternalError(error);
      else if (error.code === "permissionDenied") onJobRefused?.({ job: "check", user: ROOT, error });
    });
  }

  stop(): void {
    this.#checks.clear();
    this.#seen = 0;
  }

  get hasAny(): boolean {
    return this.#services.member.store.range(readOf(SERVICES, { limit: 1, keysOnly: true, skipCount: true })).kvs.length > 0;
  }

  isConcernedBy({ kvs }: RevisionRecord): boolean {
    return kvs.some(({ key, value }) => isInRange(key, SERVICES) && value.includes('"check"'));
  }

  async runDue(signal: AbortSignal): Promise<number | null> {
    const { host, onInternalError } = this.#services;
    try {
      if (this.#seen === 0) this.#checks.resume(this.#storage?.load() ?? []);
      for (this.tick(); this.#reading !== null || this.#checks.isBusy; this.tick()) await host.sleep(POLL_MS, signal);
      const progress = this.#checks.progress();
      this.#storage?.save(progress);
      const nextAtMs = progress.reduce((first, one) => Math.min(first, one.nextAtMs), Infinity);
      return nextAtMs === Infinity ? null : host.clockMs() + nextAtMs - host.monotonicMs();
    } catch (error) {
      if (!signal.aborted) onInternalError(error);
      return host.clockMs() + RETRY_MS;
    }
  }

  #seeNewer(): void {
    const { member, onInternalError } = this.#services;
    const found = member.store.openRange(readOf(SERVICES, { minModRevision: this.#seen + 1 }));
    this.#seen = member.store.revision;
    if (!(found instanceof LongRange) && !found.kvs.some(isLongEntry)) return found.kvs.forEach((kv) => this.#checks.see(kv));
    this.#reading = (found instanceof LongRange ? this.#seeInSlices(found) : this.#see(found.kvs))
      .catch((error: unknown) => {
        this.#seen = 0;
        if (!isQuorateError(error)) onInternalError(error);
      })
      .finally(() => {
        if (found instanceof LongRange) found.release();
        this.#reading = null;
      });
  }

  async #seeInSlices(range: LongRange): Promise<void> {
    const { pause } = this.#services.scheduler;
    for (const _ of range.prepare(() => 0)) await pause();
    for (const slice of range.slices()) {
      if (this.#seen === 0) return; // no longer the leader
      await this.#see(slice);
      await pause();
    }
  }

  async #see(kvs: readonly KeyValue[]): Promise<void> {
    for (const kv of kvs) {
      const parsed = isLongEntry(kv) ? await inSlices(this.#services.host, Infinity, parsedKey(kv)) : kv;
      if (this.#seen !== 0) this.#checks.see(parsed);
    }
  }
}
