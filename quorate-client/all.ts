/** The entry `quorate-client/all`: the same as `quorate/client/all`. */
export * from "../client/all.ts";
