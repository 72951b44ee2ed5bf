/**
 * The entry `quorate-client/tiny`, for small bundles. Its client has methods only for keys and transactions. Each recipe is a function that
 * takes the client as its first argument, so that bundlers can leave out those that are not used.
 * @module
 */
export * from "./common-exports.ts";
export { connect } from "./connect.ts";
export { fromEnv } from "./env.ts";
export { connectShards } from "./shards.ts";
export { resumeHold } from "./session/hold.ts";
export { acquireLock, breakLock, queueForLock, releaseLock, resumeLock, tryLock, withLock } from "./locks/lock.ts";
export { lockState } from "../core/recipes/locks/lock.ts";
export { acquireLocks } from "./locks/locks.ts";
export { acquireRead, acquireWrite, downgradeRw, queueForRw, releaseRw, resumeRw, resumeWrite } from "./locks/rwlock.ts";
export { rwState } from "../core/recipes/locks/rwlock.ts";
export { acquirePermits, queueForPermits, releasePermits, resumePermits, tryPermits } from "./locks/semaphore.ts";
export { semaphoreState, setSemaphoreLimit } from "../core/recipes/locks/semaphore.ts";
export { closeBarrier, waitAtBarrier } from "./locks/barrier.ts";
export { barrierState, openBarrier } from "../core/recipes/locks/barrier.ts";
export { enterRendezvous, leaveRendezvous, queueForRendezvous } from "./locks/rendezvous.ts";
export {
  campaign,
  queueForElection,
  releaseCandidature,
  resumeCampaign,
  runAsLeader,
  transferElection,
} from "./locks/election-operations.ts";
export { electionState, observeElection } from "../core/recipes/locks/election.ts";
export { addToCounter, setCounter } from "./counters/counter.ts";
export { deleteCounter, readCounter } from "../core/recipes/counters/counter.ts";
export { checkFence } from "./locks/fence.ts";
export { directTask } from "./queues/task-operations.ts";
export { deleteTask, forgetWorker, reportProgress, taskChange, taskState } from "../core/recipes/queues/task.ts";
export { publish } from "./queues/topic-operations.ts";
export { setRetention, deleteCursor } from "../core/recipes/queues/topic.ts";
export { deleteLimit, limitState, resetLimit, setLimit, takeFromLimit } from "./counters/limit.ts";
export { deleteQueue, deleteSemaphore, deleteTopic } from "./operations/deletion.ts";
export { acknowledge, enqueue, rejectMessage } from "./queues/queue-operations.ts";
export { setQueue } from "../core/recipes/queues/queue-settings.ts";
export { purgeDead, queueState, readGate, redriveDead, removeGate, setGate } from "./queues/queue-admin.ts";
export { listServices, watchServices } from "../core/recipes/registry/services.ts";
export { serviceFetch } from "./registry/service-fetch.ts";
export { registerService } from "./registry/services.ts";
export { announceService, withdrawService } from "./registry/announcement.ts";
export { requireService, retireService, stopRequiringService } from "./registry/service-statements.ts";
export { readGroup, watchGroup, whenEmpty, whenGone, whenSize } from "../core/recipes/registry/groups.ts";
export { readConfig, setConfigSchema } from "../core/recipes/config/config.ts";
export { subscribeConfig } from "../core/recipes/config/config-changes.ts";
export { acknowledgeConfig, configHistory, eraseConfigHistory, rollBackConfig } from "./config/config-operations.ts";
export { whenRolledOut } from "../core/recipes/config/rollout.ts";
export { pickInstance, pickNode } from "./registry/pick.ts";
export { deleteSchedule, readSchedule } from "../core/recipes/queues/schedule.ts";
export { listSchedules } from "./operations/listings.ts";
export { pauseSchedule, putSchedule, resumeSchedule, runSchedule, scheduleStatus } from "./queues/schedule.ts";
export {
  cancelMessage,
  getTarget,
  pauseTarget,
  removeTarget,
  resumeTarget,
  rotateSecret,
  setTarget,
  targetAttempts,
  targetSecret,
} from "./push/target.ts";
export { deleteSubscription, getSubscription, listSubscriptions, setSubscription } from "./push/subscription.ts";
