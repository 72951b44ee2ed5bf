/**
 * The recipe behind each server-side operation. The client imports only their types, so that no bundle has their code. Tests of recipes
 * run them all in the client: see test/support/recipes/recipe-lab.ts.
 */
export * from "./recipes-for-etcd.ts";
export { acquirePermits, queueForPermits, releasePermits, resumePermits, tryPermits } from "../../core/recipes/locks/semaphore.ts";
export { acquireRead, acquireWrite, downgradeRw, queueForRw, releaseRw, resumeRw, toReader } from "../../core/recipes/locks/rwlock.ts";
export { publish } from "../../core/recipes/queues/topic.ts";
export { enqueue } from "../../core/recipes/queues/queue.ts";
export { takeMessages, waitForMessages } from "../../core/recipes/queues/queue-take.ts";
export { acknowledge, extendMessage, rejectMessage } from "../../core/recipes/queues/queue-flight.ts";
export { purgeDead, queueState, redriveDead } from "../../core/recipes/queues/queue-state.ts";
export { readGate, removeGate, setGate } from "../../core/recipes/queues/queue-gate.ts";
export { runSchedule } from "../../core/recipes/queues/schedule.ts";
export { deleteQueue, deleteSemaphore, deleteTopic } from "../../core/recipes/deletion.ts";
export { setCounter } from "../../core/recipes/counters/counter.ts";
export { directTask } from "../../core/recipes/queues/task.ts";
export { register, unregister } from "../../core/recipes/registry/registration.ts";
export { checkFence } from "../../core/recipes/locks/fence.ts";
export { publishConfig } from "../../core/recipes/config/config.ts";
export { rollBackConfig } from "../../core/recipes/config/rollback.ts";
export { acknowledgeConfig } from "../../core/recipes/config/rollout.ts";
export { pickNode } from "../../core/recipes/registry/pools.ts";
export { pickInstance } from "../../core/recipes/registry/services.ts";
