/**
 * The entry `quorate-client/hono`: middleware for Hono that receives pushed messages, or needs a store which all instances share.
 * @module
 */
export { type ConfigOptions, config } from "./config.ts";
export { type DeliveryOptions, delivery } from "./delivery.ts";
export { type ExclusiveOptions, exclusive } from "./exclusive.ts";
export { type IdempotentOptions, idempotent } from "./idempotent.ts";
export { type ClientOf, type ClientSource, type ReachOptions, fromContext } from "./call-store.ts";
