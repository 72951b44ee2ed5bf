/**
 * etcd's Maintenance service.
 * Source: etcd's rpc.proto and v3rpc/maintenance.go.
 */
import { ZERO } from "../../../bytes/bytes.ts";
import { readOf } from "../../../recipes/requests.ts";
import {
  errBadDowngradeTarget,
  errBadDowngradeVersion,
  errBadField,
  errCompacted,
  errUnsupported,
  errWaitCanceled,
} from "../../../errors.ts";
import { hashInSlices } from "../../../store/hash.ts";
import { LongRange } from "../../../store/mvcc/long-range.ts";
import { hasLeft, type Requester } from "../../../access/requester.ts";
import type { Member } from "../../../replica/member.ts";
import type { Alarm, AlarmType } from "../../../store/command.ts";
import {
  type AlarmMemberMessage,
  type AlarmRequestMessage,
  type AlarmResponseMessage,
  type DowngradeRequestMessage,
  type DowngradeResponseMessage,
  type HashKvRequestMessage,
  type HashKvResponseMessage,
  type HashResponseMessage,
  type MoveLeaderRequestMessage,
  type SnapshotResponseMessage,
  type StatusResponseMessage,
  ALARM_TYPE,
  DOWNGRADE_ACTION,
} from "../codec/cluster-messages.ts";
import { type Hasher, hashed, sealed } from "../../../store/snapshot/snapshot-seal.ts";
import type { StateWriter } from "../../../store/snapshot/snapshot.ts";
import { usersWithoutBcrypt } from "../../../access/bcrypt-hashes.ts";
import { writeEtcdSnapshot } from "../../etcd-file/etcd-snapshot.ts";
import { historyHash } from "../../etcd-file/history-hash.ts";
import type { HeaderOnly } from "../codec/messages.ts";
import { headerOf } from "./response-header.ts";
import type { SnapshotFormat } from "./snapshot-format.ts";
import { snapshotMessages } from "./snapshot-messages.ts";
import type { Scheduler } from "../../../flow/scheduler.ts";
import { scheduleRead, BUDGET_BYTES } from "../../../local-store/scheduled-reads.ts";

const GET = 0;
const ACTIVATE = 1;
const DEACTIVATE = 2;
/** Indexed by enum value. NONE means all alarms. */
const ALARMS: readonly (AlarmType | null)[] = [null, "nospace", "corrupt"];

export interface MaintenanceDeps {
  /** Dotted version of etcd, which clients compare. */
  readonly version: string;
  /** Space quota for keys, values and history. Default: none. */
  readonly quotaBytes?: number | (() => number) | undefined;
  readonly scheduler: Scheduler;
  readonly sha256: () => Hasher;
  /** Writes a log entry. */
  readonly onNotice?: ((message: string, details: Record<string, unknown>) => void) | undefined;
}

export class MaintenanceService {
  readonly #member: Member;
  readonly #deps: MaintenanceDeps;

  constructor(member: Member, deps: MaintenanceDeps) {
    this.#member = member;
    this.#deps = deps;
  }

  /** @throws QuorateError badField for requests that crash etcd 3.4 */
  async alarm({ action, memberId, alarm }: AlarmRequestMessage): Promise<AlarmResponseMessage> {
    if (action === GET) {
      await this.#member.readBarrier();
      const alarms = this.#member.store.alarms().map(alarmOf);
      return { header: headerOf(this.#member), alarms: alarm === 0 ? alarms : alarms.filter((one) => one.alarm === alarm) };
    }
    if (action !== ACTIVATE && action !== DEACTIVATE) throw errBadField("action", `quorate: unknown alarm action ${action}`);
    const type = ALARMS[alarm];
    if (type === undefined || type === null) {
      if (action === DEACTIVATE) return { header: headerOf(this.#member), alarms: [] };
      throw errBadField("alarm", `quorate: alarm ${ALARM_TYPE.values[alarm] ?? alarm} cannot be raised`);
    }
    const { result } = await this.#member.propose({
      kind: "alarm",
      action: action === ACTIVATE ? "activate" : "deactivate",
      alarm: { memberId, alarm: type },
    });
    return { header: headerOf(this.#member), alarms: result.alarms.map(alarmOf) };
  }

  status(): StatusResponseMessage {
    const { store } = this.#member;
    const { quotaBytes: quota = Number.MAX_SAFE_INTEGER } = this.#deps;
    const quotaBytes = typeof quota === "number" ? quota : quota();
    const status = this.#member.status();
    const errors = status.leaderId === "0" ? ["etcdserver: no leader"] : [];
    errors.push(...store.alarms().map(alarmText));
    errors.push(...status.problems.filter((problem) => !problem.startsWith("alarm "))); // already included, with etcd's messages
    return {
      header: headerOf(this.#member),
      version: this.#deps.version,
      dbSize: Math.max(1, store.sizeBytes()), // in etcd, even an empty store has a size, and monitoring expects the field
      leader: status.leaderId,
      raftIndex: Math.max(1, status.raftIndex), // etcd's log begins with internal entries, so these fields are never missing
      raftTerm: status.term,
      raftAppliedIndex: Math.max(1, status.appliedIndex),
      errors,
      dbSizeInUse: Math.max(1, store.sizeInUseBytes()),
      isLearner: status.learner,
      storageVersion: this.#storageVersion,
      dbSizeQuota: quotaBytes >= Number.MAX_SAFE_INTEGER ? 0 : quotaBytes,
      downgradeInfo: NO_DOWNGRADE,
    };
  }

  get #storageVersion(): string {
    return `${releaseOf(this.#deps.version)}.0`;
  }

  /** A hash of the whole state. @throws QuorateError waitCanceled */
  async hash(requester?: Requester): Promise<HashResponseMessage> {
    const { store } = this.#member;
    const read = () => ({ header: headerOf(this.#member), slices: hashInSlices(store.freezeHash?.() ?? store.hash()) });
    const { header, slices } = await scheduleRead(this.#deps, { read, requester });
    for (;;) {
      const step = slices.next();
      if (step.done === true) return { header, hash: step.value };
      await this.#deps.scheduler.pause();
      if (hasLeft(requester)) throw errWaitCanceled();
    }
  }

  /**
   * Hashes the history up to a revision. etcd computes the same hash for the same history.
   * @throws QuorateError compacted, futureRevision, waitCanceled
   */
  async hashKv({ revision }: HashKvRequestMessage, requester?: Requester): Promise<HashKvResponseMessage> {
    const { store } = this.#member;
    const at = revision <= 0 ? store.revision : revision;
    if (at < store.compactedRevision) throw errCompacted();
    const isEmpty = await this.#isEmptyAt(at);
    if (at < store.compactedRevision) throw errCompacted();
    const versions = store.freezeVersions();
    try {
      const hashing = historyHash(versions, at, isEmpty);
      for (;;) {
        await this.#deps.scheduler.pause();
        if (hasLeft(requester)) throw errWaitCanceled();
        const step = hashing.next();
        const { compactedRevision: compactRevision } = versions;
        if (step.done === true) return { header: headerOf(this.#member), hash: step.value, compactRevision, hashRevision: at };
      }
    } finally {
      versions.release();
    }
  }

  async #isEmptyAt(revision: number): Promise<boolean> {
    const found = this.#member.store.openRange({ ...COUNT, revision });
    if (!(found instanceof LongRange)) return found.count === 0;
    try {
      for (const _ of found.prepare(() => 0)) await this.#deps.scheduler.pause();
      return found.count === 0;
    } finally {
      found.release();
    }
  }

  async defragment(): Promise<HeaderOnly> {
    await this.#member.defragment();
    return { header: null };
  }

  /** Errors are thrown while iterating. */
  snapshot(format: SnapshotFormat, requester?: Requester): AsyncIterable<SnapshotResponseMessage> {
    const hasher = this.#deps.sha256();
    if (format === "quorate") return snapshotMessages(sealed(this.#chunks(requester), hasher), "");
    const users = usersWithoutBcrypt(this.#member.store.auth);
    if (users.length > 0)
      this.#deps.onNotice?.("etcd cannot verify all passwords in this snapshot: after a restore into etcd, reset them for these users", {
        users,
      });
    return snapshotMessages(hashed(this.#chunks(requester, whileConnected(writeEtcdSnapshot, requester)), hasher), this.#storageVersion);
  }

  async *#chunks(requester: Requester | undefined, write?: StateWriter): AsyncIterable<Uint8Array> {
    await scheduleRead(this.#deps, { read: () => {}, bytesOf: () => BUDGET_BYTES, requester });
    yield* this.#member.snapshot(write);
  }

  /** @throws QuorateError badLeaderTransferee, notLeader, leaderTransferTimeout */
  async moveLeader({ targetId }: MoveLeaderRequestMessage): Promise<HeaderOnly> {
    await this.#member.reconfigure({ op: "moveLeader", id: targetId });
    return { header: null };
  }

  /**
   * Validates that the previous etcd release can take over the data, which works through a snapshot. The other actions are for a rolling
   * downgrade, but etcd members cannot join this cluster.
   * @throws QuorateError badDowngradeVersion, badDowngradeTarget, unsupported
   */
  async downgrade({ action, version }: DowngradeRequestMessage): Promise<DowngradeResponseMessage> {
    await this.#member.readBarrier();
    const name = DOWNGRADE_ACTION.values[action];
    if (name === undefined) throw errBadField("action", `quorate: unknown downgrade action ${action}`);
    const current = releaseOf(this.#deps.version);
    // No downgrade is ever in progress, and etcd reports success in that case too.
    if (name === "CANCEL") return { header: headerOf(this.#member), version: current };
    const target = /^(\d+)\.(\d+)(?:\.\d+)?$/.exec(version);
    if (target === null) throw errBadDowngradeVersion();
    const [major, minor] = current.split(".").map(Number);
    if (Number(target[1]) !== major || Number(target[2]) !== minor! - 1) throw errBadDowngradeTarget();
    if (name === "ENABLE") {
      throw errUnsupported(
        `quorate: members of etcd ${version} cannot join this cluster; restore a snapshot of it there (etcdctl snapshot save)`,
      );
    }
    return { header: headerOf(this.#member), version: current };
  }
}

const COUNT = readOf({ key: ZERO, end: ZERO }, { countOnly: true });

const NO_DOWNGRADE = Object.freeze({ enabled: false, targetVersion: "" });

/** `3.7` of `3.7.4`. */
const releaseOf = (version: string): string => version.split(".", 2).join(".");

function alarmOf({ memberId, alarm }: Alarm): AlarmMemberMessage {
  return { memberId, alarm: ALARMS.indexOf(alarm) };
}

/** Formatted like Go prints the message, including the trailing space. */
function alarmText({ memberId, alarm }: Alarm): string {
  return `${memberId === "0" ? "" : `memberID:${memberId} `}alarm:${alarm.toUpperCase()} `;
}

/** An etcd snapshot takes many steps before its first bytes, so no failed write would reveal that the client disconnected. */
const whileConnected = (write: StateWriter, requester: Requester | undefined): StateWriter =>
  function* (source) {
    for (const chunk of write(source)) {
      if (requester?.isGone?.() === true) throw errWaitCanceled();
      yield chunk;
    }
  };
