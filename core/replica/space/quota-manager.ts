/**
 * Decides what may still be written when space runs out. Only proposers decide, so members of different releases always agree on what a log
 * entry means.
 *
 * - Near the quota, history outside a configured retention is compacted, oldest first. The compaction precedes the write in the log.
 * - The smallest quota of the voting members applies.
 * - A full disk, or a quota that is lowered for lack of memory, applies only if no majority has room (own-shortage.ts).
 * - Beyond the quota, writes are refused, and the alarm NOSPACE is raised. Every member then refuses commands that may add data.
 * - Space-freeing transactions must always work, even if they write a little (see space-freeing.ts). Since state-machine version 2, they
 *   are executed despite the alarm. Before, the leader disarms the alarm, proposes the command, and raises the alarm again, as three
 *   consecutive entries. If only some of them are committed, the next refused write raises the alarm.
 *
 * The size excludes compacted data that is not freed yet, since that space is available on demand. While a snapshot or an export still reads
 * too much of it, writes wait.
 */
import { errNoSpace, errTooManyRequests } from "../../errors.ts";
import type { Index } from "../../raft/types.ts";
import type { Alarm, CommandBody } from "../../store/command.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import type { Reclaimable } from "../../store/version-store-port.ts";
import type { AlarmManager } from "./alarm-manager.ts";
import type { AutoCompaction } from "./auto-compaction.ts";
import {
  COMPACTION_SLICE,
  HISTORY_QUOTA_PART,
  HISTORY_STEP_PART,
  SPACE_FREEING_BYTES_MAX,
  SPACE_FREEING_QUOTA_PART,
  DISARM_QUOTA_PART,
  UNFREED_EXPORT_MS_MAX,
  UNFREED_QUOTA_PART,
  UNFREED_WAIT_MS_MAX,
} from "../limits.ts";
import type { OwnShortage } from "./own-shortage.ts";
import { mayGrow } from "../../store/alarms.ts";

export interface QuotaManagerOptions {
  readonly store: StateMachine;
  readonly alarms: AlarmManager;
  readonly autoCompaction: AutoCompaction;
  /** The quota without temporary reductions under memory pressure. Default: the quota of the store at the start. */
  readonly configuredQuotaBytes?: () => number;
  readonly isLeading: () => boolean;
  readonly isLearner: () => boolean;
  readonly appliedIndex: () => Index;
  /** Whether the log found at startup is completely applied. */
  readonly hasReplayed: () => boolean;
  readonly monotonicMs: () => number;
  readonly room: Pick<OwnShortage, "isDiskFull" | "majorityLacksDisk" | "othersMayHaveRoom">;
  /** Whether a member was removed from the cluster. */
  readonly isRemoved: (memberId: string) => boolean;
  /** Proposes a compaction at once, and waits for it in the background. */
  readonly compact: (revision: number) => void;
  /** See `SnapshotTaker.cancelExports`. */
  readonly cancelExports: () => void;
  /** False on a host that has no ticks between requests, because a waiting write is tried again at each tick. */
  readonly canWait: boolean;
}

type AlarmCommand = Extract<CommandBody, { readonly kind: "alarm" }>;

const CHECK_INTERVAL_MS = 1_000;

/** Such commands precede or replace writes that are refused, so any number of them could fill a disk. */
function beginsRequestRecord(command: CommandBody): boolean {
  return command.kind === "request" && (command.action === "claim" || command.action === "refuse");
}

/** Enforces the quota of one keyspace: for this member, and for the cluster while this member leads. */
export class QuotaManager {
  readonly #options: QuotaManagerOptions;
  /** Changes of alarms that are in the log but not applied yet. */
  #pendingAlarms: { readonly index: Index; readonly command: AlarmCommand }[] = [];
  /** Compactions for lack of space that are in the log but not applied yet. */
  #pendingCompactions: Reclaimable[] = [];
  /** Below this size, too little history has accumulated to scan it again. */
  #rescanAtBytes = 0;
  #checkedAt = -Infinity;
  readonly #configuredQuotaBytes: () => number;
  /** Whether the last check found that quota exceeded. */
  #isOver = false;
  /** Since when writes wait for compacted history to be freed. Each such period has its own compacted revision. */
  #waiting: { readonly compactedRevision: number; readonly sinceMs: number } | undefined;

  constructor(options: QuotaManagerOptions) {
    this.#options = options;
    const { quotaBytes } = options.store;
    this.#configuredQuotaBytes = options.configuredQuotaBytes ?? (() => quotaBytes);
  }

  /** The quota that limits the whole store. */
  get quotaBytes(): number {
    const { store, room } = this.#options;
    const configured = this.#configuredQuotaBytes();
    return store.quotaBytes < configured && room.othersMayHaveRoom ? configured : store.quotaBytes;
  }

  /**
   * Decides whether a command may be proposed now. May propose a compaction first.
   * @param bytes encoded size of the command, as an estimate of what it adds
   * @returns false to try again at the next tick
   * @throws QuorateError noSpace, tooManyRequests
   */
  admit(command: CommandBody, bytes: number): boolean {
    const { store, room, isLeading } = this.#options;
    const lacksDisk = room.majorityLacksDisk;
    const isBelow = (quotaBytes: number): boolean => store.sizeBytes() + bytes <= quotaBytes * HISTORY_QUOTA_PART;
    // The own quota is never the larger one, and needs no look at the other members.
    const isFarBelowQuota = isBelow(store.quotaBytes) || isBelow(this.quotaBytes);
    if (isFarBelowQuota && !lacksDisk && !this.#isAlarmed()) return true;

    if (lacksDisk && beginsRequestRecord(command)) throw errNoSpace();
    if (!mayGrow(command)) return true;
    if (isLeading()) return this.#admitAsLeader(command, bytes, lacksDisk);
    // The leader decides about the quota, and raises the alarm.
    if (lacksDisk && !store.isSpaceFreeing(command)) throw errNoSpace();
    return true;
  }

  /** Like `admit`, for a command that may add data. Raises the alarm if it does not fit. */
  #admitAsLeader(command: CommandBody, bytes: number, lacksDisk: boolean): boolean {
    const { store, alarms } = this.#options;
    const fits = !lacksDisk && this.#freeSpace(bytes, { partly: false });
    if (this.#isAlarmed()) this.#disarmAlarm(); // hosts that are idle between requests have no ticks
    if (fits && this.#raised().length === 0) return this.#isFreed(bytes) || store.isSpaceFreeing(command) || this.#admitWhenFreed(bytes);

    if (store.isSpaceFreeing(command) && this.#makeRoomBeyondQuota(bytes, lacksDisk)) return true;
    if (!fits) alarms.raiseNoSpace(this.#describeShortage(lacksDisk));
    // A command that fits is also refused until the alarm is disarmed: in the log, refused writes could fill the disk again.
    throw errNoSpace();
  }

  /** Like `admit`, for a write that fits once compacted history is freed. The store is not full, so no alarm is raised. */
  #admitWhenFreed(bytes: number): boolean {
    const { store, monotonicMs, cancelExports, canWait } = this.#options;
    const { compactedRevision } = store;
    if (this.#waiting?.compactedRevision !== compactedRevision) this.#waiting = { compactedRevision, sinceMs: monotonicMs() };
    const waitedMs = canWait ? monotonicMs() - this.#waiting.sinceMs : Infinity;
    if (waitedMs < UNFREED_EXPORT_MS_MAX) return false;
    cancelExports();
    if (this.#isFreed(bytes)) return true;
    if (waitedMs < UNFREED_WAIT_MS_MAX) return false;
    throw errTooManyRequests();
  }

  #isAlarmed(): boolean {
    return this.#options.store.alarms().length > 0 || this.#pendingAlarms.length > 0;
  }

  #describeShortage(lacksDisk: boolean): string {
    if (!lacksDisk) return "the space quota is exceeded";
    return this.#options.room.isDiskFull ? "the disk is almost full" : "the disks of other members are almost full";
  }

  /** Records a proposed alarm change. */
  alarmProposed(index: Index, command: AlarmCommand): void {
    this.#pendingAlarms.push({ index, command });
  }

  /** Forgets what was proposed, because it may be lost with the leadership. */
  leadershipChanged(): void {
    this.#pendingAlarms = [];
    this.#pendingCompactions = [];
  }

  /** Called at every tick: frees space while an alarm is active, and disarms this member's own alarm once there is enough. */
  tick(now: number): void {
    const { store, isLeading } = this.#options;
    if (now - this.#checkedAt < CHECK_INTERVAL_MS) return;
    this.#checkedAt = now;
    if (!isLeading()) this.#enforceFollowerQuota();
    else if (store.alarms().length > 0) this.#freeSpace(this.quotaBytes * (1 - DISARM_QUOTA_PART), { partly: true });
    this.#disarmAlarm();
    if (isLeading()) this.#options.alarms.disarmRemoved(this.#options.isRemoved);
  }

  /**
   * The leader only knows its own quota. A follower with a smaller one compacts, or raises the alarm as in etcd. It acts after two
   * consecutive checks, because a space-freeing transaction can briefly exceed an equal quota.
   */
  #enforceFollowerQuota(): void {
    const { store, alarms, hasReplayed, isLearner } = this.#options;
    const wasOver = this.#isOver;
    this.#isOver = hasReplayed() && !isLearner() && store.sizeInUseBytes() > Math.min(this.#configuredQuotaBytes(), this.quotaBytes);
    if (!this.#isOver || !wasOver || store.alarms().some(({ alarm }) => alarm === "nospace")) return;
    if (!this.#freeSpace(0, { partly: true })) alarms.raiseNoSpace("the space quota of this member is exceeded");
  }

  #disarmAlarm(): void {
    const { store, alarms, room, monotonicMs, hasReplayed } = this.#options;
    if (!hasReplayed()) return; // an alarm from before the start would look like a new one
    const hasSpace = !room.majorityLacksDisk && store.sizeInUseBytes() <= this.quotaBytes * DISARM_QUOTA_PART;
    alarms.disarmNoSpace(monotonicMs(), hasSpace);
  }

  /** The NOSPACE alarms that will be active when the next entry is applied. */
  #raised(): readonly Alarm[] {
    const { store, appliedIndex } = this.#options;
    this.#pendingAlarms = this.#pendingAlarms.filter(({ index }) => index > appliedIndex());
    let raised = store.alarms().filter(({ alarm }) => alarm === "nospace");
    for (const { command } of this.#pendingAlarms) {
      const { action, alarm } = command;
      if (alarm.alarm !== "nospace") continue;
      raised = raised.filter(({ memberId }) => memberId !== alarm.memberId);
      if (action === "activate") raised.push(alarm);
    }
    return raised;
  }

  /** Deletes history for a space-freeing transaction in a full store. @returns whether it may be written */
  #makeRoomBeyondQuota(bytes: number, lacksDisk: boolean): boolean {
    const { store } = this.#options;
    if (lacksDisk) return bytes <= SPACE_FREEING_BYTES_MAX;
    this.#freeSpace(bytes, { partly: true });
    return store.sizeInUseBytes() + bytes <= this.quotaBytes * (1 + SPACE_FREEING_QUOTA_PART);
  }

  /**
   * Frees space for a write by deleting history, as far as the retention allows.
   * @param options.partly also delete history if that is not enough
   * @returns whether the write fits once the deleted history is freed
   */
  #freeSpace(bytes: number, { partly }: { readonly partly: boolean }): boolean {
    const { store } = this.#options;
    this.#pendingCompactions = this.#pendingCompactions.filter(({ revision }) => revision > store.compactedRevision);
    const size = this.#pendingCompactions.reduce((remaining, ahead) => remaining - ahead.bytes, store.sizeInUseBytes() + bytes);
    if (size <= this.quotaBytes * HISTORY_QUOTA_PART) return true;
    const freed = partly || size > this.quotaBytes || size >= this.#rescanAtBytes ? this.#deleteHistory(size, partly) : 0;
    return size - freed <= this.quotaBytes;
  }

  /** Deletes the oldest history, and keeps as much as possible. @returns the number of bytes freed */
  #deleteHistory(size: number, partly: boolean): number {
    const { store, autoCompaction, monotonicMs, compact } = this.#options;
    const { revision, compactedRevision } = store;
    const quotaBytes = this.quotaBytes;
    const part = {
      after: this.#pendingCompactions.at(-1)?.revision ?? compactedRevision,
      upTo: autoCompaction.compactableRevision(monotonicMs(), revision),
    };
    if (part.upTo <= part.after) return 0;
    const step = quotaBytes * HISTORY_STEP_PART;
    const missing = size - quotaBytes;
    let oldest = store.reclaimable(Math.max(step, missing), part);
    if (oldest.bytes < missing && !partly) return 0; // the write will be refused, so deleting history would be of no use
    if (oldest.bytes < step && oldest.bytes > missing) {
      if (missing <= 0) {
        this.#rescanAtBytes = size + step - oldest.bytes;
        return 0;
      }
      // Little history is left. Keep the newer half of it if that is possible.
      oldest = store.reclaimable(Math.max(missing, oldest.bytes / 2), part);
    }
    if (oldest.bytes === 0) return 0;
    this.#pendingCompactions.push(oldest);
    compact(oldest.revision);
    return oldest.bytes;
  }

  /** Whether compacted data leaves enough space, after freeing some if necessary. It cannot be freed while a snapshot is being read. */
  #isFreed(bytes: number): boolean {
    const { store } = this.#options;
    const limit = this.quotaBytes * (1 + UNFREED_QUOTA_PART);
    while (store.sizeBytes() + bytes > limit && !store.compactStep(COMPACTION_SLICE));
    return store.sizeBytes() + bytes <= limit;
  }
}
