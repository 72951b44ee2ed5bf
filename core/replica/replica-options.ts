/** The ports and settings that a host passes to a `Replica`. */
import type { StateStorage } from "../store/state-storage-port.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import type { WatchLimits } from "../store/watch/watch-group.ts";
import type { QueueMeters } from "../flow/queue-meter.ts";
import type { AutoCompactionPolicy } from "./space/auto-compaction.ts";
import type { Clock } from "./clock-port.ts";
import type { Consensus, ConsensusPeers } from "./consensus/consensus-port.ts";
import type { LeaseDeadlines } from "./leases/lease-deadlines-port.ts";
import type { MemberFacts } from "./cluster/member-facts.ts";
import type { MemberAttributes } from "./cluster/membership.ts";

export interface ReplicaOptions {
  readonly consensus: Consensus;
  /** Default: a shortage of disk space or memory on this member stops the writes of the whole store. */
  readonly peers?: ConsensusPeers;
  readonly clock: Clock;
  /** Returns cryptographically secure random bytes. */
  readonly randomBytes: (count: number) => Uint8Array;
  /** Yields to the event loop. Called between slices of long tasks. */
  readonly pause: () => Promise<void>;
  readonly meters?: QueueMeters;
  /** Length of a tick of the consensus in milliseconds, which is also its heartbeat interval. */
  readonly tickMs: number;
  /** Take a snapshot after this many entries. */
  readonly snapshotEntries: number;
  /** Take a snapshot after at most this many bytes of log, whatever the number of entries. Default: `SNAPSHOT_LOG_BYTES`. */
  readonly snapshotLogBytes?: number;
  /** Maximum space for keys and values in bytes. */
  readonly quotaBytes: number;
  readonly autoCompaction: AutoCompactionPolicy;
  /** Where the state is stored. Default: in memory, rebuilt from the log at each start. */
  readonly storage?: StateStorage;
  /** Limits of watches and their queues. Default: `WATCH_LIMITS`. */
  readonly watchLimits?: WatchLimits;
  /** Maximum number of leases. Default: `LEASES_MAX`. */
  readonly leasesMax?: number;
  /** Maximum size of all users and roles in bytes. Default: `AUTH_BYTES_MAX`. */
  readonly authBytesMax?: number;
  /** See `StateMachineOptions`. Default: only the limit of each namespace applies. */
  readonly sessionResultChars?: number;
  /** Memory for requests that wait while there is no leader. Further ones are refused at once. Default: no limit. */
  readonly leaderlessBytesMax?: number;
  /** Where lease deadlines are stored. Default: in memory. */
  readonly deadlines?: LeaseDeadlines;
  /** Refuse membership changes after which the running members would not be a quorum. */
  readonly strictReconfigCheck: boolean;
  /** Largest number of members that were added as learners. Default: no limit. */
  readonly maxLearners?: number;
  /**
   * How long all members must support a newer state-machine version before it takes effect, in milliseconds. Until then, members can be
   * downgraded. Default: no version after `MINIMUM_STATE_VERSION` takes effect.
   */
  readonly upgradeHoldMs?: number;
  /** Set if this member serves namespaces. */
  readonly namespaces?: {
    /** Maximum space for the keys and values of each. */
    readonly quotaBytes: number;
  };
  /** Returns this member's diagnostics for a peer. Default: such requests are refused. */
  readonly facts?: () => Promise<MemberFacts>;
  /** What this member publishes about itself; null until it is known. */
  readonly attributes: () => MemberAttributes | null;
  /** Called once if the member has failed and must be stopped. */
  readonly onFailed: (error: Error) => void;
  /** Called synchronously with each new revision, before it is durable, for data that has to be stored together with it. */
  readonly onCommit?: (record: RevisionRecord) => void;
  /** Called if the other members have removed this one permanently. It should stop, and its data can be deleted. */
  readonly onRemoved: () => void;
  /** Logs a message for the operator, including errors of background tasks that will be repeated. */
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
  /** Size of the data on the device in bytes. */
  readonly diskBytes: () => number;
  /** "low" if the device has no space left beyond what the log has reserved. */
  readonly logReserve: () => "ok" | "low";
}
