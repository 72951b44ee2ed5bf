/**
 * Automatic compaction with etcd's two modes: `periodic` keeps all revisions of a period of time, and `revision` keeps a number of latest
 * revisions (etcd documentation, "Maintenance", auto compaction). The default of a server is in history-budget.ts.
 */

/** What automatic compaction keeps. */
export type AutoCompactionPolicy = (
  | { readonly mode: "off" }
  | { readonly mode: "periodic"; readonly retentionMs: number }
  | {
      readonly mode: "revision";
      readonly retentionRevisions: number;
      /** Compacts whenever this many more revisions are kept, instead of at intervals, which a member that sleeps cannot measure. */
      readonly everyRevisions?: number;
    }
) & {
  /** Set if the operator did not configure this retention: the oldest history is then deleted when writes need space. Default: false. */
  readonly compactsForSpace?: boolean;
  /** Whether history is limited to its budget: always, or only if the cluster has `MemberMeta.foundedAt`. Default: never. */
  readonly budget?: "always" | "ifNewCluster";
};

/** Interval between compactions in mode `revision`, as in etcd. */
const REVISION_INTERVAL_MS = 5 * 60_000;
/** Number of samples per retention period. Revisions are kept for up to a tenth longer than the period. */
const SAMPLES = 10;

/** Decides when to compact, and at which revision. */
export class AutoCompaction {
  readonly #policy: AutoCompactionPolicy;
  #samples: { at: number; revision: number }[] = [];
  #checkedAt: number | null = null;
  /** With `everyRevisions`: the last result of `due`, which may not be applied yet. */
  #requested = 0;

  constructor(policy: AutoCompactionPolicy) {
    this.#policy = policy;
  }

  /**
   * Call about once a second on the leader.
   * @param now time of the monotonic clock in milliseconds
   * @returns the revision to compact at; undefined if no compaction is due
   */
  due(now: number, revision: number, compactedRevision: number): number | undefined {
    const policy = this.#policy;
    if (policy.mode === "off") return undefined;
    if (policy.mode === "revision" && policy.everyRevisions !== undefined) {
      const surplus = revision - policy.retentionRevisions;
      return surplus - Math.max(compactedRevision, this.#requested) < policy.everyRevisions ? undefined : (this.#requested = surplus);
    }
    const interval = policy.mode === "revision" ? REVISION_INTERVAL_MS : policy.retentionMs / SAMPLES;
    if (this.#checkedAt !== null && now - this.#checkedAt < interval) return undefined;
    this.#checkedAt = now;
    let target: number;
    if (policy.mode === "revision") {
      target = revision - policy.retentionRevisions;
    } else {
      this.#samples.push({ at: now, revision });
      let old: number | undefined;
      while (this.#samples[0] && now - this.#samples[0].at >= policy.retentionMs) old = this.#samples.shift()!.revision;
      if (old === undefined) return undefined;
      target = old;
    }
    return target > compactedRevision && target > 0 ? target : undefined;
  }

  /**
   * The last revision whose history may be deleted now, without waiting for the next compaction, because writes need its space.
   * @param now time of the monotonic clock in milliseconds
   * @returns 0 if everything has to be kept
   */
  compactableRevision(now: number, revision: number): number {
    const policy = this.#policy;
    if (policy.compactsForSpace === true) return revision;
    if (policy.mode === "revision") return Math.max(0, revision - policy.retentionRevisions);
    if (policy.mode === "off") return 0;
    return this.#samples.findLast(({ at }) => now - at >= policy.retentionMs)?.revision ?? 0;
  }
}
