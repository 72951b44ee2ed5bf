/** The exports of the client package that need no row. One that waits, watches or renews belongs in table.ts instead. */
import { readFileSync } from "node:fs";
import * as all from "../../../../client/all.ts";
import * as tiny from "../../../../client/tiny.ts";
import * as hono from "../../../../client/hono/hono.ts";
import * as unstorage from "../../../../client/stores/unstorage.ts";

export const ENTRIES: Readonly<Record<string, object>> = {
  ".": all,
  "./tiny": tiny,
  "./hono": hono,
  "./unstorage": unstorage,
};

export function publishedEntries(): string[] {
  const manifest = readFileSync(new URL("../../../../client/package.json", import.meta.url), "utf8");
  return Object.keys((JSON.parse(manifest) as { exports: object }).exports).filter((entry) => entry !== "./package.json");
}

/** These only pass calls on. */
const CLIENTS_AND_ADAPTERS = `
  Client FullClient connect connectShards fromEnv fromContext etcdWire edgeReplica betterAuthStorage keyvStore defineJobs job delivery
`;

const WITHOUT_REQUESTS = `
  PermanentError QuorateError RetryAfterError assign attenuate bytes instanceUrl isQuorateError isUnavailable isUnknown json outcomeOf
  presign readToken setLogger shardOf text textEvents verifyDelivery
`;

/** Nothing runs in the client after these have returned. */
const SINGLE_CALLS = `
  LockTxn Txn TxnBranch acknowledge acknowledgeConfig announceService barrierState breakLock cancelMessage checkFence configHistory eraseConfigHistory
  deleteCounter
  deleteCursor deleteLimit deleteQueue deleteSchedule deleteSemaphore deleteSubscription deleteTask deleteTopic directTask
  electionState enqueue forgetWorker getSubscription getTarget limitState listSchedules listServices listSubscriptions lockState
  openBarrier pauseSchedule pauseTarget pickInstance pickNode publish purgeDead putSchedule queueState readConfig readCounter readGate
  readGroup readSchedule redriveDead rejectMessage releaseCandidature releaseLock releasePermits releaseRw removeGate removeTarget
  resetLimit resumeSchedule resumeTarget revokeToken rollBackConfig rotateSecret runSchedule rwState scheduleStatus semaphoreState
  setConfigSchema setCounter setGate setLimit setQueue setRetention setSemaphoreLimit setSubscription setTarget takeFromLimit
  targetAttempts targetSecret taskState transferElection withdrawService requireService retireService stopRequiringService
`;

export const NOT_LONG_LIVED: readonly string[] = [CLIENTS_AND_ADAPTERS, WITHOUT_REQUESTS, SINGLE_CALLS].flatMap((names) =>
  names.trim().split(/\s+/),
);
