/**
 * Decides what may still be written when space runs out. Only proposers decide, so members of different releases always agree on what an
 * entry of the log means.
 *
 * - Near the quota, history that nobody asked to keep gives way, the oldest first. The compaction precedes the write in the log.
 * - The smallest quota of the voting members counts.
 * - Beyond the quota, writes are refused, and the alarm NOSPACE is raised. Every member then refuses commands that may add data.
 * - What frees space must always work, even if it writes a little (see space-freeing.ts). Since rules 2, the members execute it in spite of the
 *   alarm. Before, the leader disarms the alarm, proposes the command, and raises the alarm again, as three consecutive entries. If only a
 *   part of them is committed, the next refused write raises the alarm.
 *
 * The size counts without compacted data that is not freed yet, since that space is available as soon as it is needed.
 */
import { errNoSpace } from "../errors.ts";
import type { Index } from "../raft/types.ts";
import type { Alarm, CommandBody } from "../store/command.ts";
import type { StateMachine } from "../store/state-machine.ts";
import type { Reclaimable } from "../store/version-store-port.ts";
import type { AlarmKeeper } from "./alarm-manager.ts";
import type { AutoCompaction } from "./auto-compaction.ts";
import {
  COMPACTION_SLICE,
  HISTORY_QUOTA_PART,
  HISTORY_STEP_PART,
  RELIEF_BYTES_MAX,
  RELIEF_QUOTA_PART,
  ROOM_QUOTA_PART,
  UNFREED_QUOTA_PART,
} from "./limits.ts";
import { mayGrow } from "../store/alarms.ts";

export interface SpaceKeeperOptions {
  readonly store: StateMachine;
  readonly alarms: AlarmKeeper;
  readonly autoCompaction: AutoCompaction;
  readonly isLeading: () => boolean;
  readonly isLearner: () => boolean;
  readonly appliedIndex: () => Index;
  /** Whether everything has been applied that the log contained at the start. */
  readonly hasReplayed: () => boolean;
  readonly monotonicMs: () => number;
  /** "low" if the device has no space left beyond what the log has reserved. */
  readonly logReserve: () => "ok" | "low";
  /** Proposes a compaction at once, and waits for it in the background. */
  readonly compact: (revision: number) => void;
}

type AlarmCommand = Extract<CommandBody, { readonly kind: "alarm" }>;

const NONE: readonly Alarm[] = [];
const CHECK_INTERVAL_MS = 1_000;

/** The space of one member, and of the cluster while this member leads. */
export class SpaceKeeper {
  readonly #options: SpaceKeeperOptions;
  /** Changes of alarms that are in the log but not applied yet. */
  #alarmsAhead: { readonly index: Index; readonly command: AlarmCommand }[] = [];
  /** Compactions for lack of space that are in the log but not applied yet. */
  #compactionsAhead: Reclaimable[] = [];
  /** Below this size, there is too little history to look for a part that could give way. */
  #lookFrom = 0;
  #checkedAt = -Infinity;
  /** The quota of this member, without what a shortage of memory takes from it for a while. */
  readonly #ownQuotaBytes: number;
  /** Whether the last look has found more data than that. */
  #isOver = false;

  constructor(options: SpaceKeeperOptions) {
    this.#options = options;
    this.#ownQuotaBytes = options.store.quotaBytes;
  }

  /**
   * Decides whether a command may be proposed now. May propose a compaction first.
   * @param bytes encoded size of the command, as an estimate of what it adds
   * @returns alarms to disarm for this command alone; nearly always none
   * @throws QuorateError noSpace
   */
  admit(command: CommandBody, bytes: number): readonly Alarm[] {
    const { store, alarms, logReserve, isLeading } = this.#options;
    const isLow = logReserve() === "low";
    const isAlarmed = store.alarms().length > 0 || this.#alarmsAhead.length > 0;
    if (!isLow && !isAlarmed && store.sizeBytes() + bytes <= store.quotaBytes * HISTORY_QUOTA_PART) return NONE;
    // These precede or replace writes that are refused, so any number of them could fill a disk.
    const beginsRecord = command.kind === "request" && (command.action === "claim" || command.action === "refuse");
    if (beginsRecord && (isLow || (isLeading() && this.#mayOtherDiskBeFull()))) throw errNoSpace();
    if (!mayGrow(command)) return NONE;
    if (!isLeading()) {
      // The leader decides about the quota. The space of this member's own device concerns only this member.
      if (!isLow || store.isRelief(command)) return NONE;
    } else {
      const fits = !isLow && this.#makeRoom(bytes, false);
      if (isAlarmed) this.#withdrawAlarm(); // hosts that are idle between requests have no ticks
      const raised = this.#raised();
      if (fits && raised.length === 0) return NONE;
      if (store.isRelief(command) && this.#mayExceed(bytes, isLow)) return store.rules < 2 ? raised : NONE;
      if (fits) throw errNoSpace(); // until the alarm is withdrawn; in the log, refused writes could fill the disk again
    }
    alarms.raiseNoSpace(isLow ? "the disk is almost full" : "the space quota is exceeded");
    throw errNoSpace();
  }

  /** An alarm does not name its cause, but with data well below the quota it is not the quota. */
  #mayOtherDiskBeFull(): boolean {
    const { store, alarms } = this.#options;
    return alarms.isRaisedElsewhere && store.sizeInUseBytes() <= store.quotaBytes * ROOM_QUOTA_PART;
  }

  /** Takes note of a proposed change of alarms. */
  alarmProposed(index: Index, command: AlarmCommand): void {
    this.#alarmsAhead.push({ index, command });
  }

  /** Forgets what was proposed, because it may be lost with the leadership. */
  leadershipChanged(): void {
    this.#alarmsAhead = [];
    this.#compactionsAhead = [];
  }

  /** Called at every tick: makes room while an alarm is active, and withdraws this member's own alarm once there is enough. */
  tick(now: number): void {
    const { store, isLeading } = this.#options;
    if (now - this.#checkedAt < CHECK_INTERVAL_MS) return;
    this.#checkedAt = now;
    if (!isLeading()) this.#keepOwnQuota();
    else if (store.alarms().length > 0) this.#makeRoom(store.quotaBytes * (1 - ROOM_QUOTA_PART), true);
    this.#withdrawAlarm();
  }

  /**
   * The leader only knows its own quota. Where that of a follower is smaller, the follower makes room, or raises the alarm as in etcd, before the
   * data is more than it can hold. With the same quota, it finds too much only while something is done that frees space, so that it looks twice.
   */
  #keepOwnQuota(): void {
    const { store, alarms, hasReplayed, isLearner } = this.#options;
    const wasOver = this.#isOver;
    this.#isOver = hasReplayed() && !isLearner() && store.sizeInUseBytes() > this.#ownQuotaBytes;
    if (!this.#isOver || !wasOver || store.alarms().some(({ alarm }) => alarm === "nospace")) return;
    if (!this.#makeRoom(0, true)) alarms.raiseNoSpace("the space quota of this member is exceeded");
  }

  #withdrawAlarm(): void {
    const { store, alarms, logReserve, monotonicMs, hasReplayed } = this.#options;
    if (!hasReplayed()) return; // an alarm from before the start would look like a new one
    const hasRoom = logReserve() === "ok" && store.sizeInUseBytes() <= store.quotaBytes * ROOM_QUOTA_PART;
    alarms.withdrawNoSpace(monotonicMs(), hasRoom);
  }

  /** The NOSPACE alarms that will be active when the next entry is applied. */
  #raised(): readonly Alarm[] {
    const { store, appliedIndex } = this.#options;
    this.#alarmsAhead = this.#alarmsAhead.filter(({ index }) => index > appliedIndex());
    let raised = store.alarms().filter(({ alarm }) => alarm === "nospace");
    for (const { command } of this.#alarmsAhead) {
      const { action, alarm } = command;
      if (alarm.alarm !== "nospace") continue;
      raised = raised.filter(({ memberId }) => memberId !== alarm.memberId);
      if (action === "activate") raised.push(alarm);
    }
    return raised;
  }

  /** Whether a command that frees space may be written although there is no room. */
  #mayExceed(bytes: number, isLow: boolean): boolean {
    const { store } = this.#options;
    if (isLow) return bytes <= RELIEF_BYTES_MAX;
    this.#makeRoom(bytes, true);
    return store.sizeInUseBytes() + bytes <= store.quotaBytes * (1 + RELIEF_QUOTA_PART);
  }

  /**
   * Makes room for a write by deleting history, as far as that is allowed.
   * @param partly also delete history if that is not enough
   * @returns whether there is room now
   */
  #makeRoom(bytes: number, partly: boolean): boolean {
    const { store } = this.#options;
    this.#compactionsAhead = this.#compactionsAhead.filter(({ revision }) => revision > store.compactedRevision);
    const size = this.#compactionsAhead.reduce((rest, ahead) => rest - ahead.bytes, store.sizeInUseBytes() + bytes);
    if (size <= store.quotaBytes * HISTORY_QUOTA_PART) return this.#isFreed(bytes);
    const freed = partly || size > store.quotaBytes || size >= this.#lookFrom ? this.#deleteHistory(size, partly) : 0;
    return size - freed <= store.quotaBytes && this.#isFreed(bytes);
  }

  /** Deletes the oldest history, and keeps as much as possible. @returns the number of bytes freed */
  #deleteHistory(size: number, partly: boolean): number {
    const { store, autoCompaction, monotonicMs, compact } = this.#options;
    const { quotaBytes, revision, compactedRevision } = store;
    const part = {
      after: this.#compactionsAhead.at(-1)?.revision ?? compactedRevision,
      upTo: autoCompaction.spare(monotonicMs(), revision),
    };
    if (part.upTo <= part.after) return 0;
    const step = quotaBytes * HISTORY_STEP_PART;
    const missing = size - quotaBytes;
    let oldest = store.reclaimable(Math.max(step, missing), part);
    if (oldest.bytes < missing && !partly) return 0; // the write will be refused, so deleting history would be of no use
    if (oldest.bytes < step && oldest.bytes > missing) {
      if (missing <= 0) {
        this.#lookFrom = size + step - oldest.bytes;
        return 0;
      }
      // Little history is left. Keep the newer half of it if that is possible.
      oldest = store.reclaimable(Math.max(missing, oldest.bytes / 2), part);
    }
    if (oldest.bytes === 0) return 0;
    this.#compactionsAhead.push(oldest);
    compact(oldest.revision);
    return oldest.bytes;
  }

  /** Whether compacted data leaves enough space, after freeing some if necessary. It cannot be freed while a snapshot is being read. */
  #isFreed(bytes: number): boolean {
    const { store } = this.#options;
    const limit = store.quotaBytes * (1 + UNFREED_QUOTA_PART);
    while (store.sizeBytes() + bytes > limit && !store.compactStep(COMPACTION_SLICE));
    return store.sizeBytes() + bytes <= limit;
  }
}
