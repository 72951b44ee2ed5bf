/** Ends the retirement of a service (service-statements.ts) when an instance registers, so that its next outage is reported again. */
import type { Bytes } from "../bytes/bytes.ts";
import { type Instance, isUsable } from "../recipes/registry/services.ts";
import { deleteOp, modifiedAt, oneKey, txnOf } from "../recipes/requests.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyValue } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { parseRecord, recordKey } from "./expiry-records.ts";
import { contextAs } from "./runner-context.ts";
import { Runner } from "./runner.ts";
import { SERVICES, countInstances, instanceAt, instancesUnder, segmentOfInstance } from "./service-scans.ts";
import { RETIREMENTS, readStatements, retirementKey } from "./service-statements.ts";

const EVENTS_BYTES = 64 * 1024;
/** Keys that are reviewed between two pauses. */
const KEYS_AT_ONCE = 100;

export class RetirementRunner extends Runner {
  readonly #services: LeaderServices;
  /** Of the retirements and of the instances; none while no service is retired. */
  #watchers: readonly Watcher[] = [];
  /** Revision at which no service was retired. */
  #emptyAt = 0;

  constructor(services: LeaderServices) {
    super(services, "check", RETIREMENTS);
    this.#services = services;
  }

  isConcernedBy({ kvs }: RevisionRecord): boolean {
    const { store } = this.#services.member;
    return kvs.some(({ key, version }) => {
      const isWrittenInstance = version > 0 && isInRange(key, SERVICES);
      return isWrittenInstance && hasKeys(store, oneKey(retirementKey(segmentOfInstance(key))));
    });
  }

  /** It has no effect outside the store. */
  protected override get isPaused(): boolean {
    return false;
  }

  protected override isIdle({ key }: KeyValue): boolean {
    const { store } = this.#services.member;
    const segment = segmentOfRetirement(key);
    return !hasKeys(store, instancesUnder(segment)) && !hasKeys(store, oneKey(recordKey(segment)));
  }

  protected get nextAtMs(): null {
    return null;
  }

  protected begin(): void {
    if (this.isBusy) return;
    if (this.#watchers.length === 0) return this.#start();
    const written: KeyValue[] = [];
    for (const watcher of this.#watchers) {
      for (let taken; (taken = watcher.take(EVENTS_BYTES)) !== undefined;) {
        if (taken.kind !== "events") return this.#restart();
        for (const { kv } of taken.events) written.push(kv);
      }
    }
    if (written.length === 0) return;
    if (this.hasAny) this.#run(this.#reviewWrites(written));
    else this.reset();
  }

  protected reset(): void {
    for (const watcher of this.#watchers) watcher.close();
    this.#watchers = [];
  }

  #restart(): void {
    this.reset();
    this.#start();
  }

  #start(): void {
    const { store } = this.#services.member;
    if (this.#emptyAt === store.revision || !this.hasAny) {
      this.#emptyAt = store.revision;
      return;
    }
    const options = { noPut: false, noDelete: true, prevKv: false, startRevision: 0, isBrief: true, onReady: () => this.wake() } as const;
    this.#watchers = [RETIREMENTS, SERVICES].map((range) => store.watch({ ...range, ...options }));
    this.#run(readStatements(this.#services, RETIREMENTS).then((all) => this.#reviewWrites([...all.values()])));
  }

  #run(work: Promise<void>): void {
    this.track(work.catch((error: unknown) => this.restartAfter(error)));
  }

  /** @param written retirements, and keys under the prefix of the services. An instance counts even if it has left again. */
  async #reviewWrites(written: readonly KeyValue[]): Promise<void> {
    const { member, scheduler } = this.#services;
    for (const [at, kv] of written.entries()) {
      if ((at + 1) % KEYS_AT_ONCE === 0) await scheduler.pause();
      const isInstance = isInRange(kv.key, SERVICES);
      const retirement = isInstance ? readKey(member.store, retirementKey(segmentOfInstance(kv.key))) : kv;
      if (retirement === undefined) continue;
      const hasEnded = isInstance ? isEndedByWrite(retirement, kv) : await this.#isEndedByAny(retirement);
      if (hasEnded) await this.#delete(retirement);
    }
  }

  async #isEndedByAny(retirement: KeyValue): Promise<boolean> {
    if (this.isIdle(retirement)) return false;
    const segment = segmentOfRetirement(retirement.key);
    // It may have come and expired before a leader saw it.
    const expired = parseRecord(readKey(this.#services.member.store, recordKey(segment)))?.instances ?? [];
    if (expired.some(({ incarnation }) => incarnation > retirement.modRevision)) return true;
    return (await countInstances(this.#services, segment, (instance) => isEndedBy(retirement, instance), 1)) > 0;
  }

  async #delete({ key, modRevision }: KeyValue): Promise<void> {
    await contextAs(this.#services, ROOT).store.txn(txnOf([modifiedAt(key, modRevision)], [deleteOp(oneKey(key))]));
  }
}

const segmentOfRetirement = (key: Bytes): Bytes => key.slice(RETIREMENTS.key.length) as Bytes;

/** A service can be retired while its last instances are still draining. Those end nothing unless they become usable again. */
const isEndedBy = (retirement: KeyValue, instance: Instance): boolean =>
  instance.incarnation > retirement.modRevision || isUsable(instance);

function isEndedByWrite(retirement: KeyValue, kv: KeyValue): boolean {
  const instance = kv.modRevision > retirement.modRevision ? instanceAt(kv) : undefined;
  return instance !== undefined && isEndedBy(retirement, instance);
}
