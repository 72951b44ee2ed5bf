/** The entry `quorate-client/hono`: middleware for Hono that needs a store which all instances of a program share. */
export { type ConfigOptions, config } from "./config.ts";
export { type ExclusiveOptions, exclusive } from "./exclusive.ts";
export { type IdempotentOptions, idempotent } from "./idempotent.ts";
export { type ClientOf, type ReachOptions, fromContext } from "./call-store.ts";
