/** Builds calls to the v1 API, and reads their responses and errors. */
import type { Duration } from "../../core/recipes/durations.ts";
import type { ErrorReason } from "../../core/error-reasons.ts";
import { type QuorateError, isQuorateError, isReason } from "../../core/errors.ts";
import type { ReadOptions } from "../../core/recipes/client-port.ts";
import { repeatIfRevisionLost } from "./monotonic-reads.ts";
import type { Call, OperationStore } from "./wire.ts";

/** Query parameters; undefined ones are omitted. Durations are text, because the store refuses one without a unit. */
export type Query = Readonly<Record<string, string | number | boolean | undefined>> & {
  readonly [Name in "wait" | "ttl" | "delay" | "visibility" | "per" | "for" | "stableFor" | "drain"]?: Duration | undefined;
};

const NEEDS_NO_ESCAPE = /^[\w.-]*$/;

/** Returns a path with a query. */
export function pathWith(path: string, query: Query): string {
  let search = "";
  for (const name in query) {
    const value = query[name];
    if (value === undefined || value === false) continue;
    const text = `${value}`;
    search += (search ? "&" : "?") + (NEEDS_NO_ESCAPE.test(text) ? `${name}=${text}` : new URLSearchParams([[name, text]]).toString());
  }
  return path + search;
}

/**
 * Parses a response of the store. A proxy may respond with JSON too, but without the expected field.
 * @param field one that the response always has; undefined: the body is empty
 * @throws SyntaxError, which the client treats as not having reached the store
 */
export function parseResponse<T>(body: string, field?: keyof T): T {
  const response = field === undefined ? undefined : (JSON.parse(body) as T | null);
  if (field === undefined ? body === "" : response?.[field] !== undefined) return response as T;
  throw new SyntaxError(`unexpected response ${body.slice(0, 200)}`);
}

/**
 * A call to the v1 API. It is safe to retry unless `more` says otherwise.
 * @param field see `parseResponse` @param message its body, as JSON; undefined fields are omitted
 */
export function callOf<T>(method: string, path: string, field?: keyof T, message?: object, more?: Partial<Call<T>>): Call<T> {
  const call: Call<T> = { method, path, repeatable: true, decode: (response) => parseResponse(response, field) };
  if (message) call.body = JSON.stringify(message);
  return Object.assign(call, more);
}

/** Returns the minimum-revision header. A serializable read is also at least as new as any response that this client has seen. */
export function minRevisionOf({ seen }: OperationStore, { serializable, minRevision = 0 }: ReadOptions): Pick<Call<unknown>, "headers"> {
  return { headers: { "quorate-min-revision": `${serializable ? Math.max(minRevision, seen) : minRevision}` } };
}

/** Sends a read with the consistency guarantees of `Store.range`. @param field see `parseResponse` */
export function sendRead<T>(store: OperationStore, path: string, field: keyof T, options: ReadOptions, query: Query = {}): Promise<T> {
  const { serializable, signal } = options;
  return repeatIfRevisionLost(store, () =>
    store.call(callOf<T>("GET", pathWith(path, { ...query, serializable }), field, undefined, minRevisionOf(store, options)), signal),
  );
}

/** Returns `instead` if the request fails with this reason. */
export async function unless<T, U>(reason: ErrorReason, request: Promise<T>, instead: U): Promise<T | U> {
  try {
    return await request;
  } catch (error) {
    if (isReason(error, reason)) return instead;
    throw error;
  }
}

/** Whether the store has refused the token itself, and not what it was used for. */
export function isTokenRefusal(error: unknown): error is QuorateError {
  return isQuorateError(error) && (error.code === "unauthenticated" || error.reason === "authOldRevision");
}
