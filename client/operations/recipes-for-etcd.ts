/**
 * The recipes that run in the client with etcd. Recipes that need `append` are omitted: etcd lacks it, and Quorate runs them server-side.
 */
export { acquireLock, queueForLock, releaseLock, resumeLock, tryLock } from "../../core/recipes/locks/lock.ts";
export { campaign, queueForElection, releaseCandidature, resumeCampaign, transferElection } from "../../core/recipes/locks/election.ts";
export { waitAtBarrier } from "../../core/recipes/locks/barrier.ts";
export { enterRendezvous, leaveRendezvous, queueForRendezvous } from "../../core/recipes/locks/rendezvous.ts";
export { addToCounter, setCounter } from "../../core/recipes/counters/counter.ts";
export { directTask } from "../../core/recipes/queues/task.ts";
export { resetLimit, takeFromLimit } from "../../core/recipes/counters/limit.ts";
export { register, unregister } from "../../core/recipes/registry/registration.ts";
export { checkFence } from "../../core/recipes/locks/fence.ts";
export { publishConfig, rollBackConfig } from "../../core/recipes/config/config.ts";
export { acknowledgeConfig } from "../../core/recipes/config/rollout.ts";
export { pickNode } from "../../core/recipes/registry/pools.ts";
export { pickInstance } from "../../core/recipes/registry/services.ts";
export { limitState } from "../../core/recipes/counters/limit-subject.ts";
export { deleteLimit } from "../../core/recipes/deletion.ts";
