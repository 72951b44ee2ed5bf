/** What the operations of v1 depend on. The runtime provides it once. */
import type { HostWithRecordLimit } from "../../../recipes/queues/queue-records.ts";
import type { HostWithKeyCount } from "../../../recipes/queues/queue-gate.ts";
import { readOf } from "../../../recipes/requests.ts";
import type { HostWithFinder } from "../../../recipes/queues/queue-scan.ts";
import type { HostWithLeasePolicy, LeasePolicy } from "../../../recipes/session/shared-lease.ts";
import type { Member } from "../../../replica/member.ts";
import type { TransportStats } from "../../../replica/transport-port.ts";
import type { Authenticator } from "../../../access/authenticator.ts";
import type { OnInternalError } from "../../http/error-table.ts";
import type { OpenRequests } from "../../http/open-requests.ts";
import type { HostWithSemaphore } from "../../../recipes/permits.ts";
import { KeyedSemaphore } from "../../../flow/semaphore.ts";
import type { ClusterEvent, NamespaceAlarm } from "../history/cluster-event-log.ts";
import { judgeRecords } from "../../../replica/space/record-space.ts";
import type { SchemaHost } from "../operations/config/schema-checks.ts";
import { QueueIndexes } from "../operations/queues/queue-indexes.ts";
import { scheduleList } from "../../../local-store/scheduled-steps.ts";
import { LeaderPermits } from "./leader-permits.ts";
import type { HealthServices } from "../../../health/services.ts";

export interface V1Deps extends Omit<HealthServices, "host"> {
  readonly authenticator: Authenticator;
  /** Cryptographically secure random bytes. */
  readonly randomBytes: (count: number) => Uint8Array;
  /** Called if a handler throws an unexpected error. */
  readonly onInternalError: OnInternalError;
  readonly version: string;
  /** The commit that this build is from, if it is known. */
  readonly commit?: string | undefined;
  /** Whether the records of requests survive a restart of the process. */
  readonly isDurable?: boolean | undefined;
  /** Ends long polls when the server stops. */
  readonly waits?: Pick<OpenRequests, "add"> | undefined;
  /** Absent if grants and renewals are cheap. */
  readonly leasePolicy?: LeasePolicy | undefined;
  /** The connections to other members. Absent in a single-member store. */
  readonly links?: (() => readonly TransportStats[]) | undefined;
  /** The cluster event log: leader, membership and alarm changes seen by this member. */
  readonly clusterLog?: (() => readonly ClusterEvent[]) | undefined;
  /** Whether the namespace has been written or created. Absent for a store that always exists. */
  readonly namespaceExists?: (() => boolean) | undefined;
  /** The active alarms of all namespaces. Only the default store of a cluster has it. */
  readonly namespaceAlarms?: (() => readonly NamespaceAlarm[]) | undefined;
  /** The services of all namespaces. Only the default store of a cluster has it. */
  readonly namespaceServices?: (() => readonly V1Services[]) | undefined;
  /** Limits the time that checking values against a schema may take. Default: no limit. */
  readonly schemas?: SchemaHost | undefined;
}

export interface V1Services extends V1Deps, Pick<HealthServices, "host"> {
  readonly leaderPermits: LeaderPermits;
}

type Permits = Pick<V1Services, "leaderPermits"> & { readonly semaphore: KeyedSemaphore };

/** Runners have their own services, but share the permits with requests. */
const permitsByMember = new WeakMap<Member, Permits>();

function permitsOf({ member, scheduler, after }: V1Deps): Permits {
  if (!permitsByMember.has(member)) {
    const semaphore = new KeyedSemaphore(scheduler.meters.recipes);
    permitsByMember.set(member, { semaphore, leaderPermits: new LeaderPermits({ member, semaphore, after }) });
  }
  return permitsByMember.get(member)!;
}

export function v1Services(deps: V1Deps): V1Services {
  const { member, monotonicMs, randomBytes, after, scheduler } = deps;
  const { semaphore, leaderPermits } = permitsOf(deps);
  const host: HostWithSemaphore & HostWithFinder & HostWithKeyCount & HostWithLeasePolicy & HostWithRecordLimit = {
    monotonicMs,
    clockMs: () => member.time(),
    aheadMs: () => member.aheadMs(),
    randomBytes,
    sleep: (ms, signal) =>
      new Promise((resolve, reject) => {
        if (signal?.aborted) return reject(signal.reason as Error);
        const wake = (): void => {
          signal?.removeEventListener("abort", stop);
          resolve();
        };
        const end = after(ms, () => void scheduler.run("waiter", "wake", wake));
        const stop = (): void => {
          end();
          reject(signal!.reason as Error);
        };
        signal?.addEventListener("abort", stop);
      }),
    background: () => {}, // a server keeps running anyway
    semaphore,
    leaderPermits,
    leasePolicy: deps.leasePolicy,
    areRecordsFull: () => judgeRecords(member.store) === "full",
    countKeys: (range) => member.store.range(readOf(range, { countOnly: true })).count,
    candidateFinder: new QueueIndexes(member, () => scheduler.pause()),
    inTurns: (entries, steps) => scheduleList(scheduler, deps.memoryLimits, entries, steps),
  };
  return { ...deps, host, leaderPermits };
}
