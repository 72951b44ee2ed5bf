/** Where the metrics page reads its values. */
import type { Traffic } from "../grpc/grpc-call.ts";
import type { MethodCounts } from "../grpc/served-method.ts";
import type { HealthCounts } from "../../core/api/app/health.ts";
import type { RouteTable } from "../../core/api/http/route-table.ts";
import type { StoreCounters } from "../../core/api/v2/store-counters.ts";
import type { Status } from "../../core/raft/status.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { CertificateExpiry } from "../../core/replica/cluster/member-facts.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { TransportStats } from "../../core/replica/transport-port.ts";
import type { Histogram } from "../../core/api/histogram.ts";
import type { BackupStats } from "./backup-metrics.ts";
import type { LimitSources } from "./limit-metrics.ts";
import type { DataDisk } from "./disk-metrics.ts";
import type { Measures } from "./measures.ts";
import type { AppTokens, StoreDownServices } from "./app-metrics.ts";
import type { StoreDeadLetters, StoreJobProblems } from "./job-metrics.ts";
import type { StorePushStats } from "./push-metrics.ts";

export interface MetricsSources extends LimitSources {
  readonly replica: Replica;
  readonly measures: Measures;
  readonly disk: DataDisk;
  readonly table: RouteTable;
  readonly health: HealthCounts;
  /** Version of Quorate. */
  readonly version: string;
  /** Version of the etcd API that it provides. */
  readonly etcdVersion: { readonly server: string; readonly cluster: string };
  /** Statistics of the transport between members. Empty if there is none. */
  readonly peers: () => readonly TransportStats[];
  readonly peersRefused: () => Readonly<Record<string, number>>;
  readonly raft: () => Status | null;
  /** Rounds to confirm linearizable reads that failed, and that had to be repeated. */
  readonly readRounds: () => { readonly failed: number; readonly repeated: number };
  /** Round-trip times by peer. */
  readonly roundTrips: () => Iterable<readonly [peer: NodeId, seconds: Histogram]>;
  /** Calls of gRPC clients by type and the version of their API. */
  readonly clientCalls: () => Iterable<readonly [labels: { readonly type: string; readonly client_api_version: string }, calls: number]>;
  /** Limit for open files of this process; Infinity if there is none. */
  readonly descriptorsMax: number;
  /** The longest pause of the event loop in the last minute, in milliseconds. */
  readonly longestPauseMs: () => number;
  /** Number of open v3 watch streams. */
  readonly watchStreams: () => number;
  readonly pushStats: () => readonly StorePushStats[];
  readonly jobProblems: () => AsyncIterable<StoreJobProblems>;
  readonly deadLetters: () => AsyncIterable<StoreDeadLetters>;
  readonly downServices: () => AsyncIterable<StoreDownServices>;
  readonly appTokens: () => readonly AppTokens[];
  readonly certificates: () => readonly CertificateExpiry[];
  /** Undefined without `--backup-to`. */
  readonly backups?: BackupStats | undefined;
  /** Requests of the v2 API, for each store. */
  readonly v2: () => readonly Pick<StoreCounters, "actions">[];
  readonly grpc: () => readonly MethodCounts[];
  readonly grpcTraffic: () => Traffic;
  /** Sums over all listeners. */
  readonly listeners: () => {
    readonly connectionsDropped: number;
    readonly clientErrors: number;
    readonly openStreams: number;
    readonly connections: Promise<number>;
  };
}
