/** Requests for earlier states of the store, used by the time machine pages. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { bytesOf } from "../../../client/wire/v1-messages.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { type ApiCall, send } from "../../api.ts";
import { percentOf } from "../../key-value.ts";
import { currentRoute } from "../../router.tsx";

/** A state of the store. */
export type Moment = ReplyOf<"GET /v1/revision">;

/** @param at in a form that `momentIn` returns */
export const momentAt = (at: string, signal?: AbortSignal): Promise<Moment> =>
  send<Moment>({ method: "GET", path: `/v1/revision?at=${encodeURIComponent(at)}` }, signal);

/** The states that a page of the time machine compares. */
export interface Span {
  readonly from: number;
  /** undefined: the current state. */
  readonly to: number | undefined;
}

/**
 * The path of a page of the time machine that shows the same moments as the current one.
 * @param change other fields of the query. undefined removes one
 */
export function pastPath(page: string, change: Readonly<Record<string, string | undefined>> = {}): string {
  const query = new URLSearchParams(currentRoute().query);
  query.delete("from"); // reset the pagination
  for (const [name, value] of Object.entries(change)) {
    if (value === undefined) query.delete(name);
    else query.set(name, value);
  }
  return `past/${page}?${query}`;
}

type DiffMessage = ReplyOf<"GET /v1/diff">;
type ChangeMessage = ItemOf<DiffMessage["changes"]>;

/** The author of a change. Only administrators see more than the name. */
export type By = NonNullable<ChangeMessage["by"]>;

/** A key that differs between two states. */
export interface Change extends Omit<ChangeMessage, "key" | "before" | "after"> {
  readonly key: Bytes;
  readonly before?: Bytes;
  readonly after?: Bytes;
}

/** A single key, or all keys with a prefix. */
export type Wanted = { readonly key: Bytes } | { readonly prefix: Bytes };

/** The keys of a request to the v1 API. */
export const queryOf = (wanted: Wanted): string =>
  "key" in wanted ? `key=${percentOf(wanted.key)}` : `prefix=${percentOf(wanted.prefix)}`;

/** @param flags of the request, such as `keysOnly` */
export function diffCall(wanted: Wanted, { from, to }: Span, ...flags: readonly ("keysOnly" | "plain")[]): ApiCall {
  const until = to === undefined ? [] : [`until=${to}`];
  return { method: "GET", path: `/v1/diff?${[queryOf(wanted), `since=${from}`, ...until, ...flags].join("&")}` };
}

/** Reads the diff between two states. @param call see `diffCall` @throws QuorateError */
export async function changesIn(call: ApiCall, signal: AbortSignal): Promise<readonly Change[]> {
  const { changes } = await send<DiffMessage>(call, signal);
  return changes.map(({ key, before, after, ...rest }) => ({
    ...rest,
    key: bytesOf(key),
    ...(before === undefined ? {} : { before: bytesOf(before) }),
    ...(after === undefined ? {} : { after: bytesOf(after) }),
  }));
}
