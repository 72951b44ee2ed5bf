/** Refuses a request with a condition that its route would ignore. The caller would otherwise take an unconditional write for a safe one. */
import { type QuorateError, errBadField } from "../../errors.ts";
import type { ApiRequest, Route } from "./exchange.ts";

/** What to do without each header. */
const ALTERNATIVES = {
  "if-match": "for a conditional write of keys, use /v1/kv or the comparisons of POST /v1/txn",
  "if-none-match": "for a conditional write of keys, use /v1/kv or the comparisons of POST /v1/txn",
  "quorate-ack": "to acknowledge a message together with a write, send it with POST /v1/txn",
  "quorate-guard": "to guard a write, use the API under /v1",
} as const;

type ConditionHeader = keyof typeof ALTERNATIVES;

const OF_WRITES = Object.keys(ALTERNATIVES) as readonly ConditionHeader[];
/** A complete response is always right for the `If-None-Match` that caches add, and a guard only concerns writes. */
const OF_READS: readonly ConditionHeader[] = ["if-match", "quorate-ack"];

/** @returns the error for the first condition that the route does not apply; undefined if there is none */
export function unappliedCondition(
  request: Pick<ApiRequest, "method" | "path" | "header">,
  route: Pick<Route, "appliesCondition"> = {},
): QuorateError | undefined {
  const isRead = request.method === "GET" || request.method === "HEAD";
  for (const name of isRead ? OF_READS : OF_WRITES) {
    if (request.header(name) === undefined || route.appliesCondition?.(name, request) === true) continue;
    if (isRead) return errBadField(name, `${name}: is not supported for reads; remove the header`);
    return errBadField(name, `${name}: is not supported for this request; remove the header, or, ${ALTERNATIVES[name]}`);
  }
  return undefined;
}
