/** For tests that call many recipes as functions: both entries of the client, and the functions of the recipes that neither exports. */
export * from "../../../client/all.ts";
export * from "../../../client/tiny.ts";
export { connect, connectShards, fromEnv } from "../../../client/all.ts";
export { publishConfig } from "../../../client/config/config-operations.ts";
export { reserve } from "../../../client/counters/counter.ts";
export { newestConfig } from "../../../core/recipes/config/config-changes.ts";
export { limitRule } from "../../../core/recipes/counters/limit.ts";
export { observeBarrier } from "../../../core/recipes/locks/barrier.ts";
export { moveCursor, readCursor } from "../../../core/recipes/queues/topic.ts";
export { readPool, watchPool } from "../../../core/recipes/registry/pools.ts";
