/** The exports of the client package that need no row. One that waits, watches or renews belongs in table.ts instead. */
import { readFileSync } from "node:fs";
import * as edge from "../../../client/edge.ts";
import * as etcd from "../../../client/etcd.ts";
import * as idb from "../../../client/idb-cache.ts";
import * as all from "../../../client/all.ts";
import * as client from "../../../client/client.ts";
import * as hono from "../../../client/hono/hono.ts";
import * as betterAuth from "../../../client/stores/better-auth.ts";
import * as keyv from "../../../client/stores/keyv.ts";
import * as rateLimiter from "../../../client/stores/rate-limiter.ts";
import * as unstorage from "../../../client/stores/unstorage.ts";

export const ENTRIES: Readonly<Record<string, object>> = {
  ".": client,
  "./all": all,
  "./etcd": etcd,
  "./edge": edge,
  "./idb": idb,
  "./hono": hono,
  "./hono-rate-limiter": rateLimiter,
  "./better-auth": betterAuth,
  "./keyv": keyv,
  "./unstorage": unstorage,
};

export function publishedEntries(): string[] {
  const manifest = readFileSync(new URL("../../../client/package.json", import.meta.url), "utf8");
  return Object.keys((JSON.parse(manifest) as { exports: object }).exports).filter((entry) => entry !== "./package.json");
}

/** These only pass calls on. */
const CLIENTS_AND_ADAPTERS = `
  Client FullClient connect connectAll connectAllShards connectShards fromEnv fromContext etcdWire edgeReplica betterAuthStorage
  keyvStore defineJobs job delivery
`;

const WITHOUT_REQUESTS = `
  PermanentError Picker QuorateError RetryAfterError acknowledgedBy assign attenuate bytes checkSchedule instanceUrl isQuorateError
  isUnavailable isUnknown json outcomeOf presign readToken scheduleKey setLogger shardOf stateIn text textEvents verifyDelivery
`;

/** Nothing runs in the client after these have returned. */
const SINGLE_CALLS = `
  LockTxn Txn TxnBranch acknowledge acknowledgeConfig announceService barrierState breakLock cancelMessage checkFence configRollout
  deleteCounter deleteCursor deleteLimit deleteQueue deleteSchedule deleteSemaphore deleteSubscription deleteTask deleteTopic
  directTask electionState enqueue extendMessage fireSchedules forgetWorker getSubscription getTarget limitRule limitState
  listScheduleStatuses listSchedules listServices listSubscriptions listTargets lockState messagesInFlight moveCursor openBarrier
  pauseSchedule pauseTarget peekMessages pickInstance pickNode publish publishConfig purgeDead putSchedule queueState readConfig
  readCounter readCursor readEvents readGate readGroup readPool readRetention readSchedule redriveDead rejectMessage
  releaseCandidature releaseLock releasePermits releaseRw removeGate removeTarget rendezvousMembers reserve resetLimit
  resumeSchedule resumeTarget revokeToken rollBackConfig rotateSecret runSchedule rwState scheduleStatus semaphoreState
  setConfigSchema setCounter setGate setLimit setQueue setRetention setSemaphoreLimit setSubscription setTarget takeFromLimit
  targetAttempts targetSecret taskState transferElection withdrawService requireService retireService stopRequiringService
`;

export const NOT_LONG_LIVED: readonly string[] = [CLIENTS_AND_ADAPTERS, WITHOUT_REQUESTS, SINGLE_CALLS].flatMap((names) =>
  names.trim().split(/\s+/),
);
