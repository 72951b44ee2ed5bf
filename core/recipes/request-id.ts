/**
 * Prefix of an `Idempotency-Key` that a client library has generated for one request: a request ID. Nearly every write has one, so the store
 * keeps them for a shorter time than keys that applications choose, and never in the keyspace.
 */
export const REQUEST_ID_PREFIX = "quorate-request-";
