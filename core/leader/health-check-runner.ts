/**
 * Runs service health checks, on the leader only. Results are written as root. A result only changes the checked instance, so registering
 * one cannot escalate privileges.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode } from "../bytes/utf8.ts";
import { isQuorateError } from "../errors.ts";
import { readOf } from "../recipes/requests.ts";
import { type CheckProgress, CheckScheduler } from "../recipes/registry/check-scheduler.ts";
import { inSlices } from "../flow/steps.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyValue } from "../store/command.ts";
import { someKeysOf } from "../store/lease/lease-keys.ts";
import { LongRange } from "../store/mvcc/long-range.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import { readKey } from "../replica/read-keys.ts";
import { Runner } from "./runner.ts";
import { contextAs } from "./runner-context.ts";
import { SERVICES } from "./service-scans.ts";
import { needsParsing, parsedKey, parsedStore } from "../recipes/registry/parsed-store.ts";
import type { LeaderServices } from "./services.ts";

/** The service and the ID, as they are in the key. */
const nameInstance = (key: Bytes): string => utf8Decode(key.slice(SERVICES.key.length) as Bytes);

/** Keeps counts of failures and the times of the next checks while a runtime sleeps. */
export interface ProgressStorage {
  load(): readonly CheckProgress[];
  save(progress: readonly CheckProgress[]): void;
}

export class HealthCheckRunner extends Runner {
  readonly #storage: ProgressStorage | undefined;
  readonly #services: LeaderServices;
  readonly #checks: CheckScheduler;
  /** Revision up to which all instances are known. */
  #seen = 0;
  #isReading = false;

  constructor(services: LeaderServices, storage?: ProgressStorage) {
    super(services, "check", SERVICES);
    this.#storage = storage;
    this.#services = services;
    const { member, prober } = services;
    const context = { store: parsedStore(contextAs(services, ROOT).store, services.host), host: services.host };
    this.#checks = new CheckScheduler(context, {
      prober,
      leaseOf: (key) => readKey(member.store, key)?.lease,
      isOwnLease: (lease) => someKeysOf(member.store.lease(lease), 2).length === 1,
      onStarted: (key, check) => this.track(this.#recordOutcome(key, check)),
      onChecked: (key, refusal) => this.problems.report(nameInstance(key), refusal),
      onRemoved: (key) => this.problems.forget(nameInstance(key)),
    });
  }

  isConcernedBy({ kvs }: RevisionRecord): boolean {
    return kvs.some(({ key, value }) => isInRange(key, SERVICES) && value.includes('"check"'));
  }

  protected get nextAtMs(): number | null {
    const { host } = this.#services;
    const { nextAtMs } = this.#checks;
    return nextAtMs === Infinity ? null : host.clockMs() + nextAtMs - host.monotonicMs();
  }

  protected begin(): void {
    if (this.#services.member.store.revision !== this.#seen && !this.#isReading) this.#seeNewer();
    this.#checks.tick();
  }

  protected reset(): void {
    this.#checks.clear();
    this.#seen = 0;
  }

  protected override beforeSleep(): void {
    if (this.#seen !== 0) this.#storage?.save(this.#checks.progress());
  }

  /** A result that cannot be written needs no retry, because the next check writes it. */
  async #recordOutcome(key: Bytes, check: Promise<void>): Promise<void> {
    const subject = nameInstance(key);
    try {
      await check;
      this.problems.recordSuccess(subject);
    } catch (error) {
      this.backOff(subject, error);
      if (isQuorateError(error) && error.code === "permissionDenied") this.#services.onJobRefused?.({ job: "check", user: ROOT, error });
    }
    this.wake(); // its next check may be due before the others have ended
  }

  #seeNewer(): void {
    const { member } = this.#services;
    if (this.#seen === 0) this.#checks.resume(this.#storage?.load() ?? []);
    const found = member.store.openRange(readOf(SERVICES, { minModRevision: this.#seen + 1 }));
    this.#seen = member.store.revision;
    if (!(found instanceof LongRange) && !found.kvs.some(needsParsing)) return found.kvs.forEach((kv) => this.#checks.update(kv));
    this.#isReading = true;
    const reading = (found instanceof LongRange ? this.#seeInSlices(found) : this.#see(found.kvs))
      .catch((error: unknown) => this.restartAfter(error))
      .finally(() => {
        if (found instanceof LongRange) found.release();
        this.#isReading = false;
        this.wake();
      });
    this.track(reading);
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
      const parsed = needsParsing(kv) ? await inSlices(this.#services.host, Infinity, parsedKey(kv)) : kv;
      if (this.#seen !== 0) this.#checks.update(parsed);
    }
  }
}
