/** Helpers for replies. Each reply has the revision of the store for which it is valid. */
import { EMPTY, type Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { stringify } from "../../../json/dense-values.ts";
import type { ApiReply } from "../../http/exchange.ts";
import type { Host } from "../../../recipes/client-port.ts";
import { aheadMs } from "../../../recipes/timestamps.ts";

export const REVISION = "quorate-revision";
/** The store's clock when the reply was created, in milliseconds since 1970. `Date` has only whole seconds. */
export const TIME = "quorate-time";

/** The timestamp, with which clients compare deadlines and choose shared leases, and what they need for the time of day. */
export function timeHeaders(host: Host): Record<string, string> {
  const ahead = aheadMs(host);
  const time = String(Math.floor(host.clockMs() + ahead));
  return ahead === 0 ? { [TIME]: time } : { [TIME]: time, "quorate-time-ahead": String(ahead) };
}
/** Present if the store has several members that all recognize a repeated request, so that a client may retry behind a load balancer. */
export const FAILOVER = "quorate-failover";
/** Present if the store is a single server that recognizes a repeated request also after a restart. */
export const REPEATS = "quorate-repeats";
/** Present if the store serves `POST /v1/calls` on the route that this request has taken. */
export const CALLS = "quorate-calls";

type Headers = Readonly<Record<string, string>>;

/** Creates a JSON reply. @param revision default: that of the store when the reply is sent */
export function json(status: number, value: unknown, revision?: number, headers?: Headers): ApiReply {
  return bytes(status, utf8Encode(`${stringify(value)}\n`), "application/json", revision, headers);
}

export function bytes(status: number, body: Bytes, contentType: string, revision?: number, headers?: Headers): ApiReply {
  return { status, headers: withHeaders({ "content-type": contentType }, revision, headers), body };
}

export function empty(status: number, revision?: number, headers?: Headers): ApiReply {
  return { status, headers: withHeaders({}, revision, headers), body: EMPTY };
}

function withHeaders(all: Record<string, string>, revision: number | undefined, more: Headers | undefined): Headers {
  if (revision !== undefined) all[REVISION] = String(revision);
  return more === undefined ? all : Object.assign(all, more);
}

/** The ETag of a revision. */
export function etagOf(revision: number): string {
  return `"${revision}"`;
}
