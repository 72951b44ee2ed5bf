/**
 * A complete single member in memory, on virtual time: leases expire and its clock moves when the test moves time. It records every
 * revision, for checks that do not depend on time.
 */
import { MemoryLogStorage } from "../adapters/memory/log-storage.ts";
import { AuthorisedMember } from "../core/access/authorised-member.ts";
import { MemberStore, type MemberStoreOptions } from "../core/local-store/member-store.ts";
import { ZERO } from "../core/bytes/bytes.ts";
import { utf8Encode } from "../core/bytes/utf8.ts";
import { Xoshiro128 } from "../core/raft/prng.ts";
import { readOf } from "../core/recipes/requests.ts";
import type { Member } from "../core/replica/member.ts";
import { Replica } from "../core/replica/replica.ts";
import { Solo } from "../core/replica/consensus/solo.ts";
import { ROOT } from "../core/store/auth/auth-store.ts";
import type { KeyValue, LeaseId } from "../core/store/command.ts";
import { LATEST_STATE_VERSION } from "../core/store/state-machine-version.ts";
import type { WatchEvent } from "../core/store/watch/watcher.ts";
import type { VirtualTime } from "./virtual-time.ts";
import { instantScheduler } from "./instant-scheduler.ts";

/** Default wall clock time at the start. */
export const STARTED_AT = Date.UTC(2026, 0, 1);
const TICK_MS = 100;
export const storeOptions = (): MemberStoreOptions => ({ maxTxnOps: 128, minLeaseTtlSeconds: 2, scheduler: instantScheduler() });

/** All changes of one revision. */
export interface Revision {
  readonly revision: number;
  /** Virtual milliseconds since the start. */
  readonly at: number;
  /** Including the previous version of each key. */
  readonly events: readonly WatchEvent[];
}

export class MemoryMember {
  readonly replica: Replica;
  /** The store that is served and inspected: the default one, or a namespace. */
  readonly keyspace: Member;
  /** The store as recipes see it, without a network in between. */
  readonly store: MemberStore;
  /** All revisions, oldest first. */
  readonly history: Revision[] = [];
  readonly #time: VirtualTime;
  #stopTicks: (() => void) | undefined;

  private constructor(time: VirtualTime, seed: number, namespace: string | undefined, startedAt: number) {
    this.#time = time;
    const prng = new Xoshiro128(seed, "member");
    this.replica = new Replica({
      consensus: new Solo({
        storage: new MemoryLogStorage(),
        newIdentity: () => ({ clusterId: "7", memberId: "1", diskId: "5" }),
        meta: { name: "memory", peerUrls: [], clientUrls: [] },
      }),
      clock: { wallMs: () => startedAt + time.now, monotonicMs: () => time.now },
      randomBytes: (count) => randomBytes(prng, count),
      pause: () => Promise.resolve(),
      tickMs: TICK_MS,
      snapshotEntries: 1_000_000,
      quotaBytes: 2 ** 30,
      autoCompaction: { mode: "off", compactsForSpace: true },
      strictReconfigCheck: true,
      attributes: () => null,
      onFailed: (error) => {
        throw error;
      },
      onRemoved: () => {},
      onNotice: () => {},
      diskBytes: () => 0,
      logReserve: () => "ok",
    });
    this.keyspace = namespace === undefined ? this.replica : this.replica.namespace(namespace);
    this.store = new MemberStore(this.keyspace, storeOptions());
  }

  /** @param seed for all random bytes */
  static async start(time: VirtualTime, seed: number, namespace?: string, startedAt = STARTED_AT): Promise<MemoryMember> {
    const member = new MemoryMember(time, seed, namespace, startedAt);
    await member.replica.start();
    await member.replica.propose({ kind: "rules", rules: LATEST_STATE_VERSION }); // as in a new cluster
    member.#record();
    member.#startTicks();
    return member;
  }

  #startTicks(): void {
    const idleMs = (): number => (this.replica.nextTickDueMs ?? Infinity) - this.#time.now;
    this.replica.tick();
    this.#stopTicks = this.#time.every(TICK_MS, () => this.replica.tick(), idleMs);
  }

  #record(): void {
    const options = { key: ZERO, end: ZERO, startRevision: 1, noPut: false, noDelete: false, prevKv: true };
    const take = () => {
      for (let step = watcher.take(Infinity); step?.kind === "events"; step = watcher.take(Infinity)) {
        for (const event of step.events) {
          const { modRevision } = event.kv;
          const last = this.history.at(-1);
          if (last?.revision === modRevision) (last.events as WatchEvent[]).push(event);
          else this.history.push({ revision: modRevision, at: this.#time.now, events: [event] });
        }
      }
    };
    const watcher = this.keyspace.store.watch({ ...options, onReady: take });
    take();
  }

  /** The keys that begin with `prefix`, with their values. */
  keys(prefix = ""): readonly KeyValue[] {
    const bytes = utf8Encode(prefix);
    return this.keyspace.store.range(readOf({ key: ZERO, end: ZERO })).kvs.filter(({ key }) => key.startsWith(bytes));
  }

  /** The existing leases. */
  leases(): readonly LeaseId[] {
    return this.keyspace.store.leaseIds();
  }

  get revision(): number {
    return this.keyspace.store.revision;
  }

  /** Compacts the history before the current revision. */
  async compact(): Promise<void> {
    const { revision, compactedRevision } = this.keyspace.store;
    if (revision > compactedRevision) await this.keyspace.propose({ kind: "compact", revision });
  }

  /** Revokes a lease if it exists, whoever owns its keys. */
  revoke(lease: LeaseId): Promise<void> {
    return new MemberStore(new AuthorisedMember(this.keyspace, { user: ROOT }), storeOptions()).revoke(lease);
  }

  async close(): Promise<void> {
    this.#stopTicks?.();
    await this.replica.stop();
  }
}

/** Deterministic pseudo-random bytes. */
export function randomBytes(prng: Xoshiro128, count: number): Uint8Array {
  return Uint8Array.from({ length: count }, () => prng.u32() & 255);
}
