/**
 * For runtimes that sleep: moves the checkpoint past occasional writes that concern no subscription, without the two alarms that the runner
 * would need. It applies only while every subscription has reached the previous revision. If its write is lost, the checkpoint stays
 * behind, so the next write or wake-up runs the runner.
 */
import { CHECKPOINT_KEY, SUBSCRIPTIONS, checkpointIn, rangeOfSource, subscriptionIn } from "../recipes/push/subscription.ts";
import { jsonValue } from "../recipes/push/target.ts";
import { modifiedAt, putOp, readOf, txnOf } from "../recipes/requests.ts";
import type { KeyRange, KeyValue, TxnRequest } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";

/** Writes within this time share a checkpoint. The timer keeps a Durable Object awake, which is billed. */
const DELAY_MS = 100;
/** For more frequent writes, the runner's checkpoint costs less. */
const INTERVAL_MS_MIN = 1_000;
/** Each written key is compared with each source. More of them are left to the runner, which has an index. */
const SOURCES_MAX = 100;

interface Pending {
  /** No write up to this one concerns a subscription. */
  revision: number;
  readonly sources: readonly KeyRange[];
  readonly cancel: () => void;
}

/** Whether a stored checkpoint says that every subscription has reached exactly this revision. */
export function isCaughtUp(stored: KeyValue | undefined, revision: number): boolean {
  const checkpoint = checkpointIn(stored);
  return checkpoint.revision === revision && checkpoint.behind.size === 0 && checkpoint.coversDead === true;
}

export class IdleCheckpoint {
  readonly #services: LeaderServices;
  readonly #write: (request: TxnRequest) => void;
  #pending: Pending | undefined;
  #writtenAtMs = -Infinity;

  constructor(services: LeaderServices, write: (request: TxnRequest) => void) {
    this.#services = services;
    this.#write = write;
  }

  get isPending(): boolean {
    return this.#pending !== undefined;
  }

  /** Schedules a checkpoint that includes this revision. Returns false if the runner has to run instead. */
  cover({ revision, kvs, parts }: RevisionRecord): boolean {
    const pending = (this.#pending ??= this.#beginAt(revision - 1));
    if (pending === undefined) return false;
    const isRelated = parts !== undefined || kvs.some(({ key }) => pending.sources.some((range) => isInRange(key, range)));
    if (isRelated || revision !== pending.revision + 1) this.cancel();
    else pending.revision = revision;
    return this.isPending;
  }

  cancel(): void {
    this.#pending?.cancel();
    this.#pending = undefined;
  }

  #beginAt(revision: number): Pending | undefined {
    const { member, after, monotonicMs } = this.#services;
    if (monotonicMs() - this.#writtenAtMs < INTERVAL_MS_MIN) return undefined;
    const stored = readKey(member.store, CHECKPOINT_KEY);
    if (stored === undefined || !isCaughtUp(stored, revision)) return undefined;
    const { kvs, more } = member.store.range(readOf(SUBSCRIPTIONS, { limit: SOURCES_MAX, skipCount: true }));
    if (more) return undefined;
    const sources = kvs.flatMap((kv) => subscriptionIn(kv) ?? []).map(({ source }) => rangeOfSource(source));
    return { revision, sources, cancel: after(DELAY_MS, () => this.#replace(stored)) };
  }

  #replace(stored: KeyValue): void {
    const value = jsonValue({ revision: this.#pending!.revision, behind: [], coversDead: true });
    this.#pending = undefined;
    this.#writtenAtMs = this.#services.monotonicMs();
    this.#write(txnOf([modifiedAt(CHECKPOINT_KEY, stored.modRevision)], [putOp(CHECKPOINT_KEY, value)]));
  }
}
