/**
 * Maintains the records of expired instances (expiry-records.ts). It notes when a service is usable again, so that a later deliberate
 * removal is no problem, and forgets what is old or beyond the limit.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { nameOfSegment } from "../recipes/names.ts";
import { REMEMBERED_MS, recentLosses } from "../recipes/registry/expired-service.ts";
import { deleteOp, modifiedAt, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyRange, KeyValue, LeaseId, Operation } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { hasKeys, readKey, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { ExpiryRecorder } from "./expiry-recorder.ts";
import { EXPIRY_RECORDS, type ExpiryRecord, RECORDS_MAX, encodeRecord, parseRecord, recordKey, segmentOfRecord } from "./expiry-records.ts";
import { contextAs } from "./runner-context.ts";
import { Runner, earliest } from "./runner.ts";
import { SERVICES, hasUsableInstance, incarnationOf, instancesUnder, segmentOfInstance } from "./service-scans.ts";

/** An instance that still exists this long after its expiry has survived it, because a new leader has renewed its lease. */
const REVOKED_WITHIN_MS = 5_000;
/** Names in one line of the log. */
const LOGGED_MAX = 20;
const PAGE_KEYS = 100;
const EVENTS_BYTES = 64 * 1024;

export class ExpiryRunner extends Runner {
  readonly #services: LeaderServices;
  readonly #recorder: ExpiryRecorder;
  readonly #unsubscribe: (() => void) | undefined;
  /** Of the records and of the instances; none while there is no record. */
  #watchers: readonly Watcher[] = [];
  /** Revision at which there was no record. */
  #emptyAt = 0;
  /** When each record has to be reviewed although nothing has changed. */
  readonly #dueAtMs = new Map<Bytes, number>();

  constructor(services: LeaderServices) {
    super(services, "check", EXPIRY_RECORDS);
    this.#services = services;
    this.#recorder = new ExpiryRecorder(services);
    this.#unsubscribe = services.member.onExpiring?.((leases) => this.#onExpiring(leases));
  }

  isConcernedBy({ kvs }: RevisionRecord): boolean {
    const { store } = this.#services.member;
    return kvs.some(({ key, version }) => version > 0 && isRelevant(key) && hasKeys(store, oneKey(recordKeyFor(key))));
  }

  override stop(): void {
    this.#unsubscribe?.();
    super.stop();
  }

  /** It has no effect outside the store. */
  protected override get isPaused(): boolean {
    return false;
  }

  protected override isIdle({ key }: KeyValue): boolean {
    return (
      parseRecord(readKey(this.#services.member.store, key))?.isDown === true && !hasKeys(this.#services.member.store, instancesOf(key))
    );
  }

  protected get nextAtMs(): number | null {
    return earliest(this.#dueAtMs.values());
  }

  protected begin(): void {
    if (this.isBusy) return;
    if (this.#watchers.length === 0) return this.#start();
    const keys = new Set<Bytes>();
    for (const watcher of this.#watchers) {
      for (let taken; (taken = watcher.take(EVENTS_BYTES)) !== undefined;) {
        if (taken.kind !== "events") return this.#restart();
        for (const { kv } of taken.events) keys.add(recordKeyFor(kv.key));
      }
    }
    const nowMs = this.#services.host.clockMs();
    for (const [key, atMs] of this.#dueAtMs) if (atMs <= nowMs) keys.add(key);
    if (keys.size === 0) return;
    if (this.hasAny) this.#run(this.#reviewAll(keys));
    else this.reset();
  }

  protected reset(): void {
    for (const watcher of this.#watchers) watcher.close();
    this.#watchers = [];
    this.#dueAtMs.clear();
  }

  #onExpiring(leases: readonly LeaseId[]): void {
    if (!hasKeys(this.#services.member.store, SERVICES)) return;
    const warn = (error: unknown): void =>
      this.#services.onWarning?.("service instances have expired, and could not be recorded", { error: String(error) });
    this.track(this.#recorder.record(leases).catch(warn));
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
    const options = { noPut: false, prevKv: false, startRevision: 0, isBrief: true, onReady: () => this.wake() } as const;
    this.#watchers = [EXPIRY_RECORDS, SERVICES].map((range) => store.watch({ ...range, ...options, noDelete: range === SERVICES }));
    this.#run(this.#readAll().then((all) => this.#reviewAll(all.map(({ key }) => key))));
  }

  #run(work: Promise<void>): void {
    this.track(work.catch((error: unknown) => this.restartAfter(error)));
  }

  async #readAll(): Promise<KeyValue[]> {
    const all: KeyValue[] = [];
    for await (const { kvs } of scanKeys(this.#services, EXPIRY_RECORDS, { limit: PAGE_KEYS })) all.push(...kvs);
    return all;
  }

  async #reviewAll(keys: Iterable<Bytes>): Promise<void> {
    const all = [...keys];
    for (let from = 0; from < all.length; from += PAGE_KEYS) {
      if (from > 0) await this.#services.scheduler.pause();
      await Promise.all(all.slice(from, from + PAGE_KEYS).map((key) => this.#review(key)));
    }
    await this.#trim();
  }

  /** A write that loses to another one needs no retry, because the watcher reports the other one. */
  async #review(key: Bytes): Promise<void> {
    this.#dueAtMs.delete(key);
    const kv = readKey(this.#services.member.store, key);
    const record = parseRecord(kv);
    if (kv === undefined || record === undefined) return;
    const next = await this.#updated(segmentOfRecord(key), record);
    const dueAtMs = this.#nextReviewOf(segmentOfRecord(key), next);
    if (dueAtMs !== null) this.#dueAtMs.set(key, dueAtMs);
    if (next.instances.length === 0) return this.#writeIfUnchanged(kv, deleteOp(oneKey(key)));
    const isSame = next.isDown === record.isDown && next.instances.length === record.instances.length;
    if (!isSame) await this.#writeIfUnchanged(kv, putOp(key, encodeRecord(next)));
  }

  async #updated(segment: Bytes, record: ExpiryRecord): Promise<ExpiryRecord> {
    const { member, host } = this.#services;
    const nowMs = host.clockMs();
    const recent = record.instances.filter(({ expiredAt }) => nowMs - expiredAt < REVOKED_WITHIN_MS);
    const isBeingRevoked = (id: string, incarnation: number): boolean =>
      recent.some((one) => one.id === id && one.incarnation === incarnation);
    const isDown = record.isDown && !(await hasUsableInstance(this.#services, segment, isBeingRevoked));
    const instances = record.instances.filter(({ id, expiredAt }) => {
      const incarnation = incarnationOf(member.store, segment, id);
      const hasReturned = incarnation !== undefined && !isBeingRevoked(id, incarnation);
      const isOld = !isDown && nowMs - expiredAt >= REMEMBERED_MS;
      return !hasReturned && !isOld;
    });
    return { ...record, isDown, instances };
  }

  #nextReviewOf(segment: Bytes, { isDown, instances }: ExpiryRecord): number | null {
    const { store } = this.#services.member;
    return earliest(
      instances.map(({ id, expiredAt }) => {
        if (incarnationOf(store, segment, id) !== undefined) return expiredAt + REVOKED_WITHIN_MS;
        return isDown ? null : expiredAt + REMEMBERED_MS;
      }),
    );
  }

  /** Deletes the records beyond the limit: first those of services that work, and then the oldest. */
  async #trim(): Promise<void> {
    if (this.#services.member.store.range(readOf(EXPIRY_RECORDS, { countOnly: true })).count <= RECORDS_MAX) return;
    const ranked = (await this.#readAll()).map((kv) => ({ kv, rank: Number(parseRecord(kv)?.isDown === true) }));
    const excess = ranked.toSorted((a, b) => b.rank - a.rank || b.kv.modRevision - a.kv.modRevision).slice(RECORDS_MAX);
    const nowMs = this.#services.host.clockMs();
    const warned = excess.filter(({ kv, rank }) => rank > 0 && recentLosses(parseRecord(kv)!.instances, nowMs).length > 0);
    const down = warned.map(({ kv }) => nameOfSegment(segmentOfRecord(kv.key)));
    const details = { count: down.length, services: down.slice(0, LOGGED_MAX) };
    if (down.length > 0)
      this.#services.onWarning?.(`more than ${RECORDS_MAX} services have lost all instances, so the oldest are forgotten`, details);
    for (let from = 0; from < excess.length; from += PAGE_KEYS)
      await Promise.all(excess.slice(from, from + PAGE_KEYS).map(({ kv }) => this.#writeIfUnchanged(kv, deleteOp(oneKey(kv.key)))));
  }

  async #writeIfUnchanged({ key, modRevision }: KeyValue, write: Operation): Promise<void> {
    await contextAs(this.#services, ROOT).store.txn(txnOf([modifiedAt(key, modRevision)], [write]));
  }
}

const isRelevant = (key: Bytes): boolean => isInRange(key, EXPIRY_RECORDS) || isInRange(key, SERVICES);

/** @param key of a record, or under the prefix of the services */
const recordKeyFor = (key: Bytes): Bytes => (isInRange(key, SERVICES) ? recordKey(segmentOfInstance(key)) : key);

const instancesOf = (key: Bytes): KeyRange => instancesUnder(segmentOfRecord(key));
